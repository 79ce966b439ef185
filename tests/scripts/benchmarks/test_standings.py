"""The picture in docs/performance.md shows the table beside it."""

from __future__ import annotations

import re
from pathlib import Path

from benchmarks.standings import PICTURE, standings


def words(picture: Path) -> list[str]:
    return re.findall(r">([^<]+)</text>", picture.read_text())


def test_the_picture_is_as_new_as_the_table(tmp_path: Path) -> None:
    drawn = tmp_path / "new.svg"
    standings(["--plot", str(drawn)], standalone_mode=False)
    assert {"measured", "published", "modelled", "118,000"} <= set(words(drawn))
    assert words(PICTURE) == words(drawn), "run scripts/bench standings"
