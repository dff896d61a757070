"""Reads integer constants from the source code, and the defaults of settings."""

import math
import re
from pathlib import Path
from typing import TypeVar

from harness.checks import Failure

# Swift's integer literals, operators and ranges.
EXPRESSION = r"[\d(][\d_ ()<*+.]*?"
UNITS = {"": 1, "kb": 1 << 10, "mb": 1 << 20, "gb": 1 << 30, "tb": 1 << 40}

Item = TypeVar("Item")


class Constants:
    """A file is named by the end of its path without the suffix, so that it can be moved."""

    def __init__(self, root: Path, configuration: str) -> None:
        """`configuration` is the output of `martlet --print-config`."""
        self.files = [path for path in root.glob("Sources/**/*") if path.suffix in (".swift", ".c")]
        self.configuration = configuration

    def named(self, reference: str) -> int:
        """The value of "File.name". The name may be declared in a tuple."""
        file, name = reference.split(".")
        values = []
        for names, text in re.findall(
            r"\b(?:let|var) (\w+|\([\w, ]+\))(?:: \w+)? = (.+)", self.code(file)
        ):
            declared = names.strip("()").split(", ")
            if name in declared:
                parts = text.strip()[1:-1].split(", ") if len(declared) > 1 else [text]
                values.append(parts[declared.index(name)])
        return evaluate(only(values, f"declaration of {name} in {file}"), reference)

    def inline(self, file: str, code: str) -> int:
        """A number without a name, by the code around it, in which {} stands for the number."""
        before, after = (re.escape(part) for part in code.split("{}"))
        values = re.findall(f"{before}({EXPRESSION}){after or '$'}", self.code(file), re.MULTILINE)
        return evaluate(only(values, f"`{code}` in {file}"), f"`{code}` in {file}")

    def default(self, setting: str) -> int:
        """In bytes, or in the setting's own unit."""
        pattern = rf"^{re.escape(setting)} (\d+)([kmgt]b)?$"
        values = re.findall(pattern, self.configuration, re.MULTILINE)
        digits, unit = only(values, f"numeric default of the setting {setting}")
        return int(digits) * UNITS[unit]

    def code(self, file: str) -> str:
        """The text of all files of that name, without comments."""
        paths = [path for path in self.files if path.with_suffix("").match(file)]
        text = "\n".join(path.read_text(encoding="utf-8") for path in paths)
        return re.sub(r"\s*//.*", "", text)


def only(found: list[Item], what: str) -> Item:
    if len(found) != 1:
        amount = "more than one" if found else "no"
        raise Failure(f"there is {amount} {what}; correct tools/lib/manual/limits.py")
    return found[0]


def evaluate(text: str, what: str) -> int:
    """Follows Swift, where << binds tighter than *. A range stands for its upper bound."""
    rest = text.rpartition("...")[2]
    while group := re.search(r"\(([^()]*)\)", rest):
        rest = rest.replace(group[0], str(evaluate(group[1], what)))

    def shifted(factor: str) -> int:
        number, _, bits = factor.partition("<<")
        return int(number) << int(bits or 0)

    try:
        return sum(math.prod(map(shifted, term.split("*"))) for term in rest.split("+"))
    except ValueError:
        raise Failure(
            f"{what} is `{text}`, which is not a number; correct tools/lib/manual/limits.py"
        ) from None
