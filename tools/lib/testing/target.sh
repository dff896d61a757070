#!/usr/bin/env bash
# tools/test --target NAME [OPTION]...: builds one test target incrementally, and runs its tests.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

usage_error() {
    printf 'tools/test: %s\n' "$*" >&2
    exit 2
}

name=${1-}
target=
known=()
for folder in Tests/*/*Tests; do
    folder=${folder##*/}
    known+=("${folder%Tests}")
    [[ $folder != "${name%Tests}Tests" ]] || target=$folder
done
[[ -n $target ]] || usage_error "--target needs one of: ${known[*]}"
shift

# The test program ignores options that it does not know.
options=("$@")
while (($# > 0)); do
    [[ $1 == --filter || $1 == --skip ]] || usage_error "unexpected argument '$1' after --target"
    (($# > 1)) || usage_error "$1 needs a regular expression"
    shift 2
done

# Programs that the tests start without importing them.
case $target in
    ClusterTests | ServerTests) programs=(martlet martletctl martlet-bench martlet-dump) ;;
    *) programs=() ;;
esac

unset MARTLET_FUZZ_SEED MARTLET_FUZZ_INPUTS MARTLET_DIFFERENTIAL_ROUNDS
unset MARTLET_PASSWORD MARTLET_PASSWORD_FILE MARTLET_ZONE
built=$(tools/build --profile debug "$target" "${programs[@]}")
PYTHONPATH=tools/lib exec python3 -B -m testing.run "$built" --parallel "${options[@]}"
