"""Checks that links, anchors and the repository paths named in the manual lead somewhere."""

import re
from pathlib import Path

from manual.pages import Page

LINK = r"\]\(([^)\s]+)\)"
# Not the tail of a longer path, such as /v1/config/rewrite.
REPOSITORY_PATH = r"(?<![\w/.-])(?:Sources|Tests|tools|config|docs)/[\w+/.-]*\w"


def check(root: Path, pages: list[Page]) -> list[str]:
    articles = [Page(root, path) for path in sorted(root.glob("Sources/**/*.docc/*.md"))]
    problems = []
    for page in pages + articles:
        problems += broken_links(root, page)
        for place, match in page.find(REPOSITORY_PATH):
            if not (root / match[0]).exists():
                problems.append(f"{place}: {match[0]} does not exist")

    titles = {article.path.stem for article in articles}
    sources = [Page(root, path) for path in sorted(root.glob("Sources/**/*.swift"))]
    for page in articles + sources:
        for place, match in page.find(r"<doc:([\w-]+)"):
            if match[1] not in titles:
                problems.append(f"{place}: there is no article {match[1]}")
    for page in sources:
        for place, match in page.find(r"docs/[\w/-]+\.md"):
            if not (root / match[0]).exists():
                problems.append(f"{place}: {match[0]} does not exist")

    linked = {target(page, m[1]) for page in pages for _, m in page.find(LINK, in_code=False)}
    unlinked = [page for page in pages if page.path not in linked and page.name != "README.md"]
    return problems + [f"{page.name}: no page links to it" for page in unlinked]


def target(page: Page, link: str) -> Path:
    file = link.partition("#")[0]
    return (page.path.parent / file).resolve() if file else page.path


def broken_links(root: Path, page: Page) -> list[str]:
    problems = []
    for place, match in page.find(LINK, in_code=False):
        link = match[1]
        if re.match(r"[a-z]+:", link):
            continue
        path, anchor = target(page, link), link.partition("#")[2]
        if not path.is_relative_to(root) or not path.exists():
            problems.append(f"{place}: broken link to {link}")
        elif anchor and path.suffix == ".md" and anchor not in Page(root, path).anchors():
            problems.append(f"{place}: no such heading: {link}")
    return problems
