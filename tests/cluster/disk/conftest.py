"""Shows how much of a file would survive a power cut."""

import os

import pytest


@pytest.fixture
def unsynced_bytes(monkeypatch):
    """A function of a path or a descriptor: by how much the file has grown since Python last synced it."""
    synced = {}

    def note(descriptor):
        status = os.fstat(descriptor)
        synced[status.st_ino] = status.st_size

    def unsynced(file):
        status = os.fstat(file) if isinstance(file, int) else file.stat()
        return status.st_size - synced.get(status.st_ino, 0)

    monkeypatch.setattr(os, "fsync", note)
    return unsynced
