"""The databases of split shards pass the audit, swept or not, and an incorrect split is found."""

from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

import pytest

from quarkparsec.chain.block import SWEEP_BEGINS, RootBlock
from quarkparsec.maintenance.audit.findings import Check
from quarkparsec.root.blocks import divide
from quarkparsec.root.store import RootStore, block_batch
from quarkparsec.shard.blocks import rows as block_rows
from quarkparsec.state.stored import decode_account, read_place
from quarkparsec.state.tables import ACCOUNT, PLACE_KEY, SWEEP_KEY, encode_epoch
from quarkparsec.types import Epoch, ShardId, Wei
from tests.maintenance.audit.chain_databases import ChainDatabases, alter, databases_of, put, rows
from tests.maintenance.audit.split_databases import (
    _run,
    databases_after_the_split,
    databases_before_the_split,
)
from tests.simulation.split_work import SHARD_COUNT

pytestmark = pytest.mark.slow

HALF = ShardId(SHARD_COUNT)
"""The first shard that was split off."""


def split_of(databases: ChainDatabases) -> RootBlock:
    """The root block that split the shards."""
    chain = RootStore(databases.master)
    blocks = (chain.block(Epoch(epoch)) for epoch in range(databases.head + 1))
    return next(block for block in blocks if block and block.shard_count > SHARD_COUNT)


def test_correct_databases_pass_at_every_epoch_of_a_split_and_its_sweep() -> None:
    for after_power_cut in (False, True):
        databases = databases_of(_run(), after_power_cut=after_power_cut)
        auditor = databases.audit(0, databases.head, replay=True)
        assert auditor.findings.noted == []
        assert auditor.money is not None
        assert auditor.money.surplus == 0
        assert (
            auditor.checked["blocks run again"] == auditor.checked["shard blocks"] > databases.head
        )
        assert auditor.checked["states"] == 2 * SHARD_COUNT


def test_states_from_before_the_end_of_the_sweep_are_replayed() -> None:
    databases = databases_after_the_split()
    assert databases.audit(databases.head).checked["blocks run again"] == 0
    split = split_of(databases).number
    auditor = databases.audit(split - 1, split + 1)
    assert auditor.findings.noted == []
    assert auditor.checked["blocks run again"] > 0


def test_shards_that_have_not_divided_yet_are_divided_for_the_audit() -> None:
    databases = databases_before_the_split()
    for shard_id in map(ShardId, range(SHARD_COUNT)):
        whole = databases.shards[shard_id]
        assert read_place(whole).shard_count == SHARD_COUNT
        databases.shards[ShardId(shard_id + SHARD_COUNT)] = whole.snapshot()
    auditor = databases.audit()
    assert auditor.findings.noted == []
    assert (auditor.checked["states"], auditor.checked["blocks run again"]) == (4, 0)
    assert databases.findings(0, databases.head, replay=True) == []


class Tampering(NamedTuple):
    """A change to the databases, and the check that finds it."""

    change: Callable[[ChainDatabases], None]
    check: Check
    words: str


def _alter_split(databases: ChainDatabases, change: Callable[[RootBlock], RootBlock]) -> None:
    block, head = split_of(databases), databases.head
    databases.master.write({**block_batch(change(block)), b"rh": encode_epoch(head)}, sync=False)


def a_half_that_begins_otherwise(databases: ChainDatabases) -> None:
    def change(block: RootBlock) -> RootBlock:
        *others, last = block.summaries
        return replace(block, summaries=(*others, last._replace(transaction_count=1)))

    _alter_split(databases, change)


def a_half_that_begins_swept(databases: ChainDatabases) -> None:
    def change(block: RootBlock) -> RootBlock:
        first, *others = block.summaries
        return replace(block, summaries=(first._replace(sweep=b""), *others))

    _alter_split(databases, change)


def four_times_as_many(databases: ChainDatabases) -> None:
    def change(block: RootBlock) -> RootBlock:
        summaries = divide(block.summaries)
        return replace(block, summaries=summaries, shard_count=len(summaries))

    _alter_split(databases, change)


def a_new_half_as_participant(databases: ChainDatabases) -> None:
    _alter_split(databases, lambda block: replace(block, participants=(*block.participants, HALF)))


def a_split_before_all_is_swept(databases: ChainDatabases) -> None:
    parent = RootStore(databases.master).block(Epoch(split_of(databases).number - 1))
    assert parent is not None
    first, *others = parent.summaries
    summaries = (first._replace(sweep=SWEEP_BEGINS), *others)
    batch = block_batch(replace(parent, summaries=summaries))
    databases.master.write({**batch, b"rh": encode_epoch(databases.head)}, sync=False)


def an_own_entry_swept(databases: ChainDatabases) -> None:
    place = read_place(databases.shards[HALF])
    key, account = next(
        (key, decode_account(row))
        for key, row in rows(databases.shards[HALF], ACCOUNT)
        if place.owns(decode_account(row).shard_key) and decode_account(row).balance
    )
    put(databases.shards[HALF], key, account._replace(balance=Wei(0)).encode())


def an_entry_left_out(databases: ChainDatabases) -> None:
    place = read_place(databases.shards[HALF])
    key, row = next(
        (key, row)
        for key, row in rows(databases.shards[ShardId(0)], ACCOUNT)
        if not place.owns(decode_account(row).shard_key) and decode_account(row).balance
    )
    put(databases.shards[HALF], key, row)


def a_sweep_that_goes_on(databases: ChainDatabases) -> None:
    put(databases.shards[HALF], SWEEP_KEY, SWEEP_BEGINS)


def another_number_of_shards(databases: ChainDatabases) -> None:
    alter(
        databases.shards[HALF],
        PLACE_KEY,
        lambda _: read_place(databases.shard).halves()[0].encode(),
    )


def another_birth(databases: ChainDatabases) -> None:
    put(databases.shards[HALF], block_rows.BORN, encode_epoch(databases.head))


def an_earlier_birth(databases: ChainDatabases) -> None:
    put(databases.shards[HALF], block_rows.BORN, encode_epoch(split_of(databases).number - 1))


TAMPERINGS = [
    Tampering(a_half_that_begins_otherwise, "root chain", "shard 3 doesn't start as the split"),
    Tampering(a_half_that_begins_swept, "root chain", "shard 0 doesn't start as the split"),
    Tampering(four_times_as_many, "root chain", "a block with 8 shards"),
    Tampering(a_new_half_as_participant, "root chain", "these participants"),
    Tampering(a_split_before_all_is_swept, "root chain", "split too early"),
    Tampering(an_own_entry_swept, "supply", "differ from the supply by -"),
    Tampering(an_own_entry_swept, "state", "the accounts give state root"),
    Tampering(an_entry_left_out, "state", "wasn't swept"),
    Tampering(a_sweep_that_goes_on, "state", "sweep cursor doesn't match"),
    Tampering(another_number_of_shards, "state", "this is the database of shard"),
    Tampering(another_birth, "state", "the shard's blocks begin after"),
    Tampering(an_earlier_birth, "state", "the shard's blocks begin after"),
]


@pytest.mark.parametrize(
    "tampering", TAMPERINGS, ids=lambda each: f"{each.change.__name__}: {each.words}"
)
def test_tampering_is_found(tampering: Tampering) -> None:
    databases = databases_after_the_split()
    tampering.change(databases)
    found = databases.findings(0, databases.head)
    assert [
        each for each in found if each.check == tampering.check and tampering.words in each.reason
    ], found


def test_a_sweep_in_the_wrong_pieces_is_found_by_a_replay() -> None:
    databases = databases_after_the_split()
    databases.piece *= 100
    found = databases.findings(0, databases.head, replay=True)
    assert found
    assert {each.check for each in found} == {"replay"}
