"""The slots of the history contract are those of a ring into which every block has written its parent's hash."""

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt
from quarkparsec.state.history_contract import (
    HISTORY_ADDRESS,
    HISTORY_CODE,
    HISTORY_CODE_HASH,
    HistoryContract,
    block_in_slot,
    slot_of_block,
)
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.place import Place
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import ShardId, Slot
from tests.runners.dict_state import DictState

RING = 8191


def slot(index: int) -> Slot:
    return Slot(index.to_bytes(32, "big"))


def test_the_code_is_that_of_ethereum() -> None:
    expected = "6e49e66782037c0555897870e29fa5e552daf4719552131a0abce779daec0a5d"
    assert HISTORY_CODE_HASH.hex() == expected


@pytest.mark.parametrize(
    ("since", "number"),
    [(1, 1), (5, 5), (5, 300), (1, RING), (1, RING + 1), (9, RING + 3), (9000, 30_000)],
)
def test_a_slot_has_what_was_written_last(since: int, number: int) -> None:
    ring = {(block - 1) % RING: block - 1 for block in range(since, number + 1)}
    for index in (*range(RING + 2), 2**256 - 1):
        assert block_in_slot(since, number, slot(index)) == ring.get(index)


def test_a_missing_hash_is_never_read_as_zero() -> None:
    with pytest.raises(Corrupt, match="root block 7 is missing"):
        HistoryContract(1, 20, lambda _: None).word(slot(7))


def test_a_simulated_block_writes_over_what_was_assumed() -> None:
    history = HistoryContract(1, 20, lambda number: keccak(bytes([number])))
    journal = WorkingState(DictState(), Place(ShardId(0), 1), history).journal
    assert journal.storage(HISTORY_ADDRESS, slot(19))
    journal.assume_storage(HISTORY_ADDRESS, {slot(3): 33, slot(20): 44}, is_all=True)
    journal.assume_storage(HISTORY_ADDRESS, {slot_of_block(RING + 20): 55}, is_all=False)
    assert [journal.storage(HISTORY_ADDRESS, slot(index)) for index in (3, 19, 20)] == [33, 0, 55]


def test_a_shard_needs_no_other_one_for_anything_but_the_balance() -> None:
    history = HistoryContract(1, 20, lambda number: keccak(bytes([number])))
    journal = WorkingState(DictState(), Place(ShardId(0), 4), history).journal
    journal.touch(HISTORY_ADDRESS)
    assert journal.code(HISTORY_ADDRESS) == HISTORY_CODE
    assert journal.storage(HISTORY_ADDRESS, slot(7)) == int.from_bytes(keccak(b"\x07"), "big")
    assert not journal.is_dead(HISTORY_ADDRESS)
    assert not journal.is_free(HISTORY_ADDRESS)
    with pytest.raises(KeysNeeded):
        journal.entry(HISTORY_ADDRESS)


def test_a_write_can_be_undone_and_is_never_stored() -> None:
    history = HistoryContract(20, 20, lambda _: None)
    working = WorkingState(DictState(), Place(ShardId(0), 1), history)
    journal = working.journal
    journal.set_storage(HISTORY_ADDRESS, slot(7), 5)
    assert (journal.storage(HISTORY_ADDRESS, slot(7)), working.changes()) == (5, {})
    journal.rollback(0)
    assert journal.storage(HISTORY_ADDRESS, slot(7)) == 0
