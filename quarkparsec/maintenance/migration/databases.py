"""Converts copies of the databases of data format 2 in place. No block and no state root changes."""

from collections.abc import Callable
from typing import Final

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Entries, Genesis, edited_since
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt, malformed_as
from quarkparsec.maintenance.migration import blocks
from quarkparsec.maintenance.migration.last_block import complete
from quarkparsec.primitives.progress import Track
from quarkparsec.primitives.store import Store, prefix_stop, write_in_pieces
from quarkparsec.root.directory import Directory
from quarkparsec.root.store import HEAD_ROW, TOPOLOGY_ROW, RootStore, topology_batch
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology
from quarkparsec.runners.block_context import STUB, STUB_HASH
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.splitting import child_batch, parent_batch
from quarkparsec.state.place import Place
from quarkparsec.state.stored import read_head
from quarkparsec.state.tables import GENESIS_KEY, PLACE_KEY, code_key
from quarkparsec.types import Hash32, ShardId, ShardKey
from quarkparsec.versions import FIRST_MARK, FORMAT_ROW, MIGRATED_MARK

_ROOT_BLOCK: Final = b"rb"
_DIRECTORY: Final = b"d"
_STARTS: Final = b"p:starts"
_GARBAGE_CODES: Final = (b"gc", b"gm")
"""The prefixes of format 2's lists of codes to delete. A shard of the current format keeps all codes."""


def old_genesis_hash(genesis: Genesis, gas_limit: int) -> Hash32:
    """Compute `Genesis.hash` as format 2 did. `gas_limit` is the original, which may have been lowered since."""
    scalars = genesis.chain_id, genesis.shard_count, genesis.timestamp, gas_limit, genesis.base_fee
    choices = genesis.fork, genesis.contract_key, genesis.shuffle
    keyless = {
        recipient: entry._replace(shard_key=ShardKey(0))
        for recipient, entry in genesis.well_known.items()
    }
    fields = [*map(rlp.scalar_bytes, scalars), *map(str.encode, choices), genesis.coinbase]
    accounts = _items(genesis.alloc.entries), _items(keyless)
    return keccak(rlp.encode([*fields, genesis.extra_data, *accounts]))


def _items(entries: Entries) -> list[rlp.Item]:
    return [
        [
            recipient,
            *map(rlp.scalar_bytes, (entry.shard_key, entry.nonce, entry.balance)),
            entry.code,
            [[slot, rlp.scalar_bytes(word)] for slot, word in sorted(entry.storage.items())],
        ]
        for recipient, entry in sorted(entries.items())
    ]


def convert_root_chain(store: Store, genesis: Genesis, gas_limit: int, track: Track) -> RootStore:
    """Convert the master's database. Raises Corrupt, and InvalidInput if it isn't the chain of `genesis`."""
    head, topology = store.get(HEAD_ROW), store.get(TOPOLOGY_ROW)
    if head is None or topology is None:
        raise Corrupt("the root chain has no head")
    _delete_prefix(store, _DIRECTORY)
    directory = Directory(store, genesis)
    for number in track("converting root blocks", range(int.from_bytes(head) + 1)):
        key = rows.epoch_key(_ROOT_BLOCK, number)
        block = blocks.current_root_block(store.get(key) or b"")
        if number == 0 and block.header.prevrandao != old_genesis_hash(genesis, gas_limit):
            raise edited_since(block, genesis)
        store.write({key: block.encode(), **directory.take(block)}, sync=False)
    store.write(
        {**topology_batch(_decode_old_topology(topology)), FORMAT_ROW: FIRST_MARK}, sync=False
    )
    return RootStore(store)


def is_old_topology(encoded: bytes) -> bool:
    """Return whether `encoded`, a slave's topology file, has format 2."""
    try:
        _decode_old_topology(encoded)
    except Corrupt:
        return False
    return True


def _decode_old_topology(encoded: bytes) -> Topology:
    kind = tuple[int, tuple[SlavePlace, ...], tuple[str, ...]]
    with malformed_as(Corrupt, "the topology is malformed"):
        version, slaves, holders = msgspec.msgpack.decode(encoded, type=kind)
    return Topology(version, slaves, tuple([ShardGroup(1, name, (name,)) for name in holders]))


def convert_shard(store: Store, genesis: Genesis, chain: RootStore, shard_id: ShardId) -> None:
    """Convert a shard's database, and bring it to the head of `chain`. Raises Corrupt, Incompatible.

    If the last split is unfinished, the database may still be a copy of the whole shard.
    """
    marks = store.get(FORMAT_ROW), store.get(GENESIS_KEY)
    if marks != (MIGRATED_MARK, chain.require(0).header.prevrandao):
        raise Corrupt("it isn't a database of this chain in data format 2")
    with blocks.reading("the record of the shard"):
        place = Place.decode(rlp.encode_sequence(rlp.split_list(store.get(PLACE_KEY) or b"")[:2]))
    _convert_table(store, rows.HEADER, blocks.current_header_row)
    _convert_table(store, rows.ENTRY, blocks.current_entry_row)
    for prefix in _GARBAGE_CODES:
        _delete_prefix(store, prefix)
    sealed = store.get(rows.SEALED)
    batch = {
        FORMAT_ROW: FIRST_MARK,
        PLACE_KEY: place.encode(),
        code_key(STUB_HASH): STUB,  # the sweep left stubs without storing their code
        rows.INCARNATION: store.get(_STARTS),
        _STARTS: None,
        rows.SEALED: None,
    }
    store.write(batch, sync=False)
    _complete_last_block(store, genesis, chain.head(), place, sealed)
    _apply_split(store, chain, place, shard_id)


def _complete_last_block(
    store: Store, genesis: Genesis, head: RootBlock, place: Place, sealed: bytes | None
) -> None:
    """Apply the `sealed` block if `head` commits it. Raises Corrupt unless the shard then matches `head`."""
    if place.shard_id >= head.shard_count:
        raise Corrupt(f"it is the database of shard {place.shard_id}")
    last = head.summaries[place.shard_id].shard_header()
    if read_head(store).epoch < last.number and sealed is not None:
        block = blocks.sealed_block(sealed)
        if block.hash == last.hash:
            store.write(complete(genesis, store, block), sync=False)
    if read_head(store) != (last.number, last.state_root):
        raise Corrupt(f"its last block isn't block {last.number}, as the root chain requires")


def _apply_split(store: Store, chain: RootStore, place: Place, shard_id: ShardId) -> None:
    """Turn the database at `place` into the half `shard_id`, if the last split is unfinished. Raises Corrupt."""
    wanted = Place(shard_id, chain.head().shard_count)
    if wanted == place.halves()[0]:
        store.write(parent_batch(place), sync=False)
    elif wanted == place.halves()[1]:
        store.write(child_batch(place, chain.birth_of(shard_id)), sync=False)
    elif wanted != place:
        raise Corrupt(f"it is the database of shard {place.shard_id} of {place.shard_count}")


def _convert_table(store: Store, table: bytes, current: Callable[[bytes], bytes]) -> None:
    found = store.snapshot().scan(table, prefix_stop(table))
    write_in_pieces(store, ((key, current(row)) for key, row in found))


def _delete_prefix(store: Store, prefix: bytes) -> None:
    found = store.snapshot().scan(prefix, prefix_stop(prefix))
    write_in_pieces(store, ((key, None) for key, _ in found))
