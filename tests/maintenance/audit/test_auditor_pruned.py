"""Audits, repairs and exports of simulated chains, pruned at any block."""

import json

import pytest

from cluster.commands.export_genesis import export_text
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.errors import Corrupt, PrunedHistory
from quarkparsec.maintenance.audit.exporting import Export
from quarkparsec.primitives.progress import untracked
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root import store as root_rows
from quarkparsec.root.directory import Directory
from quarkparsec.root.retention import RootPruner
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks import rows as block_rows
from quarkparsec.shard.blocks.expiry import ShardPruner
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.stored import decode_account, read_code, read_place
from quarkparsec.state.tables import ACCOUNT, CHANGED, DIFF, STORAGE
from tests.chain.genesis_text import fields
from tests.maintenance.audit.chain_databases import alter, put, rows
from tests.maintenance.audit.restored_databases import SAMPLES, restore
from tests.root.idle_chain import prune

pytestmark = pytest.mark.slow

SHARES = [0.2, 0.5, 0.8, 0.95, 1]


def pruned(name, share):
    databases = SAMPLES[name]()
    first = max(2, int(databases.head * share))
    databases.master.write(root_rows.kept_batch(first), sync=False)
    prune(databases.master, RootPruner(databases.master))
    for store in databases.shards.values():
        store.write(block_rows.kept_batch(store, first), sync=False)
        prune(store, ShardPruner(store))
    return databases, first


@pytest.mark.parametrize("name", SAMPLES)
@pytest.mark.parametrize("share", SHARES)
def test_what_is_kept_passes_the_audit_and_nothing_else_is_left(name, share):
    databases, first = pruned(name, share)
    assert (
        databases.findings()
        == databases.findings(0, databases.head)
        == databases.findings(0, databases.head, replay=True)
        == []
    )
    for store in databases.shards.values():
        keys = [
            key[1:9]
            for table in (block_rows.ENTRY, block_rows.BLOOM, CHANGED)
            for key, _ in rows(store, table)
        ]
        keys += [key[-8:] for key, _ in rows(store, DIFF)] + [
            row[:8] for _, row in rows(store, block_rows.INDEX)
        ]
        assert all(int.from_bytes(key) >= first for key in keys)
        assert (
            sum(int.from_bytes(key[1:]) < first for key, _ in rows(store, block_rows.HEADER)) <= 2
        )
        with pytest.raises(PrunedHistory):
            BlockStore(store).block(first - 1)
    with pytest.raises(PrunedHistory, match=f"before {first} are pruned"):
        databases.audit(first - 1, first - 1)


@pytest.mark.parametrize("name", SAMPLES)
def test_the_directory_and_the_births_of_shards_are_still_known(name):
    def known(databases):
        chain, store = RootStore(databases.master), MemoryStore()
        directory = Directory(store, databases.genesis)
        for block in directory.missing(chain):
            store.write(directory.take(block), sync=False)
        return rows(store, b"d"), [chain.birth_of(each) for each in databases.shards]

    assert known(pruned(name, 1)[0]) == known(SAMPLES[name]())


def test_kept_blocks_are_run_again_and_their_faults_are_found():
    databases, first = pruned("as ever", 0.2)
    assert databases.audit(0, databases.head, replay=True).checked["blocks run again"] > 0
    put(databases.shard, rows(databases.shard, block_rows.ENTRY)[0][0], None)
    assert databases.findings(first, databases.head)


def test_a_shard_that_claims_to_have_pruned_more_is_found():
    databases, _ = pruned("as ever", 0.2)
    databases.shard.write(block_rows.kept_batch(databases.shard, databases.head), sync=False)
    assert "but the root chain keeps more" in databases.findings()[0].reason


@pytest.mark.parametrize("name", SAMPLES)
@pytest.mark.parametrize("share", SHARES)
def test_a_shard_is_repaired_from_its_oldest_state(name, share):
    databases, _ = pruned(name, share)
    for shard_id, store in list(databases.shards.items()):
        store.write(dict.fromkeys(dict(rows(store, b"t"))), sync=False)
        databases.shards[shard_id] = restore(databases, shard_id)
    assert databases.findings(0, databases.head, replay=True) == []


def test_a_damaged_state_is_not_believed():
    databases, _ = pruned("as ever", 1)
    changed = {key[1:-8] for key, _ in rows(databases.shard, DIFF)}
    key = next(key for key, _ in rows(databases.shard, ACCOUNT) if key not in changed)
    alter(databases.shard, key, lambda row: decode_account(row)._replace(nonce=99).encode())
    with pytest.raises(Corrupt, match="use a backup"):
        restore(databases, databases.busy)


@pytest.mark.parametrize("name", SAMPLES)
def test_an_export_has_every_account(name):
    databases = SAMPLES[name]()
    chain = RootStore(databases.master)
    names = {each.hex(): {"name": "known"} for each in databases.genesis.well_known}
    export = Export(databases.genesis, chain, databases.shards, None, for_geth=False)
    text = b"".join(
        export_text(export.fields(fields(well_known=names)), export.accounts(untracked))
    )
    genesis = parse_genesis(text)
    assert (genesis.supply, chain.head().fees_pending) == (chain.head().supply, 0)
    for shard_id, store in databases.shards.items():
        owns, expected = read_place(store).owns, {}
        for key, row in rows(store, ACCOUNT):
            nonce, balance, _, code_hash, shard_key, spread = account = decode_account(row)
            words = {
                slot[21:]: int.from_bytes(word) for slot, word in rows(store, STORAGE + key[1:])
            }
            if owns(shard_key):
                expected[key[1:]] = (
                    shard_key,
                    nonce,
                    balance,
                    read_code(store, code_hash) if account.has_code else b"",
                    words,
                    spread,
                )
        assert {
            name: each for name, each in genesis.accounts(shard_id).items() if owns(each.shard_key)
        } == expected
    for_geth = Export(databases.genesis, chain, databases.shards, None, for_geth=True)
    alloc = json.loads(b"".join(export_text(for_geth.fields({}), for_geth.accounts(untracked))))[
        "alloc"
    ]
    assert sum(int(each["balance"], 16) for each in alloc.values()) == genesis.supply
