# shellcheck shell=bash
# Sourced by the tools/check-* scripts that run a unittest suite, after they have defined `usage`.
# Takes `--binaries FOLDER [--soak]` off the arguments, exports them as BINARIES and SOAK, and
# changes to the repository.

[[ " $* " != *' -h '* && " $* " != *' --help '* ]] || { usage && exit 0; }
[[ $* != --list ]] || set -- --binaries . --list
[[ ${1-} == --binaries && $# -gt 1 ]] || { usage >&2 && exit 2; }
[[ -x $2/martlet || -d $2 && ${3-} == --list ]] || { echo "$0: $2 has no martlet" >&2 && exit 2; }
BINARIES=$(cd "$2" && pwd)
shift 2
SOAK=
for argument; do
    shift
    if [[ $argument == --soak ]]; then SOAK=yes; else set -- "$@" "$argument"; fi
done
cd "$(dirname "${BASH_SOURCE[0]}")/../../.." || exit
export BINARIES SOAK PYTHONPATH=$PWD/tools/lib
