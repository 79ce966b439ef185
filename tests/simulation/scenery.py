"""The genesis of a simulated cluster, and its first disks."""

from functools import cache
from typing import Final

from quarkparsec.chain.genesis import Genesis, Shuffle, sum_up
from quarkparsec.chain.genesis.definition import USUAL_CONFIRMATIONS
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import first_batch
from quarkparsec.root.topology import SlavePlace
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.state.account import Spread
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import Gas, Recipient, ShardId, ShardKey, Wei, home_key
from tests.simulation.contracts import (
    DEPLOYER,
    DEPLOYER_CODE,
    FACTORY,
    LEDGER,
    RELAY,
    TALLY,
    TALLY_CODE,
    TILL,
    TILL_CODE,
)
from tests.simulation.restless import ORACLE, ORACLE_STORAGE, oracle_of, restless, restless_of
from tests.simulation.walks import tables_and_walkers
from tests.simulation.wallet import CHAIN_ID, GWEI, wallets

WALLETS_PER_SHARD: Final = 3
GAS_LIMIT: Final = 1_000_000
SLAVES: Final = (SlavePlace("slave", "127.0.0.1", 7001),)
"""The address doesn't matter: each shard is its own process here."""


def ledger_of(group: int) -> Recipient:
    """The ledger that starts in a group."""
    return Recipient(b"\x1e" * 16 + group.to_bytes(4, "big"))


def factory_of(group: int) -> Recipient:
    """The factory that starts in a group."""
    return Recipient(b"\xfa" * 16 + group.to_bytes(4, "big"))


def relay_of(group: int) -> Recipient:
    """The relay that starts in a group."""
    return Recipient(b"\x7e" * 16 + group.to_bytes(4, "big"))


def _alloc(
    groups: int, *, has_hogs: bool, spreads: bool, has_tables: bool
) -> dict[Recipient, GenesisEntry]:
    money = 10**24 if has_tables else 10**18
    alloc = {
        wallet.recipient: GenesisEntry(home_key(wallet.recipient), 0, money, b"", {})
        for residents in wallets(groups, WALLETS_PER_SHARD).values()
        for wallet in residents
    }
    for group in range(groups):
        alloc[ledger_of(group)] = GenesisEntry(ShardKey(group), 1, 10**9, LEDGER, {})
        alloc[factory_of(group)] = GenesisEntry(ShardKey(group), 1, 10**9, FACTORY, {})
        alloc[relay_of(group)] = GenesisEntry(ShardKey(group), 1, 0, RELAY, {})
        if has_hogs:
            code = restless(oracle_of((group + 1) % groups))
            alloc[restless_of(group)] = GenesisEntry(ShardKey(group), 1, 0, code, {})
            alloc[oracle_of(group)] = GenesisEntry(ShardKey(group), 1, 0, ORACLE, ORACLE_STORAGE)
    if spreads:
        alloc[TALLY] = GenesisEntry(ShardKey(1), 1, 0, TALLY_CODE, {}, Spread.STORAGE)
    if has_tables:
        alloc |= tables_and_walkers(groups)
    return alloc


@cache
def genesis_of(
    shard_count: int,
    min_epoch_ms: int,
    heartbeat_ms: int,
    groups: int | None = None,
    shuffle: Shuffle = "none",
    *,
    is_free: bool = False,
    has_hogs: bool = False,
    spreads: bool = False,
    has_tables: bool = False,
    keys: tuple[Recipient, ...] = (),
) -> Genesis:
    """A genesis with one group per shard: a few rich accounts, a ledger, a relay and a factory.

    With `groups`, there is a group for each shard that will exist after the splits. `keys`: the producer and the
    owner. With `spreads`, contracts can be spread, and a counter is. With `has_tables`, there are
    tables to walk through, and the accounts can afford a load that goes on.
    """
    alloc = _alloc(
        groups or shard_count, has_hogs=has_hogs, spreads=spreads, has_tables=has_tables
    )
    return Genesis(
        chain_id=CHAIN_ID,
        fork="prague",
        shard_count=shard_count,
        timestamp=0,
        gas_limit=Gas(GAS_LIMIT),
        transaction_gas_limit=Gas(GAS_LIMIT),
        base_fee=Wei(0 if is_free else GWEI),
        coinbase=Recipient(b"\xc0" * 20),
        min_epoch_ms=min_epoch_ms,
        heartbeat_ms=heartbeat_ms,
        confirmations=USUAL_CONFIRMATIONS if heartbeat_ms else 0,
        history_ms=4 * max(1, min_epoch_ms),
        archive=False,
        contract_calls="any_key",
        contract_key="home",
        shuffle=shuffle,
        extra_data=b"",
        alloc=sum_up(alloc),
        well_known={
            DEPLOYER: GenesisEntry(home_key(DEPLOYER), 1, 0, DEPLOYER_CODE, {}),
            TILL: GenesisEntry(home_key(TILL), 1, 0, TILL_CODE, {}),
        },
        everywhere=frozenset({DEPLOYER}),
        spread_contracts=spreads,
        **dict(zip(("producer", "owner"), keys, strict=False)),
    )


@cache
def contents_of(
    shard_count: int,
    groups: int | None = None,
    shuffle: Shuffle = "none",
    *,
    is_free: bool = False,
    has_hogs: bool = False,
    spreads: bool = False,
    has_tables: bool = False,
    keys: tuple[Recipient, ...] = (),
) -> tuple[MemoryStore, tuple[MemoryStore, ...]]:
    """New disks for the master and each shard."""
    genesis = genesis_of(
        shard_count,
        0,
        0,
        groups,
        shuffle,
        is_free=is_free,
        has_hogs=has_hogs,
        spreads=spreads,
        has_tables=has_tables,
        keys=keys,
    )
    master = MemoryStore()
    master.write(first_batch(genesis, SLAVES), sync=True)
    shards = []
    for shard_id in range(shard_count):
        store = MemoryStore()
        open_shard(store, genesis, ShardId(shard_id))
        shards.append(store)
    return master, tuple(shards)
