"""A shard's last transactions come from memory, exactly as they come from its database."""

import pytest
from msgspec.structs import replace

from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.blocks import recent
from quarkparsec.shard.blocks.recent import GAS_MAX, RecentTransactions
from quarkparsec.shard.queries.blocks import MinedTransaction, entry_of
from quarkparsec.shard.transaction_status import find_transaction
from tests.shard.blocks.three_blocks import driven_over_three_blocks


@pytest.fixture(scope="module")
def driven():
    return driven_over_three_blocks()


def keeping(block, receipts):
    kept = RecentTransactions(0)
    kept.add(block, receipts)
    return kept, keccak(block.entries[0].raw)


def test_a_kept_transaction_equals_the_stored_one(driven):
    kept, machine, compared = RecentTransactions(0), driven.machine, []
    for committed in driven.announced:
        kept.add(committed.block, committed.receipts)
    for entry in (entry for committed in driven.announced for entry in committed.block.entries):
        stored = find_transaction(0, machine.pool, machine.blocks, keccak(entry.raw))
        found = kept.find(keccak(entry.raw))
        assert MinedTransaction.of(found) == MinedTransaction.of(stored)
        assert entry_of(found) == entry_of(stored) == entry
        compared.append(found.first_log_index)
    assert compared == [0, 0, 0, 1]
    assert kept.find(bytes(32)) is None


def test_a_transaction_is_forgotten_after_two_seconds(driven):
    block, receipts, *_ = driven.announced[0]
    kept, wanted = keeping(block, receipts)
    kept.expire(1)
    assert kept.find(wanted)
    kept.expire(2)
    kept.expire(3)
    assert kept.find(wanted) is None


@pytest.mark.parametrize(
    ("field", "limit"), [("gas_used", GAS_MAX), ("effective_gas_price", 2**64 - 1)]
)
@pytest.mark.parametrize("excess", [0, 1])
def test_a_receipt_past_a_limit_is_left_to_the_database(driven, field, limit, excess):
    block, receipts, *_ = driven.announced[0]
    kept, wanted = keeping(block, [replace(one, **{field: limit + excess}) for one in receipts])
    assert (kept.find(wanted) is None) == bool(excess)


@pytest.mark.parametrize("excess", [0, 1])
def test_a_block_past_the_gas_limit_is_not_kept(driven, monkeypatch, excess):
    block, receipts, *_ = driven.announced[0]
    monkeypatch.setattr(recent, "BLOCK_GAS_MAX", block.header.gas_used - excess)
    kept, wanted = keeping(block, receipts)
    assert (kept.find(wanted) is None) == bool(excess)
