#!/bin/sh
# Usage: embed.sh OUTPUT FILE...
# Writes the Swift file OUTPUT, which defines `embeddedFiles`: the name and text of each FILE.
set -eu
output=$1
shift

# These would end a raw string literal or begin an escape in it.
if grep -n -F -e '"####' -e '\####' "$@" >&2; then
    echo 'error: the lines above cannot be embedded in a Swift string literal' >&2
    exit 1
fi

{
    echo 'let embeddedFiles: [(name: String, text: String)] = ['
    for file; do
        printf '("%s", ####"""\n' "${file##*/}"
        cat "$file"
        printf '\n"""####),\n'
    done
    echo ']'
} >"$output"
