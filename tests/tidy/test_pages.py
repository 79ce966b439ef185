"""The manual is in one folder, its first page leads to all of it, and every link and path in it leads somewhere."""

import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import ROOT

README = ROOT / "README.md"
INDEX = ROOT / "docs" / "README.md"
README_LINES_MAX = 119
PAGES = sorted((ROOT / "docs").rglob("*.md"))
TOP_PAGES = [README, ROOT / "CHANGELOG.md"]
GROUPS = {
    "Getting started": "getting-started",
    "Concepts": "concepts",
    "How-to": "how-to",
    "Reference": "reference",
    "Specification": "specification",
    "The project": "docs",
}
"""The folder of each group in the index's table."""

CODE_BLOCK = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)
LINK = re.compile(r"\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)")
QUOTED_PATH = re.compile(r"(?<!\[)`([\w./]+(?:\.py|\.md|/))`")
NAMED_PAGE = re.compile(r"(?<![\w/])docs/[\w/-]+\.md")


def prose(page: Path) -> str:
    return CODE_BLOCK.sub("", page.read_text())


def anchors(page: Path) -> Iterator[str]:
    """The anchors that GitHub gives to the headings. A repeated one gets a number."""
    seen: Counter[str] = Counter()
    for heading in re.findall(r"^#+ (.+)", prose(page), re.MULTILINE):
        anchor = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
        yield f"{anchor}-{seen[anchor]}" if seen[anchor] else anchor
        seen[anchor] += 1


def dead_ends(page: Path) -> Iterator[str]:
    """The links that lead nowhere, and the quoted paths that don't exist. Those begin at the root."""
    for name, anchor in LINK.findall(prose(page)):
        target = page.parent / name if name else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            yield f"{name}#{anchor}" if anchor else name
    yield from (name for name in QUOTED_PATH.findall(prose(page)) if not (ROOT / name).exists())


def project_files(pattern: str) -> list[Path]:
    """The files of the project, without those in the folders that git ignores."""
    ignored = re.findall(r"^/(.+)/$", (ROOT / ".gitignore").read_text(), re.MULTILINE)
    folders = [path for path in ROOT.glob("[!.]*/") if path.name not in ignored]
    return [*ROOT.glob(pattern), *(path for folder in folders for path in folder.rglob(pattern))]


@pytest.mark.parametrize("page", [*TOP_PAGES, *PAGES], ids=lambda page: page.stem)
def test_every_link_and_path_leads_somewhere(page: Path) -> None:
    assert list(dead_ends(page)) == []


def test_dead_ends_are_found(tmp_path: Path) -> None:
    (tmp_path / "b.md").write_text("# Twice\n## Twice\n## `qp_x`, and more\n```sh\n# code\n```\n")
    (tmp_path / "a.md").write_text(
        "# Here\n[a](#here) [b](b.md) [b](b.md#twice-1) [b](b.md#qp_x-and-more) `tests/tidy/`\n"
        "[a](#there) ![c](c.svg) [b](b.md#code) [b](b.md#here) `tests/untidy/`\n"
    )
    lost = ["#there", "c.svg", "b.md#code", "b.md#here", "tests/untidy/"]
    assert list(dead_ends(tmp_path / "a.md")) == lost


def test_every_page_that_the_code_names_exists() -> None:
    paths = [path for pattern in ("*.py", "*.y*ml", "*.cfg") for path in project_files(pattern)]
    named = {name for path in paths for name in NAMED_PAGE.findall(path.read_text())}
    assert named
    assert [name for name in named if not (ROOT / name).exists()] == []


def test_all_markdown_is_in_the_manual_or_at_the_top() -> None:
    assert set(project_files("*.md")) == {*TOP_PAGES, *PAGES}


def test_the_readme_is_short() -> None:
    assert len(README.read_text().splitlines()) <= README_LINES_MAX


def test_the_readme_leads_to_the_index() -> None:
    assert ("docs/README.md", "") in LINK.findall(prose(README))


def test_the_index_lists_every_page_once_and_in_its_group() -> None:
    table = INDEX.read_text()
    listed = [
        (INDEX.parent / name, GROUPS[group])
        for group, links in re.findall(r"^\| \*\*(.+?)\*\*.*?\|(.+)", table, re.MULTILINE)
        for name in re.findall(r"\]\((\w.+?)\)", links)
    ]
    assert sorted(listed) == [(page, page.parent.name) for page in PAGES if page != INDEX]
