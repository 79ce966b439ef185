"""The disk space of databases."""

import os
from pathlib import Path

from benchmarks.reshard.measuring import bytes_of


def test_shared_files_are_counted_once(tmp_path: Path) -> None:
    for name in ("one", "other"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "own").write_bytes(bytes(10))
    (tmp_path / "one" / "table").write_bytes(bytes(100))
    os.link(tmp_path / "one" / "table", tmp_path / "other" / "table")
    assert bytes_of([tmp_path / "one"]) == 110
    assert bytes_of([tmp_path / "one", tmp_path / "other"]) == 120
