"""Errors of the operating system are explained in a sentence with the path."""

import errno
import os
from pathlib import Path

from cluster.runtime.exit_status import explain

PLACE = Path("/somewhere")


def test_an_error_about_a_file_names_it(tmp_path: Path) -> None:
    (tmp_path / "letter").write_text("dear")
    try:
        (tmp_path / "letter" / "data").mkdir()
    except OSError as error:
        words = explain(error, PLACE)
    assert words.startswith(f"{tmp_path}/letter/data: part of this path is a file")


def test_an_error_without_a_file_names_the_given_path() -> None:
    full = OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
    assert explain(full, PLACE).startswith("/somewhere: the disk is full; free some space")


def test_errors_without_advice_keep_the_systems_message() -> None:
    assert explain(OSError(errno.EMFILE, "Too many open files"), PLACE) == "Too many open files"
