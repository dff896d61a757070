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

# CONFIG REWRITE renames a new file over the old one, so the service may write to the directory.
# The sticky bit keeps it from replacing root's files there, and new files inherit the group.
chown root:martlet /etc/martlet
chmod 3770 /etc/martlet
[ -e /etc/martlet/conf.d ] || install -d -m 2750 -o root -g martlet /etc/martlet/conf.d
if [ -f /etc/martlet/martlet.conf ] && [ ! -L /etc/martlet/martlet.conf ]; then
    chmod 640 /etc/martlet/martlet.conf
    chown --no-dereference martlet:martlet /etc/martlet/martlet.conf
fi
