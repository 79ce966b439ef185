"""Initialization of a root chain from the genesis file.

Root block 0 names block 0 of every shard and the total supply of the genesis file. The shards are assigned to the
slaves of the configuration at this point only; later, the topology in the database counts.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from quarkparsec.chain.block import RootBlock, ShardSummary
from quarkparsec.chain.commitments import root_state_root
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import ZERO_HASH, Header
from quarkparsec.chain.log import EMPTY_BLOOM
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.primitives.store import Store, WriteBatch
from quarkparsec.root.store import RootStore, block_batch, topology_batch
from quarkparsec.root.topology import SlavePlace, first_topology
from quarkparsec.shard.blocks.genesis import genesis_header
from quarkparsec.types import Epoch, Gas, Hash32, ShardId, Wei
from quarkparsec.versions import FIRST_MARK, FORMAT_ROW, check_format

Roots = Mapping[ShardId, Hash32]
"""The shards' genesis state roots that are already known. The others are computed from the genesis file."""

_UNKNOWN: Final[Roots] = MappingProxyType({})


def open_root_chain(
    store: Store,
    genesis: Genesis,
    slaves: tuple[SlavePlace, ...],
    replicas: int = 1,
    roots: Roots = _UNKNOWN,
) -> RootStore:
    """Open the root chain. An empty store first gets the genesis block, with `replicas` of each shard on `slaves`.

    Raises Incompatible.
    """
    chain = RootStore(store)
    if not chain.is_begun():
        store.write(first_batch(genesis, slaves, replicas, roots), sync=True)
    mark = store.get(FORMAT_ROW)
    check_format("the root chain", mark or FIRST_MARK)
    if mark is None:
        store.write({FORMAT_ROW: FIRST_MARK}, sync=True)
    return chain


def first_batch(
    genesis: Genesis, slaves: tuple[SlavePlace, ...], replicas: int = 1, roots: Roots = _UNKNOWN
) -> WriteBatch:
    """Return the rows that initialize a root chain: block 0, the first topology, and the data format."""
    topology = first_topology(slaves, genesis.shard_count, replicas)
    rows = block_batch(genesis_root_block(genesis, roots)) | topology_batch(topology)
    return {**rows, FORMAT_ROW: FIRST_MARK}


def genesis_root_block(genesis: Genesis, roots: Roots = _UNKNOWN) -> RootBlock:
    """Return root block 0."""
    if genesis.migration is not None:
        return genesis.migration.block_0
    summaries = tuple(
        _summary(genesis, ShardId(shard), roots) for shard in range(genesis.shard_count)
    )
    header = Header(
        parent_hash=ZERO_HASH,
        coinbase=genesis.coinbase,
        state_root=root_state_root(summaries, Wei(0), genesis.supply),
        transactions_root=EMPTY_TRIE_ROOT,
        receipts_root=EMPTY_TRIE_ROOT,
        logs_bloom=EMPTY_BLOOM,
        number=Epoch(0),
        gas_limit=Gas(genesis.gas_limit * genesis.shard_count),
        gas_used=Gas(0),
        timestamp=genesis.timestamp,
        extra_data=genesis.extra_data,
        prevrandao=genesis.hash,
        base_fee=genesis.base_fee,
        parent_beacon_block_root=ZERO_HASH,
    )
    return RootBlock(header, summaries, (), genesis.shard_count, Wei(0), genesis.supply)


def _summary(genesis: Genesis, shard_id: ShardId, roots: Roots) -> ShardSummary:
    if shard_id in roots:
        header = genesis_header(genesis, shard_id, roots[shard_id])
    else:
        header = genesis_header(genesis, shard_id)
    return ShardSummary(shard_id, header.encode(), 0, 0, Wei(0), Wei(0), ())
