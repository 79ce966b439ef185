"""What a recording journal records."""

from collections.abc import Iterable

from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.state.shard_state import ShardState
from quarkparsec.types import ShardId, ShardKey, Slot
from tests.serializability.recording import Access, RecordingJournal, RecordingState
from tests.simulation.scenery import contents_of, genesis_of
from tests.simulation.wallet import wallets

ALICE, BOB, CAROL = (each.recipient for each in wallets(1, 3)[ShardId(0)])


def journal() -> RecordingJournal:
    _, (contents,) = contents_of(1)
    state: ShardState = open_shard(contents.snapshot(), genesis_of(1, 0, 0), ShardId(0))
    return RecordingState(state).journal


def access(reads: Iterable[bytes], writes: Iterable[bytes]) -> Access:
    return Access(frozenset(reads), frozenset(writes))


def test_lookups_count_as_reads_and_changes_as_writes() -> None:
    made = journal()
    made.begin_transaction(ShardKey(0))
    made.entry(ALICE)
    made.add_balance(BOB, 1)
    assert made.take_access() == access({ALICE, BOB}, {BOB})


def test_each_call_returns_only_new_accesses() -> None:
    made = journal()
    made.entry(ALICE)
    made.take_access()
    made.entry(BOB)
    assert made.take_access() == access({BOB}, set())


def test_a_change_that_is_rolled_back_counts_as_a_write() -> None:
    made = journal()
    made.begin_transaction(ShardKey(0))
    made.add_balance(CAROL, 1)
    made.rollback(0)
    assert made.take_access() == access({CAROL}, {CAROL})


def test_a_payment_writes_both_accounts() -> None:
    made = journal()
    made.pay(ALICE, 7, BOB, 5)
    assert made.take_access() == access({ALICE, BOB}, {ALICE, BOB})


def test_each_slot_is_recorded_by_itself() -> None:
    made = journal()
    made.begin_transaction(ShardKey(0))
    one, other = Slot(bytes(32)), Slot(b"\1" * 32)
    made.storage(ALICE, one)
    made.set_storage(ALICE, other, 7)
    found = made.take_access()
    assert {ALICE + one, ALICE + other} <= found.reads
    assert ALICE + other in found.writes
    assert ALICE + one not in found.writes
