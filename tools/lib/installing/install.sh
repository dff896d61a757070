#!/usr/bin/env bash
# Copies the tree that this script is in to a prefix.
set -euo pipefail
umask 022

usage() {
    cat <<'END'
Usage: install [--prefix DIRECTORY] [--service]

Installs Martlet, or replaces an earlier installation in the same prefix. Running nodes are not
restarted. DIRECTORY/share/martlet/uninstall removes it again.

  --prefix DIRECTORY  where bin, lib and share are (default: /usr/local)
  --service           also create the user martlet, /etc/martlet and the systemd units; needs root
END
}

fail() {
    printf 'install: %s\n' "$1" >&2
    exit "${2-1}"
}

prefix=/usr/local
has_service=false
while (($# > 0)); do
    case $1 in
        -h | --help)
            usage
            exit 0
            ;;
        --prefix=*) prefix=${1#*=} ;;
        --prefix)
            prefix=${2-}
            (($# < 2)) || shift
            ;;
        --service) has_service=true ;;
        *) fail "unknown argument '$1' (see install --help)" 2 ;;
    esac
    shift
done
[[ -n $prefix ]] || fail "'--prefix' needs a directory" 2

tree=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd -P)
prefix=$(realpath --canonicalize-missing -- "$prefix")
manifest=$prefix/share/martlet/installed-files
units=/usr/local/lib/systemd/system

[[ $prefix/ != "$tree"/* ]] || fail "the prefix must be outside $tree" 2
# An upgrade keeps the service that an earlier installation has set up.
if grep -qsxF "$units/martlet.service" "$manifest"; then has_service=true; fi
if $has_service; then
    ((EUID == 0)) || fail 'installing the service needs root'
    [[ $prefix =~ ^[A-Za-z0-9/._+-]+$ ]] ||
        fail "with --service the prefix may contain only letters, digits and /._+-" 2
    case $prefix/ in
        /home/* | /root/* | /tmp/* | /var/tmp/*)
            fail "the service cannot see home or temporary directories: choose another prefix" 2
            ;;
    esac
fi
[[ ! -e $prefix/bin/martlet || -e $manifest ]] ||
    fail "$prefix/bin/martlet exists and was not installed by this script: remove it first"
"$tree/bin/martlet" --version >/dev/null || fail 'martlet does not run on this machine'

mapfile -t files < <(cd "$tree" && find bin lib share -type f | LC_ALL=C sort)
# Paths in the prefix are relative to it, so that it can be moved.
installed=("${files[@]}")
if $has_service; then installed+=("$units/martlet.service" "$units/martlet@.service"); fi
earlier=()
[[ ! -e $manifest ]] || mapfile -t earlier <"$manifest"

# The list comes first, so that an interrupted installation can be repeated or removed.
mkdir -p "${manifest%/*}" || fail "cannot write to $prefix"
cd "$prefix"
printf '%s\n' "${earlier[@]}" "${installed[@]}" >"$manifest"
for file in "${files[@]}"; do
    mode=644
    [[ ! -x $tree/$file ]] || mode=755
    # A rename leaves running nodes their old files.
    install -D -m "$mode" "$tree/$file" "$prefix/$file.new"
    mv -f "$prefix/$file.new" "$prefix/$file"
done

if $has_service; then
    mkdir -p "$units" /etc/martlet
    for unit in martlet.service martlet@.service; do
        sed "s,^ExecStart=/usr/,ExecStart=$prefix/," "$tree/share/martlet/$unit" >"$units/$unit"
    done
    if [[ ! -e /etc/martlet/martlet.conf ]] || ! getent passwd martlet >/dev/null; then
        [[ -e /etc/martlet/martlet.conf ]] || cp "$tree/share/martlet/martlet.conf" /etc/martlet
        "$tree/share/martlet/prepare-system"
    fi
    # The mode that release 0.2.0 set: see prepare-system.
    [[ $(stat -c %a /etc/martlet) != 3770 ]] || chmod 2750 /etc/martlet
    [[ ! -d /run/systemd/system ]] || systemctl daemon-reload
fi

declare -A is_current
for file in "${installed[@]}"; do is_current[$file]=yes; done
for file in "${earlier[@]}"; do
    [[ -n ${is_current[$file]-} ]] || rm -f -- "$file"
done
printf '%s\n' "${installed[@]}" >"$manifest"
echo "Installed $("$prefix/bin/martlet" --version) in $prefix"
