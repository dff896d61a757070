#!/bin/sh
# Usage: record-commit.sh PACKAGE OUTPUT
# Writes OUTPUT/Commit.swift with the commit of the source tree PACKAGE. The file is left alone
# when the commit is unchanged, so that nothing is recompiled.
set -eu
package=$1
output=$2

# `git archive` replaces this placeholder (see .gitattributes).
# shellcheck disable=SC2016
archived='$Format:%H$'

# Without its own .git the package may be a copy inside some other repository.
if [ -n "${MARTLET_COMMIT:-}" ]; then
    commit=$MARTLET_COMMIT
elif [ -e "$package/.git" ] && commit=$(git -C "$package" rev-parse --verify HEAD 2>/dev/null); then
    commit=$(printf %.12s "$commit")
    changes=$(git -C "$package" --no-optional-locks status --porcelain --untracked-files=no) || true
    [ -z "$changes" ] || commit=$commit-dirty
else
    commit=$(printf %.12s "$archived")
fi
case $commit in *[!0-9A-Za-z._+-]*) commit=unknown ;; esac

source="let recordedCommit = \"$commit\""
mkdir -p "$output"
[ "$(cat "$output/Commit.swift" 2>/dev/null)" = "$source" ] || echo "$source" >"$output/Commit.swift"
