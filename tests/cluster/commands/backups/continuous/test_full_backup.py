"""A full backup counts only if it comes back as it was sent."""

import pytest

from cluster.backups import patience
from cluster.backups.place import open_place
from cluster.commands.backups.continuous.full_backup import store_full_backup
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.maintenance.backups.repository import Repository
from tests.maintenance.backups.worlds import Keys, empty_chain

CONTENTS = b"the contents of a full backup"


@pytest.fixture
def place(tmp_path):
    (tmp_path / "place").mkdir()
    place = open_place(str(tmp_path / "place"))
    empty_chain().writer(place).store_next(0)
    return place


def store(place, tmp_path):
    (tmp_path / "draft").write_bytes(CONTENTS)
    store_full_backup(place, 1, tmp_path / "draft", empty_chain().block(0).header, ())


@pytest.mark.parametrize("returned", [CONTENTS[:-1], CONTENTS[:-1] + b"?", CONTENTS + b"?"])
def test_one_that_comes_back_changed_is_deleted(place, tmp_path, returned):
    place.download = lambda *_: iter([returned])
    with pytest.raises(Unavailable, match="returned different data"):
        store(place, tmp_path)
    assert place.list("timelines/1/full") == {}


def test_reading_back_resumes_after_a_broken_connection(place, tmp_path, monkeypatch):
    def download(path, start):
        yield CONTENTS[start : start + 10]
        if start + 10 < len(CONTENTS):
            raise Unavailable("the connection broke")

    monkeypatch.setattr(patience, "PAUSE_S_MAX", 0)
    place.download = download
    store(place, tmp_path)
    assert [full.size_bytes for full in Repository(place).full_backups(1)] == [len(CONTENTS)]


def test_a_plain_one_is_not_stored_if_the_place_has_become_encrypted_meanwhile(place, tmp_path):
    empty_chain().writer(place, Keys("key")).store_next(0)
    with pytest.raises(InvalidInput, match="are encrypted"):
        store(place, tmp_path)
    assert place.list("timelines/1/full") == {}
