"""A file's contents are synced when the function that has written them returns."""

import errno
import os

import pytest

from cluster.disk.durable import append_file, copy_file, write_file


@pytest.mark.parametrize("share", [False, True])
def test_a_copy_that_is_no_link_is_synced(tmp_path, monkeypatch, unsynced_bytes, share):
    def refuse(*_):
        raise OSError(errno.EXDEV, "another file system")

    monkeypatch.setattr(os, "link", refuse)
    original, copy = tmp_path / "original", tmp_path / "copy"
    original.write_bytes(b"rows")
    copy_file(original, copy, share=share)
    assert (copy.read_bytes(), unsynced_bytes(copy)) == (b"rows", 0)


def test_a_new_file_and_an_addition_to_it_are_synced(tmp_path, unsynced_bytes):
    path = tmp_path / "file"
    write_file(path, b"one")
    assert (path.read_bytes(), unsynced_bytes(path)) == (b"one", 0)
    append_file(path, [b" more"])
    assert (path.read_bytes(), unsynced_bytes(path)) == (b"one more", 0)
