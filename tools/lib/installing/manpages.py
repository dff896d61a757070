"""Renders help texts, and the annotated configuration file, as man pages."""

import re

from installing.helptext import Block, Help, Program

SUMMARIES = {
    "martlet": "node of a replicated key-value store that speaks the Redis protocol",
    "martletctl": "inspect and administer a Martlet cluster",
    "martlet-dump": "export and import the keys of a Martlet cluster",
    "martlet-bench": "load generator for Martlet and other Redis-protocol servers",
    "martlet.conf": "configuration file of a Martlet node",
}

FILES = {
    "/etc/martlet/martlet.conf": "The configuration of martlet.service.",
    "/etc/martlet/NAME.conf": "The configuration of martlet@NAME.service.",
    "/var/lib/martlet": "The data directories of these services.",
    "/var/backups/martlet": "Where these services may write backups.",
}


def escaped(text: str) -> str:
    """A line of text that roff prints as it is, so that commands can be copied from the page."""
    special = {"\\": r"\e", "-": r"\-", "'": r"\(aq", "`": r"\(ga", '"': r"\(dq"}
    special |= {"~": r"\(ti", "^": r"\(ha"}
    line = "".join(special.get(c, c if c.isascii() else rf"\[u{ord(c):04X}]") for c in text)
    return r"\&" + line if line.startswith(".") else line


def _bold(text: str) -> str:
    return rf"\fB{escaped(text)}\fR"


def _block(block: Block) -> list[str]:
    if block.is_prose:
        return [".PP", *map(escaped, block.lines)]
    if not block.rows:
        return [".PP", ".RS 2", ".nf", *map(escaped, block.lines), ".fi", ".RE"]
    return [line for row in block.rows for line in (".TP", _bold(row.term), escaped(row.text))]


def _synopsis(text: Help) -> list[str]:
    return [line for usage in text.usage for line in (".PP", _bold(usage))]


def _page(name: str, section: int, version: str, date: str, body: list[str]) -> str:
    others = [f"{_bold(n)}({5 if n.endswith('.conf') else 1})" for n in SUMMARIES if n != name]
    lines = [
        f'.TH {name.upper()} {section} {date} "Martlet {version}" "Martlet Manual"',
        ".nh",
        ".ad l",
        ".SH NAME",
        f"{escaped(name)} \\- {escaped(SUMMARIES[name])}",
        *body,
        ".SH SEE ALSO",
        ",\n".join(others),
        ".PP",
        "The manual is installed in share/doc/martlet/docs.",
    ]
    page = "".join(line + "\n" for line in lines if line)
    # A heading starts a paragraph by itself.
    return re.sub(r"(?m)^(\.S[HS] .*\n)\.PP\n", r"\1", page)


def program_page(program: Program, date: str) -> str:
    body = [".SH SYNOPSIS", *_synopsis(program.help), ".SH DESCRIPTION"]
    for block in program.help.blocks:
        if block.heading:
            body.append(f".SH {escaped(block.heading.upper())}")
        elif block.lines[0].startswith("Exit status:"):
            body.append(".SH EXIT STATUS")
        elif block.rows and block.rows[0].term.startswith("-") and ".SH OPTIONS" not in body:
            body.append(".SH OPTIONS")
        body += _block(block)
    if program.commands:
        body.append(".SH COMMAND REFERENCE")
    for name, text in program.commands.items():
        body += [f".SS {escaped(name)}", *_synopsis(text)]
        for block in text.blocks:
            body += [".PP", escaped(block.heading + ":")] if block.heading else []
            body += _block(block)
    if program.name == "martlet":
        body.append(".SH FILES")
        body += [line for path in FILES for line in (".TP", _bold(path), escaped(FILES[path]))]
    return _page(program.name, 1, program.version, date, body)


def configuration_page(server: Program, date: str) -> str:
    """martlet.conf(5). In the file each setting is a paragraph: comments, then its line."""
    introduction, *paragraphs = re.split(r"\n{2,}", server.output("--print-config").strip())
    body = [".SH DESCRIPTION"]
    for paragraph in re.sub(r"(?m)^# ?", "", introduction).split("\n\n"):
        # One paragraph says where the file comes from.
        if "--print-config" not in paragraph:
            body += _block(Block(None, paragraph.splitlines(), not paragraph.startswith(" ")))
    for paragraph in paragraphs:
        if heading := re.fullmatch(r"# -+ (.*?) -+", paragraph):
            body.append(f".SH {escaped(heading[1].upper())}")
            continue
        *comments, setting = re.sub(r"(?m)^# ?", "", paragraph).splitlines()
        body += [".TP", _bold(setting), *map(escaped, comments)]
    return _page("martlet.conf", 5, server.version, date, body)
