"""Each release in the changelog begins with what an operator must do, and fits on a screen or two."""

import re

import pytest

from cluster import ROOT
from quarkparsec.versions import RELEASE

LINES_MAX = 50
_, *SECTIONS = re.split(r"^## ", (ROOT / "CHANGELOG.md").read_text(), flags=re.MULTILINE)
RELEASES = {title: text.strip() for title, text in (each.split("\n", 1) for each in SECTIONS)}


@pytest.mark.parametrize("title", RELEASES)
def test_a_release_begins_with_what_an_operator_must_do(title):
    assert re.match(r"\*\*To do:\*\* \S", RELEASES[title])


@pytest.mark.parametrize("title", RELEASES)
def test_a_release_fits_on_a_screen_or_two(title):
    assert len(RELEASES[title].splitlines()) <= LINES_MAX


def test_this_release_comes_first_and_each_earlier_one_has_its_commit():
    (title, text), *earlier = RELEASES.items()
    date, commit = r"( - \d{4}-\d\d-\d\d)", r"( \(commit \w{8}\))"
    assert f"Release {RELEASE}." in text
    assert re.fullmatch(f"Unreleased|{re.escape(RELEASE)}{date}{commit}?", title)
    assert [name for name, _ in earlier if not re.fullmatch(rf"[\d.]+{date}?{commit}", name)] == []
