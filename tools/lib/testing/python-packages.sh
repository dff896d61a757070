#!/usr/bin/env bash
# Installs into .build/programs the Python packages that tests run and Debian lacks.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# The copy is made last, so an interrupted installation is repeated.
install() {
    local wanted=Tests/System/ClusterTests/Programs/$1 target=$2
    cmp -s "$wanted" "$target/$1" && return
    [[ -x .build/lint/bin/pip ]] || { tools/setup python3-venv && python3 -m venv .build/lint; }
    .build/lint/bin/pip install --quiet --disable-pip-version-check --no-deps --upgrade \
        --no-compile --target "$target" --requirement "$wanted"
    cp "$wanted" "$target/"
}

install requirements.txt .build/programs
# These stand apart, since other programs need Debian's versions of some.
install requirements-recent.txt .build/programs/recent
install requirements-llama-index.txt .build/programs/llama-index
