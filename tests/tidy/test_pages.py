"""The documents have four parts with an index each, and every link and path in them leads somewhere."""

import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest
from references.markdown import CODE_BLOCK, anchor

from cluster import ROOT

README = ROOT / "README.md"
DOCS = ROOT / "docs"
INDEX = DOCS / "README.md"
README_LINES_MAX = 119
PAGES = sorted(DOCS.rglob("*.md"))
TOP_PAGES = [README, ROOT / "CHANGELOG.md"]
PARTS = ("", "runbook", "reference", "internals")
"""The folders that have an index of their own. The first is the manual."""
RUNBOOK_PAGES = [
    page for page in sorted(DOCS.glob("runbook/*.md")) if page.stem not in ("README", "alerts")
]
MANUAL_WORDS_MAX = 27_000
"""Two hours at 225 words a minute. What doesn't fit belongs to another part, and not into denser sentences."""

LINK = re.compile(r"\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)")
QUOTED_PATH = re.compile(r"(?<!\[)`([\w./]+(?:\.py|\.md|/))`")
NAMED_PAGE = re.compile(r"(?<![\w/])(docs/[\w/-]+\.md)#?([\w-]*)")


def prose(page: Path) -> str:
    return CODE_BLOCK.sub("", page.read_text())


def anchors(page: Path) -> Iterator[str]:
    """The anchors that GitHub gives to the headings. A repeated one gets a number."""
    seen: Counter[str] = Counter()
    for heading in re.findall(r"^#+ (.+)", prose(page), re.MULTILINE):
        name = anchor(heading)
        yield f"{name}-{seen[name]}" if seen[name] else name
        seen[name] += 1


def is_there(target: Path, fragment: str) -> bool:
    return target.exists() and (not fragment or fragment in anchors(target))


def pages_of(part: str) -> list[Path]:
    """The pages of a part. GitHub looks for the page on contributing at the top, but it is of the internals."""

    def part_of(page: Path) -> str:
        folder = "internals" if page.stem == "contributing" else page.relative_to(DOCS).parts[0]
        return folder if folder in PARTS else ""

    return [page for page in PAGES if part_of(page) == part]


def dead_ends(page: Path) -> Iterator[str]:
    """The links that lead nowhere, and the quoted paths that don't exist. Those begin at the root."""
    for name, fragment in LINK.findall(prose(page)):
        if not is_there(page.parent / name if name else page, fragment):
            yield f"{name}#{fragment}" if fragment else name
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


def test_every_page_and_anchor_that_the_code_names_exists() -> None:
    paths = [path for pattern in ("*.py", "*.y*ml", "*.cfg") for path in project_files(pattern)]
    named = {name for path in paths for name in NAMED_PAGE.findall(path.read_text())}
    assert named
    assert [
        (name, fragment) for name, fragment in named if not is_there(ROOT / name, fragment)
    ] == []


def test_all_markdown_is_in_the_manual_or_at_the_top() -> None:
    assert set(project_files("*.md")) == {*TOP_PAGES, *PAGES}


def test_the_readme_is_short() -> None:
    assert len(README.read_text().splitlines()) <= README_LINES_MAX


def test_the_readme_leads_to_the_index() -> None:
    assert ("docs/README.md", "") in LINK.findall(prose(README))


@pytest.mark.parametrize("part", PARTS)
def test_the_index_of_a_part_lists_every_page_of_it(part: str) -> None:
    index = DOCS / part / "README.md"
    listed = {(index.parent / name).resolve() for name, _ in LINK.findall(prose(index))}
    assert [page for page in pages_of(part) if page not in {index, *listed}] == []
    assert not part or (f"{part}/README.md", "") in LINK.findall(prose(INDEX))


def test_the_manual_can_be_read_in_two_hours() -> None:
    pages = {README, *pages_of("")} - {DOCS / "SECURITY.md"}
    assert sum(len(page.read_text().split()) for page in pages) <= MANUAL_WORDS_MAX


@pytest.mark.parametrize("page", RUNBOOK_PAGES, ids=lambda page: page.stem)
def test_every_entry_of_the_runbook_has_a_symptom_a_cause_and_a_remedy(page: Path) -> None:
    _, *entries = re.split(r"^## ", prose(page), flags=re.MULTILINE)
    assert entries
    for entry in entries:
        labels = re.findall(r"^\*\*(Symptom|Cause|What to do):\*\*", entry, re.MULTILINE)
        assert labels == ["Symptom", "Cause", "What to do"], entry.partition("\n")[0]
    assert f"]({page.name}#" in prose(DOCS / "runbook" / "README.md")
