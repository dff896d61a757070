"""Parses the programs' --help texts, which they print from their tables of options and commands."""

import re
import subprocess
import textwrap
from dataclasses import dataclass, field
from pathlib import Path

# An option's names, then its placeholder: a word after a single space that starts no sentence.
_OPTION = re.compile(r"(--?\w[\w-]*(?:, --?\w[\w-]*)*(?: (?![A-Z][a-z]|A )\S+)?)(?: +(.*))?")
_GAP = re.compile(r" {2,}")
# Rows of a table are indented by no more than this, and their continuation lines by more.
_ROW_INDENT_MAX = 6


@dataclass
class Row:
    """An option, command or workload, with its description."""

    term: str
    text: str

    @property
    def words(self) -> list[str]:
        return self.term.replace(", ", " ").split()

    @property
    def summary(self) -> str:
        return re.split(r"(?<=[.;:])\s", self.text)[0].rstrip(".;:")


@dataclass
class Block:
    """A paragraph. It is prose, a table if it has rows, or else text that keeps its layout."""

    heading: str | None
    lines: list[str]
    is_prose: bool
    rows: list[Row] = field(default_factory=list)


@dataclass
class Option:
    name: str
    placeholder: str
    summary: str

    @property
    def choices(self) -> list[str]:
        """The literal values in a placeholder such as `auto|COUNT`."""
        values = self.placeholder.split("|")
        return [value for value in values if re.fullmatch(r"[a-z][a-z0-9-]*", value)]

    @property
    def takes_path(self) -> bool:
        return bool(re.fullmatch(r"FILE|DIR(ECTORY)?|FOLDER|PATH|PROGRAM", self.placeholder))


class Help:
    """The help of a program, or of one of its commands."""

    def __init__(self, text: str, command: str | None = None) -> None:
        usage, *paragraphs = re.split(r"\n{2,}", text.strip("\n"))
        if not usage.startswith("Usage: "):
            raise ValueError(f"a help text must begin with 'Usage: ', not {usage!r}")
        self.command = command
        self.usage = [line.strip() for line in usage.removeprefix("Usage: ").splitlines()]
        self.blocks = [self._block(paragraph.splitlines()) for paragraph in paragraphs]

    def _block(self, lines: list[str]) -> Block:
        heading = None
        if len(lines) > 1 and re.fullmatch(r"[A-Z][\w ,-]*:", lines[0]) and lines[1][0] == " ":
            heading, lines = lines[0][:-1], lines[1:]
        is_syntax = self.command is not None and lines[0].startswith(self.command + " ")
        if not is_syntax and not any(line.startswith(" ") for line in lines):
            return Block(heading, lines, is_prose=True)
        return Block(heading, textwrap.dedent("\n".join(lines)).splitlines(), False, _rows(lines))

    def rows(self, heading: str) -> list[Row]:
        return [row for block in self.blocks if block.heading == heading for row in block.rows]

    def _syntax(self) -> list[Row]:
        """Usage lines, table rows and examples: everything that shows what can be typed."""
        found = [Row(line, "") for line in self.usage]
        for block in self.blocks:
            if not block.is_prose:
                found += block.rows or [Row(line.strip(), "") for line in block.lines]
        return found

    def options(self) -> list[Option]:
        found: dict[str, Option] = {}
        # Rows of their own describe options best, so they come first.
        for row in sorted(self._syntax(), key=lambda row: not row.term.startswith("-")):
            is_own = row.term.startswith("-")
            if not is_own and self.command is None:
                continue
            for name, after in re.findall(r"(?<![\w'-])(--[a-z][\w-]*)(?= ([^\s-]\S*)|)", row.term):
                placeholder = after.rstrip("].") if is_own or after[:1].isupper() else ""
                found.setdefault(name, Option(name, placeholder, row.summary if is_own else ""))
        return list(found.values())

    def words_after(self, name: str) -> list[str]:
        """The literal words that can follow a program or command, such as `get` after `config`."""
        pattern = rf"(?:martletctl (?:\[OPTION\]\.\.\. )?)?{name} \[?([a-z][a-z|-]*)(?:[\] ]|$)"
        matches = [re.match(pattern, row.term) for row in self._syntax()]
        words = [word for match in matches if match for word in match[1].split("|")]
        return list(dict.fromkeys(words))


def _rows(lines: list[str]) -> list[Row]:
    """The rows of a two-column table; none if the lines are something else."""
    rows: list[Row] = []
    for line in lines:
        text = line.strip()
        if rows and len(line) - len(line.lstrip()) > _ROW_INDENT_MAX:
            rows[-1].text = f"{rows[-1].text} {text}".strip()
            continue
        term, *rest = _GAP.split(text, maxsplit=1)
        option = _OPTION.fullmatch(text)
        if rest:
            rows.append(Row(term, rest[0]))
        elif option:
            rows.append(Row(option[1], option[2] or ""))
        else:
            rows.append(Row(term, ""))
    is_example = any(row.term.startswith("martlet") for row in rows)
    is_table = any(row.text for row in rows) and not is_example
    return rows if is_table else []


class Program:
    """All the help of an executable."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.name = path.name
        self.version = self.output("--version").split()[1]
        self.help = Help(self.output("--help"))
        # The help of each command, in the order of the program's list.
        self.commands = {
            row.words[0]: Help(self.output(row.words[0], "--help"), row.words[0])
            for row in self.help.rows("Commands")
        }

    def output(self, *arguments: str) -> str:
        return subprocess.check_output([self.path, *arguments], encoding="utf-8")

    def first_words(self) -> list[Row]:
        """The commands, workloads or other words that the first argument is one of."""
        listed = self.help.rows("Commands") + self.help.rows("Workloads")
        if listed:
            return [Row(row.words[0], row.text) for row in listed]
        return [Row(word, "") for word in self.help.words_after(self.name)]

    def second_words(self, command: str) -> list[str]:
        if command == "help":
            return list(self.commands)
        return self.commands[command].words_after(command)
