"""The beginning of a chain, as its genesis file describes it. docs/genesis.md explains the fields.

The file is read strictly: unknown, missing and malformed fields are InvalidInput, with the path of the field.

`Genesis.hash` covers everything that all nodes of a chain must agree on. The pace of epochs and the length of the
history aren't part of it.

A file may have a million accounts. All of them are needed to make the first state of a shard. After that, a node only
needs their `AllocSummary`. So the summary is stored after the first start, and later starts read the accounts only if
something asks for them.

The file of a migrated chain also says which blocks were made under other rules (`Migration`).
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from functools import cached_property
from typing import Final, Literal, NamedTuple, TypeVar

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.chain_ids import is_cluster_chain_id
from quarkparsec.chain.fork import Fork
from quarkparsec.chain.rules import ChainRules
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data, parse_data, parse_quantity, parse_slot
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.limits import BLOCK_GAS_MAX
from quarkparsec.migration.files import current_genesis
from quarkparsec.progress import Track, track_if_many, untracked
from quarkparsec.state.entry import GenesisEntry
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
    is_shard_count,
    shard_of,
)

T = TypeVar("T")

CHAIN_IDS_OF_TOOLS: Final = frozenset({1337, 31337})
"""Tools use these for their own development chains."""

ContractKey = Literal["home", "common"]
"""Where a new contract lives: under its creator's home key, or all under one key."""

ContractCalls = Literal["any_key", "same_key"]
"""Which contracts a contract can call: all, or only those with the same shard key (QuarkChain's rule)."""

Shuffle = Literal["none", "seeded"]
"""How lane 1 orders its transactions: by tip and arrival, or by the epoch's seed."""


# --- accounts

Entries = Mapping[Recipient, GenesisEntry]

_NO_STORAGE: Final = rlp.encode([])


class AllocSummary(msgspec.Struct, frozen=True):
    """The facts about the accounts that a node always needs."""

    digest: Hash32
    """A hash of all accounts. `Genesis.hash` covers it."""
    supply: Wei
    """The sum of all balances."""
    contracts: Mapping[Recipient, ShardKey]
    """The shard keys of the accounts with code."""


class Alloc:
    """A summary of the accounts. The accounts themselves are only read when they are needed."""

    def __init__(
        self, summary: AllocSummary, read: Callable[[], Entries], track: Track = untracked
    ) -> None:
        self.summary: Final = summary
        self.track: Final = track
        """Shows the progress of all long work on these accounts."""
        self._read: Final = read

    @cached_property
    def entries(self) -> Entries:
        """Every account. Raises the errors of `read`."""
        return self._read()


def sum_up(entries: Entries, track: Track = untracked) -> Alloc:
    """Summarise accounts that have been read."""
    summary = AllocSummary(
        digest_of(entries, track),
        Wei(sum(entry.balance for entry in entries.values())),
        {recipient: entry.shard_key for recipient, entry in entries.items() if entry.code},
    )
    return Alloc(summary, lambda: entries, track)


def digest_of(entries: Entries, track: Track = untracked) -> Hash32:
    """A hash of accounts that doesn't depend on their order."""
    recipients = track_if_many(track, "hashing genesis accounts", sorted(entries))
    return keccak(b"".join([_encode(each, entries[each]) for each in recipients]))


def _encode(recipient: Recipient, entry: GenesisEntry) -> bytes:
    key, nonce, balance, code, storage = entry
    return rlp.encode_sequence(
        (
            rlp.encode_bytes(recipient),
            rlp.encode_scalar(key),
            rlp.encode_scalar(nonce),
            rlp.encode_scalar(balance),
            rlp.encode_bytes(code),
            _encode_storage(storage) if storage else _NO_STORAGE,
        )
    )


def _encode_storage(words: Mapping[Slot, int]) -> bytes:
    return rlp.encode([[slot, rlp.scalar_bytes(word)] for slot, word in sorted(words.items())])


# --- the chain


class Migration(NamedTuple):
    """What today's rules can't derive of a chain that began under earlier ones."""

    block_0: RootBlock
    first_block: Epoch
    """The block that brought the state into today's form."""
    first_hash: Hash32
    """Its hash, which vouches for all earlier blocks."""
    digest: Hash32
    """`Genesis.digest` at the time, because the hash of such a chain doesn't cover the new fields."""


class Genesis(msgspec.Struct, frozen=True, dict=True):
    """The beginning of a chain."""

    chain_id: int
    fork: Fork
    shard_count: int
    timestamp: int
    """Seconds since 1970."""
    gas_limit: Gas
    """The limit of one shard's block."""
    transaction_gas_limit: Gas
    """The limit of one transaction (EIP-7825)."""
    base_fee: Wei
    """The base fee of epoch 1. 0 makes gas free forever."""
    coinbase: Recipient
    min_epoch_ms: int
    heartbeat_ms: int
    """An idle chain makes a block this often; 0 means never."""
    history_ms: int
    """For at least this time, the state of a past epoch can be read."""
    archive: bool
    """Whether the state of all epochs is kept."""
    contract_calls: ContractCalls
    contract_key: ContractKey
    shuffle: Shuffle
    """Whether lane 1 orders a block's transactions by the epoch's seed."""
    extra_data: bytes
    alloc: Alloc
    well_known: Mapping[Recipient, GenesisEntry]
    """Contracts that tools expect. They live at home, and every shard has their code."""
    everywhere: frozenset[Recipient]
    """Those without storage, which can run under any key and in every shard."""
    development: bool = False
    """Whether its owner may change accounts and the time, and go back to earlier blocks."""
    migration: Migration | None = None

    @property
    def first_block(self) -> Epoch:
        """The block whose state replays begin with. Those up to it are kept, but can't be executed again."""
        return Epoch(0) if self.migration is None else self.migration.first_block

    @cached_property
    def rules(self) -> ChainRules:
        """The rules until the root chain changes them."""
        return ChainRules(
            Epoch(0), self.fork, self.gas_limit, self.transaction_gas_limit, self.coinbase
        )

    @property
    def history(self) -> int:
        """The number of past epochs whose state can be read. They never come faster than `min_epoch_ms`."""
        return -(-self.history_ms // max(1, self.min_epoch_ms))

    @property
    def supply(self) -> Wei:
        """The sum of all balances."""
        return self.alloc.summary.supply

    @cached_property
    def hash(self) -> Hash32:
        """A hash that all nodes of the chain have in common."""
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
                ]
            )
        )

    def key_of_contract(self, recipient: Recipient) -> ShardKey | None:
        """The shard key of a contract that exists from the start, or None if there is none."""
        entry = self.well_known.get(recipient)
        return self.alloc.summary.contracts.get(recipient) if entry is None else entry.shard_key

    def accounts(self, shard_id: ShardId) -> dict[Recipient, GenesisEntry]:
        """The first state of a shard.

        It has the shard's own accounts, and references to the well-known contracts of other shards. It also has
        references to contracts that have their home here and live elsewhere, as if transactions had created them.
        """
        found: dict[Recipient, GenesisEntry] = {}
        for recipient, entry in (*self.alloc.entries.items(), *self.well_known.items()):
            if self._shard_of(entry.shard_key) == shard_id:
                found[recipient] = entry
            elif recipient in self.well_known or (
                entry.code and self._shard_of(home_key(recipient)) == shard_id
            ):
                found[recipient] = GenesisEntry(entry.shard_key, 1, 0, entry.code, {})
        return found

    def _shard_of(self, key: ShardKey) -> ShardId:
        return shard_of(key, self.shard_count)


# --- the file


class _WellKnown(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    name: str
    code: str
    nonce: str = "0x1"
    has_storage: bool = True


class _Migrated(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    first_block: int
    first_hash: str
    digest: str
    block_0: str


class _File(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    chain_id: int
    fork: Fork
    shard_count: int
    timestamp: str
    gas_limit: str
    transaction_gas_limit: str
    base_fee: str
    coinbase: str
    min_epoch_ms: int
    heartbeat_ms: int
    history_ms: int
    archive: bool
    contract_calls: ContractCalls
    contract_key: ContractKey
    shuffle: Shuffle
    extra_data: str
    alloc: msgspec.Raw
    well_known: dict[str, _WellKnown]
    development: bool = False
    migrated: _Migrated | None = None


class _Account(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An account in the file. Fields that are left out are None."""

    balance: str | None = None
    nonce: str | None = None
    code: str | None = None
    storage: dict[str, str] | None = None
    shard_key: str | None = None


def parse_genesis(text: bytes, known: Alloc | None = None, track: Track = untracked) -> Genesis:
    """Read a genesis file. Raises InvalidInput with the path of the bad field.

    If the accounts of exactly this text have been read before, pass them as `known`, and they aren't read again.
    """
    file = _decode(current_genesis(text), _File)
    genesis = Genesis(
        chain_id=file.chain_id,
        fork=file.fork,
        shard_count=file.shard_count,
        timestamp=_number_at("timestamp", file.timestamp, bits=64),
        gas_limit=Gas(_number_at("gas_limit", file.gas_limit, bits=63)),
        transaction_gas_limit=Gas(
            _number_at("transaction_gas_limit", file.transaction_gas_limit, bits=63)
        ),
        base_fee=Wei(_number_at("base_fee", file.base_fee)),
        coinbase=_recipient_at("coinbase", file.coinbase),
        min_epoch_ms=file.min_epoch_ms,
        heartbeat_ms=file.heartbeat_ms,
        history_ms=file.history_ms,
        archive=file.archive,
        contract_calls=file.contract_calls,
        contract_key=file.contract_key,
        shuffle=file.shuffle,
        extra_data=_bytes_at("extra_data", file.extra_data),
        alloc=known or sum_up(_accounts(file, track), track),
        well_known=_parse_section("well_known", file.well_known, _parse_contract),
        everywhere=frozenset(
            _recipient_at("well_known", text)
            for text, contract in file.well_known.items()
            if not contract.has_storage
        ),
        development=file.development,
        migration=None if file.migrated is None else _parse_migration(file.migrated),
    )
    _check(genesis)
    if known is None:
        _check_accounts(text, genesis)
    return genesis


def parse_accounts(text: bytes, track: Track = untracked) -> Entries:
    """Read only the accounts of a genesis file that has already been checked."""
    return _accounts(_decode(current_genesis(text), _File), track)


def with_first_block(text: bytes, genesis: Genesis, block_0: RootBlock, first: RootBlock) -> bytes:
    """The genesis file of a chain that was migrated in block `first`. `genesis` is the parsed `text`."""
    migrated = _Migrated(first.number, *map(data, (first.hash, genesis.digest, block_0.encode())))
    fields = _decode(current_genesis(text), dict[str, msgspec.Raw])
    return msgspec.json.format(msgspec.json.encode({**fields, "migrated": migrated})) + b"\n"


def for_new_chain(text: bytes) -> bytes:
    """A genesis file without the record of a migration: a new chain has no earlier blocks. Raises InvalidInput."""
    fields = _decode(text, dict[str, msgspec.Raw])
    return text if fields.pop("migrated", None) is None else msgspec.json.encode(fields)


def _parse_migration(migrated: _Migrated) -> Migration:
    return Migration(
        RootBlock.decode(_bytes_at("migrated.block_0", migrated.block_0)),
        Epoch(migrated.first_block),
        Hash32(_bytes_at("migrated.first_hash", migrated.first_hash, size=32)),
        Hash32(_bytes_at("migrated.digest", migrated.digest, size=32)),
    )


def _accounts(file: _File, track: Track) -> Entries:
    return _parse_section("alloc", _decode(file.alloc, dict[str, _Account]), _parse_entry, track)


def _decode(text: bytes | msgspec.Raw, kind: type[T]) -> T:
    try:
        return msgspec.json.decode(text, type=kind)
    except MALFORMED as error:
        raise InvalidInput(f"genesis: {error}") from error


def _check_accounts(text: bytes, genesis: Genesis) -> None:
    """Raise InvalidInput for mistakes that only show when every account is read."""
    json.loads(text, object_pairs_hook=_without_repetition)
    if genesis.well_known.keys() & genesis.alloc.entries.keys():
        raise InvalidInput("genesis: a well-known contract is in alloc")


def _without_repetition(members: list[tuple[str, object]]) -> dict[str, object]:
    """A JSON object without duplicate names. JSON readers usually keep the last one without a warning."""
    found = dict(members)
    if len(found) < len(members):
        names = [name for name, _ in members]
        twice = next(name for name in names if names.count(name) > 1)
        raise InvalidInput(f"genesis: {twice} appears twice")
    return found


def _check(genesis: Genesis) -> None:
    """Raise InvalidInput for values that are out of range or contradict each other."""
    rules = (
        (is_cluster_chain_id(genesis.chain_id), "chain_id must be between 1 and 2^20 - 1"),
        (
            genesis.chain_id not in CHAIN_IDS_OF_TOOLS,
            "chain_id is one that tools use for their own chains",
        ),
        (is_shard_count(genesis.shard_count), "shard_count must be a power of two"),
        (not genesis.rules.fault(), genesis.rules.fault()),
        (genesis.min_epoch_ms >= 0, "min_epoch_ms is negative"),
        (genesis.heartbeat_ms >= 0, "heartbeat_ms is negative"),
        (genesis.history_ms >= 1, "history_ms must be at least 1"),
        (len(genesis.extra_data) <= 32, "extra_data must have at most 32 bytes"),
        (genesis.supply < 1 << 256, "alloc holds more than 2^256 wei"),
        (
            genesis.archive or not genesis.development,
            "a development chain must be an archive, because it may go back to any block",
        ),
        (
            genesis.migration is None or genesis.first_block > 0,
            "migrated.first_block must be positive",
        ),
    )
    for holds, words in rules:
        if not holds:
            raise InvalidInput(f"genesis: {words}")
    if genesis.migration is not None and genesis.migration.digest != genesis.digest:
        raise edited_since(genesis.migration.block_0, genesis)


def edited_since(block_0: RootBlock, genesis: Genesis) -> InvalidInput:
    """The error for a genesis file that isn't a chain's own. It names the fields that block 0 shows to differ."""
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
    words = ", ".join(changes) or "its chain id, fork, other rules or accounts differ"
    return InvalidInput(
        f"the genesis file isn't the one with which this chain began: {words}. "
        "Undo the change; only min_epoch_ms, heartbeat_ms, the history and archive may change there. "
        "`quarkparsec change-rules` changes the fork, the gas limits and the coinbase of a running chain"
    )


def _parse_contract(path: str, recipient: Recipient, contract: _WellKnown) -> GenesisEntry:
    nonce = _number_at(f"{path}.nonce", contract.nonce, bits=64)
    code = _bytes_at(f"{path}.code", contract.code)
    return GenesisEntry(home_key(recipient), nonce, 0, code, {})


def _parse_section(
    section: str,
    members: Mapping[str, T],
    parse: Callable[[str, Recipient, T], GenesisEntry],
    track: Track = untracked,
) -> dict[Recipient, GenesisEntry]:
    """Read a section that is keyed by recipients. Raises InvalidInput with the path of the bad field."""
    entries: dict[Recipient, GenesisEntry] = {}
    for text, member in track_if_many(track, "reading genesis accounts", members.items()):
        path = f"{section}.{text}"
        recipient = _recipient_at(path, text)
        if recipient in entries:
            raise InvalidInput(f"genesis: {path} appears twice")
        entries[recipient] = parse(path, recipient, member)
    return entries


def _parse_entry(path: str, recipient: Recipient, account: _Account) -> GenesisEntry:
    """Read one account. There may be a million, and most only have a balance, so missing fields cost nothing."""
    balance, nonce, code, storage, key = msgspec.structs.astuple(account)
    entry = GenesisEntry(
        home_key(recipient)
        if key is None
        else ShardKey(_number_at(f"{path}.shard_key", key, bits=32)),
        0 if nonce is None else _number_at(f"{path}.nonce", nonce, bits=64),
        0 if balance is None else _number_at(f"{path}.balance", balance),
        b"" if code is None else _bytes_at(f"{path}.code", code),
        {} if storage is None else _parse_storage(path, storage),
    )
    if not (entry.balance or entry.nonce or entry.code):
        raise InvalidInput(f"genesis: {path} is empty: such an account doesn't exist (EIP-161)")
    return entry


def _parse_storage(path: str, words: Mapping[str, str]) -> dict[Slot, int]:
    storage: dict[Slot, int] = {}
    for text, word in words.items():
        try:
            slot, value = Slot(parse_slot(text)), int.from_bytes(parse_slot(word), "big")
        except InvalidInput as error:
            raise InvalidInput(f"genesis: {path}.storage.{text}: {error}") from error
        if slot in storage or not value:
            raise InvalidInput(f"genesis: {path}.storage.{text} appears twice or is zero")
        storage[slot] = value
    return storage


def _number_at(path: str, text: str, *, bits: int = 256) -> int:
    """Read a number below 2^bits. Raises InvalidInput."""
    try:
        return parse_quantity(text, bits=bits)
    except InvalidInput as error:
        raise InvalidInput(f"genesis: {path}: {error}") from error


def _bytes_at(path: str, text: str, *, size: int | None = None) -> bytes:
    """Read bytes, exactly `size` of them if given. Raises InvalidInput."""
    try:
        return parse_data(text, size=size)
    except InvalidInput as error:
        raise InvalidInput(f"genesis: {path}: {error}") from error


def _recipient_at(path: str, text: str) -> Recipient:
    """Read a recipient. Raises InvalidInput."""
    return Recipient(_bytes_at(path, text, size=RECIPIENT_BYTES))
