"""Chooses, from the tables of a report, the cells that the manual shows."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from harness.checks import Failure

# The header under which a report's goals are listed as a table.
GOALS = ["goal", "measured"]


class Table(NamedTuple):
    # The heading and the paragraph above it.
    caption: str
    header: list[str]
    rows: list[list[str]]

    def rows_matching(self, pattern: str) -> list[list[str]]:
        return [row for row in self.rows if re.search(pattern, " | ".join(row))]


def markdown(header: Sequence[str], rows: Sequence[Sequence[str]], label_count: int) -> str:
    """The columns after the labels are aligned to the right."""
    if not rows:
        raise Failure(f"the report has no row for the table {list(header)}")
    rule = "|" + "---|" * label_count + "--:|" * (len(header) - label_count)
    lines = [f"| {' | '.join(cells)} |".replace("|  |", "| |") for cells in [header, *rows]]
    return "\n".join([lines[0], rule, *lines[1:]])


@dataclass(frozen=True)
class Rows:
    """The rows of all tables that have these columns, one below the other."""

    # Maps the report's headings to the manual's.
    columns: Mapping[str, str]
    # Regular expressions that choose among the rows and the tables.
    rows: str = ""
    caption: str = ""
    label_count: int = 1

    def render(self, tables: Sequence[Table]) -> str:
        rows = [
            [row[table.header.index(name)] for name in self.columns]
            for table in tables
            if set(self.columns) <= set(table.header) and re.search(self.caption, table.caption)
            for row in table.rows_matching(self.rows)]
        return markdown(list(self.columns.values()), rows, self.label_count)


@dataclass(frozen=True)
class Columns:
    """One column of several tables, side by side. The first table names the rows."""

    # A regular expression for its heading in the report.
    column: str
    # In the manual: one for the rows' names, and one for each table.
    headings: Sequence[str]
    rows: str = ""
    caption: str = ""

    def render(self, tables: Sequence[Table]) -> str:
        columns = [
            {row[0]: row[index] for row in table.rows_matching(self.rows)}
            for table in tables
            if re.search(self.caption, table.caption) and table.rows_matching(self.rows)
            for index, heading in enumerate(table.header) if re.fullmatch(self.column, heading)]
        if len(columns) != len(self.headings) - 1:
            raise Failure(f"the report has {len(columns)} columns for {list(self.headings)}")
        rows = [[name, *(column[name] for column in columns)] for name in columns[0]]
        return markdown(self.headings, rows, 1)


@dataclass(frozen=True)
class Figures:
    """Single results, from the report's goals."""

    # Maps the names of the goals to the manual's words.
    names: Mapping[str, str]

    def render(self, tables: Sequence[Table]) -> str:
        found = {row[0]: row[1] for table in tables if table.header == GOALS for row in table.rows}
        if missing := self.names.keys() - found.keys():
            raise Failure(f"the report lacks {sorted(missing)}")
        return markdown(["", ""], [[label, found[name]] for name, label in self.names.items()], 1)
