"""A Markdown page of the manual: its code blocks, headings and generated regions."""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

BLOCK = re.compile(r"^ *```(.*)\n((?:.*\n)*?) *```$", re.MULTILINE)
REGION = re.compile(r"(<!-- generated: ([\w-]+) -->\n).*?(<!-- end generated -->)", re.DOTALL)


@dataclass(frozen=True)
class Block:
    """A fenced code block. `info` is the text after the opening fence."""

    place: str
    info: str
    text: str


class Page:
    def __init__(self, root: Path, path: Path) -> None:
        self.path = path
        self.name = str(path.relative_to(root))
        self.text = path.read_text(encoding="utf-8")

    def write(self, text: str) -> None:
        self.path.write_text(text, encoding="utf-8")
        self.text = text

    def find(self, pattern: str, *, in_code: bool = True) -> Iterator[tuple[str, re.Match[str]]]:
        """Each match with its place, as FILE:LINE."""
        text = self.text if in_code else BLOCK.sub(lambda m: "\n" * m[0].count("\n"), self.text)
        for match in re.finditer(pattern, text, re.MULTILINE):
            line = text.count("\n", 0, match.start()) + 1
            yield f"{self.name}:{line}", match

    def blocks(self) -> list[Block]:
        return [Block(place, m[1].strip(), m[2]) for place, m in self.find(BLOCK.pattern)]

    def anchors(self) -> set[str]:
        """The anchors that GitHub gives the headings."""
        seen: Counter[str] = Counter()
        anchors = set()
        for _, match in self.find(r"^#+ +(.+)$", in_code=False):
            slug = re.sub(r"[^\w -]", "", match[1].strip().lower()).replace(" ", "-")
            anchors.add(f"{slug}-{seen[slug]}" if seen[slug] else slug)
            seen[slug] += 1
        return anchors

    def regions(self) -> list[str]:
        return [match[2] for match in REGION.finditer(self.text)]

    def filled(self, regions: dict[str, str]) -> str:
        def fill(match: re.Match[str]) -> str:
            if match[2] not in regions:
                return match[0]
            return f"{match[1]}\n{regions[match[2]]}\n\n{match[3]}"

        return REGION.sub(fill, self.text)
