# shellcheck shell=bash
# Sourced by tools/package and tools/install, which set `root` to the checkout: builds the programs,
# and lays out the relocatable tree that every kind of installation is made from.

: "${root:?}"
programs=(martlet martletctl martlet-dump martlet-bench)
parts=$root/tools/lib/installing

fail() {
    printf 'tools/%s: %s\n' "${0##*/}" "$1" >&2
    exit "${2-1}"
}

misuse() { fail "$1 (see tools/${0##*/} --help)" 2; }

# find_programs PROFILE. Builds the programs unless `binaries` already names a folder of them.
find_programs() {
    local program
    [[ -n $binaries ]] || binaries=$("$root/tools/build" --profile "$1" "${programs[@]}")
    for program in "${programs[@]}"; do
        [[ -x $binaries/$program ]] || misuse "there is no program $binaries/$program"
    done
}

# Prints the paths of the shared libraries that these files load.
libraries_of() { ldd "$@" | sed -n 's/^.* => \(\/.*\) (0x[0-9a-f]*)$/\1/p' | sort -u; }

# copy_binary FROM TO RUN_PATH. Symbols stay, so that a crash report has function names.
copy_binary() {
    strip --strip-debug --remove-section=.comment -o "$2" "$1"
    patchelf --set-rpath "$3" "$2"
    if [[ $2 == *.so* ]]; then chmod 644 "$2"; else chmod 755 "$2"; fi
}

# The Swift runtime goes into a private folder, and with it the program that it runs after a crash
# to print a backtrace.
stage_runtime() {
    local folder=$1/lib/martlet runtime backtracer library
    local users=("${programs[@]/#/$binaries/}")
    runtime=$(libraries_of "${users[@]}" | sed -n 's,/libswiftCore\.so$,,p')
    [[ -d $runtime ]] || fail "cannot find the Swift runtime of the programs in $binaries"
    mkdir -p "$folder"
    backtracer=$runtime/../../../libexec/swift/linux/swift-backtrace
    if [[ -x $backtracer ]]; then
        copy_binary "$backtracer" "$folder/swift-backtrace" "\$ORIGIN"
        users+=("$backtracer")
    fi
    while read -r library; do
        [[ ${library%/*} -ef $runtime && ! -e $folder/${library##*/} ]] || continue
        copy_binary "$library" "$folder/${library##*/}" "\$ORIGIN"
    done < <(libraries_of "${users[@]}")
    python3 "$parts/protect_stack.py" "$folder"/*
}

# martlet@NAME.service is martlet.service with a configuration file and directories of its own.
template_unit() {
    sed -e 's,systemctl edit martlet,&@NAME,' \
        -e 's,^Description=.*,& (%i),' \
        -e 's,^\(ExecStart=.*/\)martlet\.conf$,\1%i.conf,' \
        -e 's,^\(State\|Working\)Directory=.*,&/%i,' \
        -e 's,^RuntimeDirectory=.*,&-%i,' "$root/config/systemd/martlet.service"
}

# stage TREE
stage() {
    local tree=$1 program example
    local shared=$tree/share/martlet doc=$tree/share/doc/martlet
    "$root/tools/setup" binutils patchelf python3 >&2
    mkdir -p "$tree/bin" "$shared" "$doc/examples"
    for program in "${programs[@]}"; do
        copy_binary "$binaries/$program" "$tree/bin/$program" "\$ORIGIN/../lib/martlet"
    done
    stage_runtime "$tree"
    PYTHONPATH=$root/tools/lib python3 -B -m installing.generate "$tree" "${programs[@]}"

    cp "$root"/config/systemd/martlet.{service,conf} "$shared"
    template_unit >"$shared/martlet@.service"
    cp "$parts/prepare-system.sh" "$shared/prepare-system"
    cp "$parts/uninstall.sh" "$shared/uninstall"

    cp -R "$root/README.md" "$root/docs" "$parts/debian/copyright" "$doc"
    for example in "$root"/config/*; do
        [[ -d $example ]] || cp "$example" "$doc/examples"
    done
    chmod -R u=rwX,go=rX "$tree"
}

# Makes a staged tree one that can install itself.
add_installer() {
    install -m 644 "$root/LICENSE" "$1/share/doc/martlet"
    install -m 755 "$parts/install.sh" "$1/install"
}

# Sets `work` to a folder that is removed at the end. Programs are run there, which /tmp may forbid.
make_work_folder() {
    mkdir -p "$root/.build"
    work=$(mktemp -d "$root/.build/staging.XXXXXX")
    trap 'rm -rf "$work"' EXIT
}
