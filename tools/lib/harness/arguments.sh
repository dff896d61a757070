# shellcheck shell=bash
# Sourced by the tools/check-* scripts that run a unittest suite, after they have defined `usage`.
# Takes `--binaries FOLDER [--soak]` off the arguments, exports them as BINARIES and SOAK, and
# changes to the repository.

[[ ${1-} != -h && ${1-} != --help ]] || { usage && exit 0; }
[[ $* != --list ]] || set -- --binaries . --list
[[ ${1-} == --binaries && -d ${2-} ]] || { usage >&2 && exit 2; }
BINARIES=$(cd "$2" && pwd)
shift 2
SOAK=
if [[ ${1-} == --soak ]]; then
    SOAK=yes
    shift
fi
cd "$(dirname "${BASH_SOURCE[0]}")/../../.." || exit
export BINARIES SOAK PYTHONPATH=$PWD/tools/lib
