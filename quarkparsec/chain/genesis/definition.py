"""`Genesis`, the parsed form of a genesis file.

`Genesis.hash` covers everything that all nodes of a chain must agree on. The block interval, the start block and
the length of the history aren't part of it. Nor is the base fee's doubling time, which block 1 names: so a file that
has gained one, as the devnet's, still describes the chains that began without it.

A migrated chain also says which blocks were made under other rules (`Migration`).
"""

from collections.abc import Collection, Mapping
from functools import cached_property
from itertools import chain
from typing import Final, Literal, NamedTuple

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fork import Fork
from quarkparsec.chain.genesis.accounts import Alloc, digest_of
from quarkparsec.chain.members.quorum import Members
from quarkparsec.chain.rules import USUAL_PERMISSIONS, ChainRules, Permissions
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import BLOCK_GAS_MAX, MINED_BLOCKS_MAX, START_BLOCK_MAX
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.spreading import by_part
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Epoch,
    Gas,
    Hash32,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    Wei,
    home_key,
    shard_of,
)

SETTINGS: Final = ("min_epoch_ms", "heartbeat_ms", "history_ms", "archive")
"""Fields that aren't part of the hash, and so may change. A file can leave out two more: `confirmations` and
`full_epoch_ms`."""

USUAL_CONFIRMATIONS: Final = 12
"""The default number of blocks that quickly follow the last transaction: as many as careful clients wait for."""

ContractKey = Literal["home", "common"]
"""Where a new contract lives: under its creator's home key, or all under one key."""

ContractCalls = Literal["any_key", "same_key"]
"""Which contracts a contract can call: all, or only those with the same shard key (QuarkChain's rule)."""

Shuffle = Literal["none", "seeded"]
"""How lane 1 orders its transactions: by tip and arrival, or by the epoch's seed."""


class Migration(NamedTuple):
    """The facts about a migrated chain that the current rules can't derive, because it began under earlier ones."""

    block_0: RootBlock
    first_block: Epoch
    """The block that converted the state to the current format."""
    first_hash: Hash32
    """The hash of `first_block`, which commits to all earlier blocks."""
    digest: Hash32
    """`Genesis.digest` at the time of the migration.

    It detects edits, because such a chain's hash doesn't cover the new fields.
    """


class Genesis(msgspec.Struct, frozen=True, dict=True):
    """The initial rules, settings and accounts of a chain."""

    chain_id: int
    fork: Fork
    shard_count: int
    timestamp: int
    """Seconds since 1970."""
    gas_limit: Gas
    """The gas limit of one shard's block."""
    transaction_gas_limit: Gas
    """The gas limit of one transaction (EIP-7825)."""
    base_fee: Wei
    """The base fee of epoch 1. 0 makes gas free forever."""
    coinbase: Recipient
    min_epoch_ms: int
    heartbeat_ms: int
    """An idle chain makes a block this often; 0 means never."""
    history_ms: int
    """The least time for which the state of a past epoch can be read."""
    archive: bool
    """Whether the state of all epochs is kept."""
    contract_calls: ContractCalls
    contract_key: ContractKey
    shuffle: Shuffle
    """Whether lane 1 orders a block's transactions by the epoch's seed."""
    extra_data: bytes
    alloc: Alloc
    well_known: Mapping[Recipient, GenesisEntry]
    """The predeploys: contracts that tools expect. They live in their home shards, and every shard has their code."""
    everywhere: frozenset[Recipient]
    """The predeploys without storage, which can run under any key and in every shard."""
    development: bool = False
    """Whether the chain's user may change accounts and the time, and go back to earlier blocks."""
    migration: Migration | None = None
    permissions: Permissions = USUAL_PERMISSIONS
    producer: Recipient | None = None
    """The address whose key signs the first blocks."""
    owner: Recipient | None = None
    """The address whose key can appoint another producer."""
    spread_contracts: bool = False
    """Whether transactions can create spread contracts."""
    start_block: int = 0
    """The number of the other chain's block at which the accounts were exported. Contracts may have stored it."""
    base_fee_doubling_s: int = 0
    """The time in which a full cluster doubles the base fee. With 0, the fee moves with every block."""
    min_base_fee: int = 0
    """The lowest base fee; 0 for the usual one."""
    fixed_base_fee: int = 0
    """The base fee of every block; 0 if it moves."""
    confirmations: int = USUAL_CONFIRMATIONS
    """Blocks that follow the last transaction quickly, whatever the heartbeat is."""
    members: Members = ()
    """The organisations that certify the first blocks, and approve changes of the rules."""
    threshold: int = 0
    """How many of the members must sign."""
    children_at_home: bool = False
    """Whether the contracts that a call creates get their home keys."""
    live_spreading: bool = False
    """Whether the producer may spread an existing contract."""
    collect_base_fee: bool = False
    """Whether the coinbase gets the base fee, which is otherwise burned."""
    full_epoch_ms: int = 0
    """What replaces `min_epoch_ms` after a full block, if it is shorter; 0 for nothing."""

    @property
    def shortest_epoch_ms(self) -> int:
        """The least time between the beginnings of two epochs, if the first one's block was full."""
        return min(self.min_epoch_ms, self.full_epoch_ms or self.min_epoch_ms)

    @property
    def empty_until(self) -> int:
        """The block up to which a new chain makes only empty blocks: `start_block`, or 0 if that is too high.

        Those blocks keep imported contracts from seeing a lower block number than they have stored.
        """
        most = MINED_BLOCKS_MAX if self.development else START_BLOCK_MAX
        return self.start_block if self.start_block <= most else 0

    @property
    def first_block(self) -> Epoch:
        """The block from whose state a replay starts. Blocks up to it are kept, but can't be executed again."""
        return Epoch(0) if self.migration is None else self.migration.first_block

    @cached_property
    def rules(self) -> ChainRules:
        """The rules until the root chain changes them."""
        return ChainRules(
            Epoch(0),
            self.fork,
            self.gas_limit,
            self.transaction_gas_limit,
            self.coinbase,
            Epoch(0),
            *self.permissions,
            self.producer,
            self.owner,
            spread_contracts=self.spread_contracts,
            base_fee_doubling_s=0 if self.development else self.base_fee_doubling_s,
            min_base_fee=self.min_base_fee,
            fixed_base_fee=self.fixed_base_fee,
            members=self.members,
            threshold=self.threshold,
            children_at_home=self.children_at_home,
            live_spreading=self.live_spreading,
            collect_base_fee=self.collect_base_fee,
            **{name: getattr(self.permissions, name) for name in Permissions.named_only},
        )

    @property
    def history(self) -> int:
        """The number of past epochs whose state can be read: those of `history_ms` at the quickest pace."""
        return -(-self.history_ms // max(1, self.shortest_epoch_ms))

    @property
    def supply(self) -> Wei:
        """The sum of all balances."""
        return Wei(
            self.alloc.summary.supply + sum(entry.balance for entry in self.well_known.values())
        )

    @cached_property
    def hash(self) -> Hash32:
        """The hash that identifies the chain. A migrated chain keeps the hash that it had before."""
        return self.digest if self.migration is None else self.migration.block_0.header.prevrandao

    @property
    def digest(self) -> Hash32:
        """A hash of the rules and the accounts."""
        scalars = (
            self.chain_id,
            self.shard_count,
            self.timestamp,
            self.gas_limit,
            self.transaction_gas_limit,
            self.base_fee,
        )
        rules = self.rules._replace(base_fee_doubling_s=0)
        is_usual = self.permissions == USUAL_PERMISSIONS and not (
            self.producer or self.spread_contracts or rules.later_rules
        )
        choices = (self.fork, self.contract_calls, self.contract_key, self.shuffle)
        return keccak(
            rlp.encode(
                [
                    *map(rlp.scalar_bytes, scalars),
                    *map(str.encode, choices),
                    self.coinbase,
                    self.extra_data,
                    self.alloc.summary.digest,
                    digest_of(self.well_known),
                    *sorted(self.everywhere),
                    *([b"development"] if self.development else ()),
                    *([] if is_usual else [rules.encode()]),
                ]
            )
        )

    def key_of_contract(self, recipient: Recipient) -> ShardKey | None:
        """Return the shard key of the genesis contract at `recipient`, or None if there is none."""
        entry = self.well_known.get(recipient)
        return self.alloc.summary.contracts.get(recipient) if entry is None else entry.shard_key

    def accounts(self, shard_id: ShardId) -> dict[Recipient, GenesisEntry]:
        """Return the accounts that the shard `shard_id` has in block 0.

        Besides its own accounts, it gets forwarding pointers, which say where a contract lives: for the predeploys of
        other shards, and for contracts whose address selects this shard but that live elsewhere, as if transactions
        had created them. The storage of a spread contract goes into its partition accounts.
        """
        found: dict[Recipient, GenesisEntry] = {}
        partitions: dict[Recipient, dict[Slot, int]] = {}
        for recipient, entry in chain(self.alloc.entries.items(), self.well_known.items()):
            if entry.spread:
                partitions |= by_part(recipient, entry.storage)
            if self._shard_of(entry.shard_key) == shard_id:
                own = entry._replace(storage={}) if entry.spread else entry
                found[Recipient(recipient[:RECIPIENT_BYTES])] = own
            elif recipient in self.well_known or (
                recipient in self.alloc.summary.contracts
                and self._shard_of(home_key(recipient)) == shard_id
            ):
                found[recipient] = GenesisEntry(
                    entry.shard_key, 1, 0, entry.code, {}, entry.spread
                )
        for partition, words in partitions.items():
            if self._shard_of(key := home_key(partition)) == shard_id:
                account = found.get(partition) or GenesisEntry(key, 0, 0, b"", {})
                found[partition] = account._replace(storage=words)
        return found

    def for_shards(self, shards: Collection[ShardId]) -> Genesis:
        """Return a copy that loads only the accounts that `shards` need. Their memory is freed with the copy."""
        wanted, count = frozenset(shards), self.shard_count
        alloc = self.alloc.only(lambda key: shard_of(key, count) in wanted)
        return msgspec.structs.replace(self, alloc=alloc)

    def _shard_of(self, key: ShardKey) -> ShardId:
        return shard_of(key, self.shard_count)


def edited_since(block_0: RootBlock, genesis: Genesis) -> InvalidInput:
    """Return the error for a genesis file that doesn't match the chain's `block_0`, naming the fields that differ."""
    first = block_0.summaries[0].shard_header()
    fields = {
        "shard_count": (block_0.shard_count, genesis.shard_count),
        "timestamp": (hex(first.timestamp), hex(genesis.timestamp)),
        "gas_limit": (hex(min(first.gas_limit, BLOCK_GAS_MAX)), hex(genesis.gas_limit)),
        "base_fee": (hex(first.base_fee), hex(genesis.base_fee)),
        "coinbase": (data(first.coinbase), data(genesis.coinbase)),
        "extra_data": (data(first.extra_data), data(genesis.extra_data)),
        "the sum of alloc": (block_0.supply, genesis.supply),
    }
    changes = [f"{name} was {was}" for name, (was, now) in fields.items() if was != now]
    reason = ", ".join(changes) or "its chain id, fork, other rules or accounts differ"
    return InvalidInput(
        f"the genesis file isn't the one with which this chain began: {reason}. "
        "Undo the change; only min_epoch_ms, full_epoch_ms, heartbeat_ms, confirmations, the history and archive "
        "may change there. "
        "`quarkparsec change-rules` changes the fork, the limits, the fees, the coinbase, the permissions, "
        "the producer and the members of a running chain"
    )
