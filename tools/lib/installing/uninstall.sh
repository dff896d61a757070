#!/usr/bin/env bash
# Removes the installation that this script is part of, after stopping its systemd services.
# Data, configuration and the user martlet stay.
set -euo pipefail

fail() {
    printf 'uninstall: %s\n' "$1" >&2
    exit "${2-1}"
}

(($# == 0)) || fail 'takes no arguments; it removes Martlet, and keeps data and configuration' 2
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
manifest=share/martlet/installed-files
[[ -f $manifest ]] || fail "Martlet was not installed in $PWD"
[[ -w $manifest ]] || fail "cannot write to $PWD"

has_service=false
if grep -q '^/.*/martlet\.service$' "$manifest"; then
    has_service=true
    [[ ! -d /run/systemd/system ]] || systemctl stop martlet.service 'martlet@*.service'
    rm -f /etc/systemd/system/multi-user.target.wants/martlet{,@*}.service
fi
while IFS= read -r file; do rm -f -- "$file"; done <"$manifest"
rm "$manifest"
for directory in lib/martlet share/martlet share/doc/martlet; do
    [[ ! -d $directory ]] || find "$directory" -type d -empty -delete
done
if $has_service && [[ -d /run/systemd/system ]]; then systemctl daemon-reload; fi
echo "Removed Martlet from $PWD"
