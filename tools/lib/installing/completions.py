"""Renders help texts as completion scripts for bash, zsh and fish."""

import re
from shlex import quote

from installing.helptext import Option, Program

HEADER = "# Generated from the output of `{} --help`.\n"


def _function(program: Program) -> str:
    return "_" + program.name.replace("-", "_")


def _bash_options(options: list[Option]) -> str:
    """Sets `options`, and `valued` to those with a value, each with what completes it."""
    names = " ".join(option.name for option in options)
    values = " ".join(
        f"[{option.name}]={quote('/' if option.takes_path else ' '.join(option.choices))}"
        for option in options
        if option.placeholder
    )
    return f"options+={quote(' ' + names)}; valued+=({values})"


def bash(program: Program) -> str:
    cases = "".join(
        f"                {name}) words={quote(' '.join(program.second_words(name)))}; "
        f"{_bash_options(text.options())} ;;\n"
        for name, text in program.commands.items()
    )
    first = " ".join(row.term for row in program.first_words())
    return f"""{HEADER.format(program.name)}
{_function(program)}() {{
    local options='' words={quote(first)} current=$2 option='' command='' index word
    local -A valued=()
    {_bash_options(program.help.options())}
    for ((index = 1; index < COMP_CWORD; index++)); do
        word=${{COMP_WORDS[index]}}
        # bash splits --name=value and host:port into three words each.
        if [[ $word == = ]]; then
            :
        elif [[ -n $option || $word == : || ${{COMP_WORDS[index - 1]}} == : ]]; then
            option=
        elif [[ $word == -* ]]; then
            [[ -z ${{valued[$word]+set}} ]] || option=$word
        else
            words=
            [[ -z $command ]] || continue
            command=$word
            case $command in
{cases}            esac
        fi
    done
    if [[ -n $option ]]; then
        words=${{valued[$option]}}
    elif [[ $current == -* ]]; then
        words=$options
    elif [[ -z $words ]]; then
        words=/
    fi
    if [[ $words == / ]]; then
        compopt -o default 2>/dev/null
        COMPREPLY=()
    else
        mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
    fi
}}

complete -F {_function(program)} {program.name}
"""


def _zsh_option(option: Option) -> str:
    summary = re.sub(r"([\[\]\\:])", r"\\\1", option.summary)
    if not option.placeholder:
        return quote(f"{option.name}[{summary}]")
    choices = f"({' '.join(option.choices)})" if option.choices else " "
    message = option.placeholder.replace(":", r"\:")
    action = "_files" if option.takes_path else choices
    # The star allows an option to be repeated.
    return quote(f"*{option.name}[{summary}]:{message}:{action}")


def zsh(program: Program) -> str:
    def array(items: list[str]) -> str:
        return "(" + "".join(f"\n    {item}" for item in items) + "\n)"

    cases = ""
    for name, text in program.commands.items():
        specifications = [_zsh_option(option) for option in text.options()]
        if words := program.second_words(name):
            specifications.append(quote(f"1:argument:({' '.join(words)})"))
        cases += f"    {name}) own=({' '.join(specifications)}) ;;\n"
    first = [quote(f"{row.term}:{row.summary}".rstrip(":")) for row in program.first_words()]
    return f"""#compdef {program.name}
{HEADER.format(program.name)}
local curcontext=$curcontext state state_descr line
local -A opt_args
local -a common first own
common={array([_zsh_option(option) for option in program.help.options()])}
first={array(first)}

if ((! $#first)); then
    _arguments $common '1:file:_files'
    return
fi
_arguments -C $common '1: :->first' '*:: :->rest' && return
if [[ $state == first ]]; then
    _describe command first
    return
fi
[[ $state == rest ]] || return
case $words[1] in
{cases}esac
_arguments $common $own '*:file:_files'
"""


def _fish_quoted(text: str) -> str:
    return "'" + re.sub(r"(['\\])", r"\\\1", text) + "'"


def _fish_option(option: Option) -> str:
    line = f"-l {option.name[2:]}"
    if option.placeholder:
        line += " -r -F" if option.takes_path else " -x"
    if option.choices:
        line += f" -a {_fish_quoted(' '.join(option.choices))}"
    return line + (f" -d {_fish_quoted(option.summary)}" if option.summary else "")


def fish(program: Program) -> str:
    def seen(words: list[str]) -> str:
        return f"__fish_seen_subcommand_from {' '.join(words)}"

    lines = [_fish_option(option) for option in program.help.options()]
    first = program.first_words()
    no_command = _fish_quoted("not " + seen([row.term for row in first]))
    lines += [f"-n {no_command} -f -a {row.term} -d {_fish_quoted(row.summary)}" for row in first]
    for name, text in program.commands.items():
        condition = f"-n {_fish_quoted(seen([name]))}"
        lines += [f"{condition} {_fish_option(option)}" for option in text.options()]
        if words := program.second_words(name):
            no_word = _fish_quoted("not " + seen([word for word in words if word != name]))
            lines.append(f"{condition} -n {no_word} -f -a {_fish_quoted(' '.join(words))}")
    body = "".join(f"complete -c {program.name} {line}\n" for line in lines)
    return HEADER.format(program.name) + body
