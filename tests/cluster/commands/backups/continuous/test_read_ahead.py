"""A restore fetches a limited number of files ahead, and each only once."""

import threading

import pytest

from cluster.backups.patience import PatientPlace
from cluster.commands.backups.continuous import read_ahead
from cluster.commands.backups.continuous.read_ahead import ReadAhead
from quarkparsec.errors import Unavailable
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.restore_plan import RestorePlan, RestoreTarget
from tests.maintenance.backups.worlds import backed_up, empty_chain
from tests.patience import PATIENCE_S


@pytest.fixture
def files(monkeypatch):
    monkeypatch.setattr(read_ahead, "FILES_AHEAD", 3)
    return backed_up(empty_chain(), *[1] * 8)[0]


def fetching(files, block=None):
    plan = RestorePlan(Repository(files), RestoreTarget(block))
    wanted = [*plan.files_after(0)][:block]
    files.reads.clear()
    return ReadAhead(plan, PatientPlace(files, print)), wanted


def test_the_next_files_are_fetched_at_the_same_time(files):
    (ahead, wanted), together = fetching(files), threading.Barrier(4)
    files.before = lambda: together.wait(PATIENCE_S)
    ahead.fetch(wanted[0], 10**6)
    assert [*ahead._ahead] == wanted[1:4]


@pytest.mark.parametrize("block", [None, 5])
def test_each_file_up_to_the_target_is_fetched_once(files, block):
    ahead, wanted = fetching(files, block)
    for file in wanted:
        assert ahead.fetch(file, 10**6) == files.contents[file.path]
    assert (sorted(files.reads), ahead._ahead) == ([file.path for file in wanted], {})


def test_a_file_that_fails_ahead_is_fetched_again_in_its_turn(files):
    def fail_ahead():
        if threading.current_thread().name == "read-ahead":
            raise Unavailable("away")

    (ahead, wanted), files.before = fetching(files), fail_ahead
    assert [ahead.fetch(file, 10**6) for file in wanted] == [
        files.contents[file.path] for file in wanted
    ]
