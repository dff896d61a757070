#!/bin/sh
# Creates the system user martlet and the directories of the service. Run once, as root, after
# /etc/martlet/martlet.conf has been installed.
set -eu

getent group martlet >/dev/null || groupadd --system martlet
getent passwd martlet >/dev/null ||
    useradd --system --gid martlet --home-dir /var/lib/martlet --no-create-home \
        --shell /usr/sbin/nologin --comment 'Martlet key-value store' martlet

for directory in /var/lib/martlet /var/log/martlet /var/backups/martlet; do
    [ -d "$directory" ] || mkdir -p "$directory"
    chown --no-dereference martlet:martlet "$directory"
    chmod 750 "$directory"
done

# Only root adds or replaces files, and they inherit the group. CONFIG REWRITE overwrites in place.
# In a sticky, group-writable directory, fs.protected_regular would keep root from writing to the
# service's files.
chown root:martlet /etc/martlet
chmod 2750 /etc/martlet
[ -e /etc/martlet/conf.d ] || install -d -m 2750 -o root -g martlet /etc/martlet/conf.d
if [ -f /etc/martlet/martlet.conf ] && [ ! -L /etc/martlet/martlet.conf ]; then
    chmod 640 /etc/martlet/martlet.conf
    chown --no-dereference martlet:martlet /etc/martlet/martlet.conf
fi
