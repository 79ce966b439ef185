"""Any block of the stored chains could have been the last: each is completed, from block 0 on."""

from dataclasses import replace

import pytest

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.genesis.format_2 import old_gas_limit
from quarkparsec.errors import Incompatible
from quarkparsec.maintenance.migration import blocks
from quarkparsec.maintenance.migration.databases import convert_root_chain
from quarkparsec.maintenance.migration.last_block import complete
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.runners.block_context import STUB
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.splitting import child_batch, parent_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import create_state
from quarkparsec.state.stored import read_head, read_place
from tests.releases.stored import FORMAT_2, rows_of, unpack


class OldChain:
    def __init__(self, data_dir):
        text = (data_dir / "genesis.json").read_bytes()
        self.genesis = parse_genesis(text)
        master = rows_of(data_dir / "master")
        self.chain = convert_root_chain(
            master, self.genesis, old_gas_limit(text), lambda _, steps: steps
        )
        self.stored = {int(path.name[-4:]): rows_of(path) for path in data_dir.glob("*/shard-*")}
        for store in self.stored.values():
            for table, current in (
                (b"h", blocks.current_header_row),
                (b"b", blocks.current_entry_row),
            ):
                found = list(store.scan(table, table + b"\xff"))
                store.write({key: current(row) for key, row in found}, sync=False)

    def block(self, shard_id, epoch):
        store = self.stored[shard_id]
        return BlockStore(store).block(epoch) or blocks.sealed_block(store.get(rows.SEALED))

    def first_state(self, shard_id):
        genesis, store = self.genesis, MemoryStore()
        place = Place(shard_id, genesis.shard_count)
        accounts = {
            recipient: entry
            if place.owns(entry.shard_key)
            else GenesisEntry(entry.shard_key, 0, 0, STUB, {})
            for recipient, entry in genesis.accounts(shard_id).items()
        }
        for recipient, entry in genesis.well_known.items():
            accounts[recipient] = entry._replace(shard_key=shard_id)
        create_state(store, genesis.hash, place, accounts)
        return store


@pytest.mark.slow
@pytest.mark.parametrize("name", FORMAT_2)
def test_every_block_of_the_old_release_is_completed_with_its_roots(name, tmp_path):
    old = OldChain(unpack(name, tmp_path))
    states = [old.first_state(shard_id) for shard_id in range(old.genesis.shard_count)]
    head = old.chain.head()
    for root in map(old.chain.require, range(1, head.number + 1)):
        for shard_id in root.participants:
            store, block = states[shard_id], old.block(shard_id, root.number)
            store.write(complete(old.genesis, store, block), sync=False)
            receipts = BlockStore(old.stored[shard_id]).receipts(root.number)
            assert BlockStore(store).receipts(root.number)[: len(receipts)] == receipts
        for store in states[: root.shard_count - len(states)]:
            states.append(store.snapshot())
            states[-1].write(child_batch(read_place(store), root.number), sync=False)
            store.write(parent_batch(read_place(store)), sync=False)
    roots = [summary.shard_header().state_root for summary in head.summaries]
    assert [read_head(store).root for store in states] == roots


def test_a_block_with_another_result_is_left_to_the_old_release(tmp_path):
    old = OldChain(unpack("505ee70", tmp_path))
    shard_id = old.chain.require(2).participants[0]
    block = replace(old.block(shard_id, 2), fees=1)
    with pytest.raises(Incompatible, match="middle of block 2, which only the old release"):
        complete(old.genesis, old.first_state(shard_id), block)
