"""Correct databases pass the audit, and any change of a wei, a hash or a row is found."""

from collections.abc import Callable
from dataclasses import replace
from random import Random
from typing import NamedTuple

import pytest
from msgspec import structs

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.legs import WriteSet
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.rules import RuleChange
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.maintenance.audit.findings import Check
from quarkparsec.root.store import RootStore, block_batch
from quarkparsec.shard.blocks import rows as block_rows
from quarkparsec.shard.blocks.rows import StoredHeader, TransactionPlace
from quarkparsec.state.stored import decode_account, read_head
from quarkparsec.state.tables import (
    ACCOUNT,
    ACCOUNT_NODE,
    DIFF,
    EPOCH_BYTES,
    HEAD_KEY,
    STORAGE,
    STORAGE_NODE,
    decode_epoch,
    encode_epoch,
    storage_key,
)
from quarkparsec.types import Epoch, Hash32, Recipient, ShardId, Slot, Wei, shard_of
from tests.maintenance.audit.chain_databases import (
    FORGOTTEN,
    ChainDatabases,
    alter,
    blocks_of,
    databases_of,
    early_shards,
    put,
    rows,
    sample_databases,
)
from tests.shard.blocks.entry_rows import entry_row
from tests.simulation.traffic import draw_traffic
from tests.simulation.world import Machines, World

pytestmark = pytest.mark.slow


def test_correct_databases_pass_at_the_head() -> None:
    auditor = sample_databases().audit()
    assert auditor.findings.noted == []
    assert auditor.money is not None
    assert auditor.money.surplus == 0
    assert auditor.money.genesis_supply > auditor.money.supply


def test_correct_databases_pass_at_every_epoch_with_a_replay() -> None:
    databases = sample_databases()
    auditor = databases.audit(0, databases.head, replay=True)
    assert auditor.findings.noted == []
    assert auditor.checked["root blocks"] == databases.head + 1
    assert auditor.checked["blocks run again"] == auditor.checked["shard blocks"] > databases.head


def test_recent_states_are_read_and_older_ones_are_replayed() -> None:
    databases = sample_databases()
    kept = databases.audit(databases.head - 3)
    assert (kept.checked["states"], kept.checked["blocks run again"]) == (8, 0)
    older = databases.audit(2, FORGOTTEN)
    assert (older.checked["states"], older.money and older.money.epoch) == (0, FORGOTTEN)
    assert older.checked["blocks run again"] > 0


@pytest.mark.parametrize("seed", range(8))
def test_databases_pass_after_crashes_and_lost_messages(seed: int) -> None:
    world = World(seed, Machines(), traffic=draw_traffic(Random(seed)))
    world.run()
    for after_power_cut in (False, True):
        databases = databases_of(world, after_power_cut=after_power_cut)
        assert databases.findings(0, databases.head, replay=True) == []


class Tampering(NamedTuple):
    """A change to the busy shard's database or to the root chain, and the check that finds it."""

    change: Callable[[ChainDatabases], None]
    check: Check
    words: str


def a_wei_more(databases: ChainDatabases) -> None:
    key, account = next(
        (key, decode_account(row))
        for key, row in rows(databases.shard, ACCOUNT)
        if shard_of(decode_account(row).shard_key, 2) == databases.busy
    )
    put(databases.shard, key, account._replace(balance=Wei(account.balance + 1)).encode())


def another_word(databases: ChainDatabases) -> None:
    put(databases.shard, rows(databases.shard, STORAGE)[0][0], b"\x07")


def a_slot_of_nobody(databases: ChainDatabases) -> None:
    put(databases.shard, storage_key(Recipient(b"\x05" * 20), Slot(bytes(32))), b"\x07")


def no_account(databases: ChainDatabases) -> None:
    key = next(
        key
        for key, row in rows(databases.shard, ACCOUNT)
        if decode_account(row).storage_root != EMPTY_TRIE_ROOT
    )
    put(databases.shard, key, None)


def garbage_as_account(databases: ChainDatabases) -> None:
    put(databases.shard, rows(databases.shard, ACCOUNT)[0][0], b"garbage")


def another_node(databases: ChainDatabases) -> None:
    alter(databases.shard, ACCOUNT_NODE, lambda node: node[:-1] + bytes((node[-1] ^ 1,)))


def one_node_too_many(databases: ChainDatabases) -> None:
    put(databases.shard, STORAGE_NODE + bytes(21), b"\xc0")


def _alter_root(
    databases: ChainDatabases, epoch: int, change: Callable[[RootBlock], RootBlock]
) -> None:
    chain = RootStore(databases.master)
    block, head = chain.block(Epoch(epoch)), chain.head()
    assert block is not None
    databases.master.write(
        {**block_batch(change(block)), b"rh": head.number.to_bytes(8, "big")}, sync=False
    )


def no_root_block(databases: ChainDatabases) -> None:
    put(databases.master, b"rb" + encode_epoch(3), None)


def a_broken_link(databases: ChainDatabases) -> None:
    def change(block: RootBlock) -> RootBlock:
        return replace(block, header=replace(block.header, parent_hash=Hash32(bytes(32))))

    _alter_root(databases, 3, change)


def another_root_base_fee(databases: ChainDatabases) -> None:
    def change(block: RootBlock) -> RootBlock:
        return replace(block, header=replace(block.header, base_fee=Wei(1)))

    _alter_root(databases, 3, change)


def more_burned(databases: ChainDatabases) -> None:
    def change(block: RootBlock) -> RootBlock:
        *others, last = block.summaries
        return replace(block, summaries=(*others, last._replace(burned=Wei(last.burned + 1))))

    _alter_root(databases, 3, change)


def an_unknown_participant(databases: ChainDatabases) -> None:
    everybody = (ShardId(0), ShardId(1))
    chain = RootStore(databases.master)
    blocks = [chain.block(Epoch(epoch)) for epoch in range(1, databases.head + 1)]
    epoch = next(
        block.number for block in reversed(blocks) if block and block.participants != everybody
    )
    _alter_root(databases, epoch, lambda block: replace(block, participants=everybody))


def more_supply(databases: ChainDatabases) -> None:
    _alter_root(databases, 3, lambda block: replace(block, supply=Wei(block.supply + 1)))


def no_index_of_root_hashes(databases: ChainDatabases) -> None:
    put(databases.master, rows(databases.master, b"rn")[5][0], None)


def other_genesis(databases: ChainDatabases) -> None:
    _alter_root(databases, 0, lambda block: replace(block, supply=Wei(block.supply + 1)))


def _alter_head(databases: ChainDatabases, **fields) -> None:
    _alter_root(
        databases,
        databases.head,
        lambda block: replace(block, header=replace(block.header, **fields)),
    )


def another_transactions_root(databases: ChainDatabases) -> None:
    _alter_head(databases, transactions_root=EMPTY_TRIE_ROOT)


def another_receipts_root(databases: ChainDatabases) -> None:
    _alter_head(databases, receipts_root=EMPTY_TRIE_ROOT)


def rules_that_nobody_recorded(databases: ChainDatabases) -> None:
    _alter_root(
        databases, 3, lambda block: replace(block, rules=block.rules._replace(fork="osaka"))
    )


def a_change_back_to_cancun(databases: ChainDatabases) -> None:
    _alter_root(databases, 3, lambda block: replace(block, upcoming=(RuleChange(99, "cancun"),)))


def a_change_for_the_past(databases: ChainDatabases) -> None:
    _alter_root(databases, 3, lambda block: replace(block, upcoming=(RuleChange(3, "osaka"),)))


def other_rules_in_a_shard(databases: ChainDatabases) -> None:
    _alter_header(
        databases, lambda stored: stored._replace(rules=stored.rules._replace(fork="osaka"))
    )


def a_transaction_beyond_the_rules(databases: ChainDatabases) -> None:
    rules = RootStore(databases.master).head().rules._replace(transaction_gas_limit=20_000)
    _alter_root(databases, databases.head, lambda block: replace(block, rules=rules))


def another_outline(databases: ChainDatabases) -> None:
    def change(block: RootBlock) -> RootBlock:
        summaries = [each._replace(outline=each.outline * 2) for each in block.summaries]
        return replace(block, summaries=tuple(summaries))

    _alter_root(databases, databases.head, change)


def no_shard_block(databases: ChainDatabases) -> None:
    put(databases.shard, block_rows.epoch_key(block_rows.HEADER, databases.head), None)


def no_transaction(databases: ChainDatabases) -> None:
    put(databases.shard, block_rows.entry_key(TransactionPlace(databases.head, 0)), None)


def _alter_transaction(
    databases: ChainDatabases,
    change: Callable[[block_rows.StoredTransaction], block_rows.StoredTransaction],
) -> None:
    key = block_rows.entry_key(TransactionPlace(databases.head, 0))
    alter(
        databases.shard,
        key,
        lambda row: entry_row(change(block_rows.decode_entry_row(row))),
    )


def abandoned_gas(databases: ChainDatabases) -> None:
    _alter_transaction(
        databases,
        lambda stored: structs.replace(
            stored, entry=structs.replace(stored.entry, abandoned_gas=1)
        ),
    )


def _alter_receipt(databases: ChainDatabases, change: Callable[[Receipt], Receipt]) -> None:
    _alter_transaction(
        databases,
        lambda stored: structs.replace(
            stored, encoded_receipt=change(stored.receipt()).encode_stored()
        ),
    )


def another_sender(databases: ChainDatabases) -> None:
    sender = Recipient(b"\x05" * 20)
    _alter_transaction(
        databases,
        lambda stored: structs.replace(stored, entry=structs.replace(stored.entry, sender=sender)),
    )


def another_status(databases: ChainDatabases) -> None:
    _alter_receipt(databases, lambda receipt: structs.replace(receipt, status=1 - receipt.status))


def another_price(databases: ChainDatabases) -> None:
    _alter_receipt(databases, lambda receipt: structs.replace(receipt, effective_gas_price=Wei(1)))


def no_index_of_transactions(databases: ChainDatabases) -> None:
    (key,) = (
        key
        for key, row in rows(databases.shard, block_rows.INDEX)
        if row == block_rows.place_row(*TransactionPlace(databases.head, 0))
    )
    put(databases.shard, key, None)


def other_fees(databases: ChainDatabases) -> None:
    _alter_header(databases, lambda stored: stored._replace(fees=Wei(stored.fees + 1)))


def another_count(databases: ChainDatabases) -> None:
    _alter_header(
        databases, lambda stored: stored._replace(transaction_count=stored.transaction_count + 1)
    )


def _alter_header(
    databases: ChainDatabases, change: Callable[[StoredHeader], StoredHeader]
) -> None:
    def changed(row: bytes) -> bytes:
        return block_rows.header_row(change(block_rows.decode_header_row(row)))

    alter(databases.shard, block_rows.epoch_key(block_rows.HEADER, databases.head), changed)


def an_epoch_ahead(databases: ChainDatabases) -> None:
    alter(
        databases.shard, HEAD_KEY, lambda head: (databases.head + 1).to_bytes(8, "big") + head[8:]
    )


def an_epoch_behind(databases: ChainDatabases) -> None:
    alter(
        databases.shard, HEAD_KEY, lambda head: (databases.head - 1).to_bytes(8, "big") + head[8:]
    )
    put(databases.shard, block_rows.SEALED, None)


def another_inclusion(databases: ChainDatabases) -> None:
    key, row = rows(databases.shard, block_rows.INCLUSION)[-1]
    put(databases.shard, key, row[:-1] + bytes((row[-1] ^ 1,)))


TAMPERINGS = [
    Tampering(a_wei_more, "supply", "by +1 wei"),
    Tampering(a_wei_more, "state", "the accounts give state root"),
    Tampering(a_wei_more, "state", "trie node"),
    Tampering(another_word, "state", "storage root"),
    Tampering(a_slot_of_nobody, "state", "has storage but no account"),
    Tampering(no_account, "state", "has storage but no account"),
    Tampering(garbage_as_account, "state", "malformed"),
    Tampering(another_node, "state", "is missing or different"),
    Tampering(one_node_too_many, "state", "1 stored trie nodes belong to no trie"),
    Tampering(another_transactions_root, "root chain", "transactions_root doesn't match"),
    Tampering(another_receipts_root, "root chain", "receipts_root doesn't match"),
    Tampering(another_inclusion, "block", "has a wrong stored place"),
    Tampering(rules_that_nobody_recorded, "root chain", "rules aren't those"),
    Tampering(a_change_back_to_cancun, "root chain", "rules that no chain can have"),
    Tampering(a_change_for_the_past, "root chain", "recorded too late"),
    Tampering(other_rules_in_a_shard, "block", "rules differ from its root block's"),
    Tampering(a_transaction_beyond_the_rules, "block", "gas limit too high"),
    Tampering(abandoned_gas, "block", "was given up or has abandoned gas"),
    Tampering(another_outline, "block", "the order metadata in the root block"),
    Tampering(no_root_block, "root chain", "is missing"),
    Tampering(a_broken_link, "root chain", "parent_hash is"),
    Tampering(another_root_base_fee, "root chain", "base_fee is 1"),
    Tampering(more_burned, "root chain", "the supply is"),
    Tampering(more_burned, "root chain", "state_root is"),
    Tampering(an_unknown_participant, "root chain", "its block has the wrong number"),
    Tampering(more_supply, "root chain", "the supply is"),
    Tampering(no_index_of_root_hashes, "root chain", "the index"),
    Tampering(other_genesis, "root chain", "doesn't match the genesis file"),
    Tampering(no_shard_block, "block", "the shard has no block"),
    Tampering(no_transaction, "block", "the transaction count of block"),
    Tampering(another_sender, "block", "signed by another sender"),
    Tampering(another_status, "block", "receipts root"),
    Tampering(another_price, "block", "in tips"),
    Tampering(no_index_of_transactions, "block", "the hash index doesn't point"),
    Tampering(other_fees, "block", "the coinbase was credited"),
    Tampering(another_count, "block", "the transaction count of block"),
    Tampering(an_epoch_ahead, "state", "1 epochs ahead of the root chain"),
    Tampering(an_epoch_behind, "state", "the shard's database lacks it"),
]


@pytest.mark.parametrize(
    "tampering", TAMPERINGS, ids=lambda each: f"{each.change.__name__}: {each.words}"
)
def test_tampering_is_found(tampering: Tampering) -> None:
    databases = sample_databases()
    tampering.change(databases)
    found = databases.findings()
    assert [
        each for each in found if each.check == tampering.check and tampering.words in each.reason
    ], found


def test_a_finding_names_the_shard_or_only_the_block() -> None:
    databases = sample_databases()
    other_fees(databases)
    places = [(epoch, shard_id, check) for epoch, shard_id, check, _, _ in databases.findings()]
    assert places == [(databases.head, databases.busy, "block"), (databases.head, None, "legs")]


def test_a_change_that_no_root_covers_is_only_found_by_a_replay() -> None:
    databases = sample_databases()
    contract = Recipient(b"\x05" * 20)
    _alter_receipt(databases, lambda receipt: structs.replace(receipt, contract=contract))
    assert databases.findings() == []
    assert {each.check for each in databases.findings(0, databases.head, replay=True)} == {
        "replay"
    }


def test_a_replay_compares_write_sets_with_what_the_calls_returned() -> None:
    databases = sample_databases()
    lender, block = next(
        (shard_id, block)
        for shard_id, store in databases.shards.items()
        for block in blocks_of(store)
        if block.legs.tickets and isinstance(block.legs.tickets[-1], WriteSet)
    )
    key, last = block_rows.epoch_key(block_rows.HEADER, block.number), block.legs.tickets[-1]

    def forget(row: bytes) -> bytes:
        legs = block.legs._replace(tickets=block.legs.tickets[:-1])
        return block_rows.header_row(block_rows.decode_header_row(row)._replace(legs=legs))

    alter(databases.shards[lender], key, forget)
    words = f"the call under ticket {last.ticket} returned changes that differ from the lenders' write sets"
    found = databases.findings(0, databases.head, replay=True)
    assert (block.number, 1 - lender, "replay", words) in {finding[:4] for finding in found}


def test_a_changed_body_only_ends_the_replay_of_its_own_shard() -> None:
    databases = sample_databases()
    key, _ = rows(databases.shards[ShardId(1)], block_rows.ENTRY)[0]
    put(databases.shards[ShardId(1)], key, None)
    epoch = block_rows.epoch_of(key, block_rows.ENTRY)
    found = [
        each
        for each in databases.findings(0, databases.head, replay=True)
        if each.check == "replay"
    ]
    assert [(each.epoch, each.shard_id) for each in found] == [(epoch, 1)]


def test_changed_history_is_found_when_its_epoch_is_audited() -> None:
    databases = sample_databases()
    *_, (key, row) = (
        (key, row)
        for key, row in rows(databases.shard, DIFF + ACCOUNT)
        if row and shard_of(decode_account(row).shard_key, 2) == databases.busy
    )
    past = decode_epoch(key[-EPOCH_BYTES:]) - 1
    account = decode_account(row)
    put(databases.shard, key, account._replace(balance=Wei(account.balance + 1)).encode())
    assert databases.findings() == []
    assert {each.check for each in databases.findings(past, past)} == {"state", "supply"}


def test_a_sealed_block_counts_as_applied_if_it_is_in_the_root_chain() -> None:
    databases = sample_databases(after_power_cut=True)
    behind = [
        shard_id
        for shard_id, store in databases.shards.items()
        if read_head(store).epoch
        < RootStore(databases.master).head().summaries[shard_id].shard_header().number
    ]
    assert behind
    assert databases.findings() == []


def test_a_shard_may_only_be_ahead_of_the_root_chain_while_the_cluster_runs() -> None:
    databases = sample_databases()
    ahead = len(RootStore(databases.master).head().participants)
    _forget_last_root_block(databases)
    assert [each.reason for each in databases.findings()] == [
        "the shard is 1 epochs ahead of the root chain"
    ] * ahead
    assert databases.audit(at_rest=False).findings.noted == []


def _forget_last_root_block(databases: ChainDatabases) -> None:
    put(databases.master, b"rh", encode_epoch(databases.head - 1))


# --- several replicas


@pytest.mark.parametrize("table", [ACCOUNT, ACCOUNT_NODE, block_rows.ENTRY, block_rows.INCLUSION])
def test_damage_in_a_secondary_is_found_and_names_its_slave(table: bytes) -> None:
    databases = sample_databases()
    secondary = databases.shard.snapshot()
    databases.secondaries[databases.busy] = {
        "secondary": secondary,
        "other": databases.shard.snapshot(),
    }
    assert databases.findings() == []
    *_, (key, value) = rows(secondary, table)
    put(secondary, key, value[:-1] + bytes([value[-1] ^ 1]))
    found = databases.findings()
    assert {(finding.shard_id, finding.slave) for finding in found} == {
        (databases.busy, "secondary")
    }


def test_a_secondary_that_lags_is_checked_up_to_its_last_block() -> None:
    databases, old = sample_databases(), early_shards()
    databases.secondaries[databases.busy] = {"late": old[databases.busy]}
    auditor = databases.audit()
    ((place, epoch),) = auditor.lagging.items()
    assert place == (databases.busy, "late")
    assert 0 < epoch < databases.head
    assert auditor.findings.noted == []

    key, value = rows(old[databases.busy], ACCOUNT)[-1]
    put(old[databases.busy], key, value[:-1] + bytes([value[-1] ^ 1]))
    assert {finding.slave for finding in databases.findings()} == {"late"}
