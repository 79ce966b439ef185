"""Whatever happens to a place, and whatever its operator does, what was reported as stored can be restored."""

import pytest

from quarkparsec.maintenance.backups import housekeeping, ownership
from quarkparsec.maintenance.backups.block_writer import BlockWriter
from quarkparsec.maintenance.backups.housekeeping import Housekeeper
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.verification import Verification
from tests.plants import Symptom, expect
from tests.settings import amount
from tests.simulation.backup_sequences import run_sequence

REPORT = Housekeeper.report


def report_one_more(housekeeper):
    status, needed_from = REPORT(housekeeper)
    return status, needed_from + 1


def only_expire(housekeeper, opened):
    housekeeping.expire(housekeeper._repository, opened.number, housekeeper._keep)


def do_nothing(*_):
    pass


PLANTED = {
    "any cluster may begin a timeline": (
        ownership,
        "current_ends",
        lambda *_: {},
        "has taken the place over",
    ),
    "plain files go anywhere": (
        Repository,
        "check_is_unencrypted",
        do_nothing,
        "a plain file is written",
    ),
    "lost files stay lost": (
        BlockWriter,
        "store_again",
        do_nothing,
        "a stored block can't be restored",
    ),
    "failed copies stay": (
        Housekeeper,
        "_delete",
        only_expire,
        "a failed copy is left",
    ),
    "nothing expires": (housekeeping, "expire", do_nothing, "old backups don't expire"),
    "pruning takes one more block": (
        Housekeeper,
        "report",
        report_one_more,
        "pruning has taken a block",
    ),
    "only the end is verified": (
        Verification,
        "_verify_earlier",
        do_nothing,
        "a verified block can't be restored",
    ),
}


@pytest.mark.parametrize("seed", range(amount("BACKUP_SEEDS", 60, gate=8)))
def test_what_was_reported_as_stored_can_be_restored(seed):
    run_sequence(seed)


@pytest.mark.slow
@pytest.mark.parametrize("bug", PLANTED)
def test_the_model_finds_a_planted_bug(bug, monkeypatch):
    *planted, complaint = PLANTED[bug]
    monkeypatch.setattr(*planted)
    expect(Symptom(complaint), run_sequence, range(200))
