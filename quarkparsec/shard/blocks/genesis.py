"""Block 0 of a shard: the accounts of the genesis file, and no transactions."""

from quarkparsec.chain.genesis import Entries, Genesis
from quarkparsec.chain.header import ZERO_HASH, Header
from quarkparsec.chain.log import EMPTY_BLOOM
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import Corrupt
from quarkparsec.primitives.store import Store
from quarkparsec.shard.blocks.rows import header_batch
from quarkparsec.state.first_state import put_genesis_rows
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState, create_state, is_created
from quarkparsec.types import Epoch, Gas, Hash32, ShardId


def open_shard(
    store: Store, genesis: Genesis, shard_id: ShardId, *, saves_tries: bool = True
) -> ShardState:
    """Open the state of a shard. An empty store is filled from the genesis file. Raises Corrupt."""
    if not is_created(store):
        _create(store, genesis, shard_id)
    state = ShardState(
        store,
        shard_id,
        genesis.hash,
        history=genesis.history,
        archive=genesis.archive,
        saves_tries=saves_tries,
    )
    if state.head == 0:  # also after a crash between the state and its block
        store.write(header_batch(_header(genesis, state.root)), sync=True)
    return state


def genesis_header(
    genesis: Genesis, shard_id: ShardId, state_root: Hash32 | None = None
) -> Header:
    """Return the header of a shard's block 0. Its state root is computed unless it is given."""
    return _header(genesis, state_root or first_root(genesis, shard_id))


def first_root(genesis: Genesis, shard_id: ShardId) -> Hash32:
    """Compute the state root of a shard's block 0 from `genesis`, without storing anything."""
    accounts, stage = _accounts(genesis, shard_id), f"hashing shard {shard_id}"
    return put_genesis_rows(accounts, lambda _key, _value: None, stage, genesis.alloc.track)


def _create(store: Store, genesis: Genesis, shard_id: ShardId) -> Hash32:
    place, accounts = Place(shard_id, genesis.shard_count), _accounts(genesis, shard_id)
    return create_state(store, genesis.hash, place, accounts, track=genesis.alloc.track)


def _accounts(genesis: Genesis, shard_id: ShardId) -> Entries:
    if genesis.first_block:
        raise Corrupt(
            f"shard {shard_id} has no data, and the genesis file of a migrated chain doesn't have its state"
        )
    return genesis.accounts(shard_id)


def _header(genesis: Genesis, state_root: Hash32) -> Header:
    return Header(
        parent_hash=ZERO_HASH,
        coinbase=genesis.coinbase,
        state_root=state_root,
        transactions_root=EMPTY_TRIE_ROOT,
        receipts_root=EMPTY_TRIE_ROOT,
        logs_bloom=EMPTY_BLOOM,
        number=Epoch(0),
        gas_limit=genesis.gas_limit,
        gas_used=Gas(0),
        timestamp=genesis.timestamp,
        extra_data=genesis.extra_data,
        prevrandao=genesis.hash,
        base_fee=genesis.base_fee,
        parent_beacon_block_root=ZERO_HASH,
    )
