"""Blocks: one for each shard that works in an epoch, and a root block that commits to all of them.

A *shard block* has a header and a body. The body has

- the transactions in the order of their execution, each with its sender and the shard key of its target;
- the legs, which connect it with other shards' blocks of the epoch;
- the fees that were credited to the coinbase;
- the progress of the garbage collection after a split (`sweep`);
- its rules.

So any process can replay it without recovering signatures, and without asking other shards.

A *root block* has one summary per shard, in shard order. A shard takes part in an epoch if it is available and has
work. Otherwise it is carried over: its last header appears in the root block again, with an empty summary. So a
shard's block numbers can have gaps.

A root block also has its rules, and the changes of rules that are still to come (`rules`).

`commitments` decides what a root header commits to.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property, lru_cache
from operator import attrgetter
from typing import Final, NamedTuple

from msgspec import Struct

from quarkparsec.chain.block_order import BlockOrder, Offsets, check_outline, plain_outline
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import Legs
from quarkparsec.chain.live_spreading import Spreading
from quarkparsec.chain.rules import ChainRules, RuleChange, decode_rules, encode_rules, revision_of
from quarkparsec.chain.serial_order import SerialOrder, serial_order
from quarkparsec.codec import columns, rlp
from quarkparsec.crypto.keccak import keccak, keccak_each
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.primitives.named_only import NamedOnly
from quarkparsec.state.visibility import FIRST
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Address,
    Demand,
    Epoch,
    Gas,
    Hash32,
    Recipient,
    ShardId,
    ShardKey,
    Wei,
    is_shard_count,
)

SWEPT: Final = b""
"""The value of `sweep` when no garbage is left to collect."""

SWEEP_BEGINS: Final[bytes] = FIRST
"""The value of `sweep` just after a split, when any entry may be garbage."""

_CACHED_SUMMARY_BYTES_MAX: Final = 1_024
"""The largest summary that is cached, which bounds the caches' memory. It fits a few new contracts."""


class BodyEntry(Struct, frozen=True, gc=False, array_like=True):
    """One transaction in a shard block's body."""

    raw: bytes
    """The signed transaction."""
    sender: Recipient
    frame_key: ShardKey
    """The shard key under which all call frames of the transaction ran."""
    abandoned_gas: Gas = Gas(0)
    """The gas used by runs of the transaction that were undone and started again (`runners.trial`)."""

    def encode(self) -> bytes:
        """Return rlp([raw, sender, frame key, abandoned gas])."""
        strings = rlp.encode_bytes(self.raw) + rlp.encode_bytes(self.sender)
        numbers = rlp.encode_scalar(self.frame_key) + rlp.encode_scalar(self.abandoned_gas)
        return rlp.wrap_list(strings + numbers)

    @classmethod
    def from_item(cls, item: rlp.Item) -> BodyEntry:
        """Read a decoded entry. Raises InvalidInput."""
        raw, sender, frame_key, abandoned_gas = _as_list(item, 4)
        key, gas = rlp.scalars((frame_key, abandoned_gas), (32, 64))
        return cls(
            _as_bytes(raw), Recipient(_as_bytes(sender, RECIPIENT_BYTES)), ShardKey(key), Gas(gas)
        )


class BlockEntries(tuple[BodyEntry, ...]):
    """A shard block's transactions. Hashes and encodings are cached, because sealing and storing reuse them."""

    @classmethod
    def of(cls, entries: Sequence[BodyEntry]) -> BlockEntries:
        """Return `entries` as `BlockEntries`. An instance is returned as it is, with its cached encodings."""
        return entries if isinstance(entries, cls) else cls(entries)

    @cached_property
    def raws(self) -> list[bytes]:
        """The signed transactions."""
        return list(map(attrgetter("raw"), self))

    @classmethod
    def with_hashes(cls, entries: Sequence[BodyEntry], hashes: list[Hash32]) -> BlockEntries:
        """Return `entries` as `BlockEntries`, with the known transaction `hashes` already cached."""
        hashed = cls(entries)
        vars(hashed)["hashes"] = hashes
        return hashed

    @cached_property
    def hashes(self) -> list[Hash32]:
        """The hashes of the transactions."""
        return keccak_each(self.raws)

    @cached_property
    def encoded(self) -> list[bytes]:
        """The encoding of each entry."""
        return columns.lists(
            columns.strings(self.raws),
            columns.strings(list(map(attrgetter("sender"), self))),
            columns.scalars(list(map(attrgetter("frame_key"), self))),
            columns.scalars(list(map(attrgetter("abandoned_gas"), self))),
        )


@dataclass(frozen=True)
class ShardBlock:
    """The block of one shard in one epoch."""

    header: Header
    entries: tuple[BodyEntry, ...]
    """The transactions of lane 1, then of lane 2, then of lane 3. `legs` says where each lane begins."""
    legs: Legs
    """The block's cross-shard work: what it borrowed from other shards, and the writes and credits that they sent."""
    fees: Wei
    """The fees that are credited to the coinbase in lane 4; always 0 outside its shard."""
    sweep: bytes = SWEPT
    """The cursor of lane 0's garbage collection: the first recipient that may still be garbage, or SWEPT."""

    rules: ChainRules | None = None
    """The rules under which the block was made, the same as in its root block; None if that names none."""

    @property
    def is_true(self) -> bool:
        """Whether the block has the newer format, which names its rules and keeps execution order (`rules`)."""
        return self.rules is not None

    @property
    def hash(self) -> Hash32:
        return self.header.hash

    @property
    def number(self) -> Epoch:
        return self.header.number

    @property
    def in_shard_count(self) -> int:
        """The number of transactions that needed no other shard (lane 1). They come first in `entries`.

        It is negative in a malformed block, whose `legs` count more cross-shard transactions than the block has.
        """
        return len(self.entries) - self.legs.call_count - self.legs.transfer_count

    @property
    def serial_order(self) -> SerialOrder:
        """The mapping between a transaction's index in `entries` and its place in the cluster's execution order."""
        return serial_order(self.number, len(self.entries), self.legs)

    @property
    def called(self) -> tuple[BodyEntry, ...]:
        """The transactions that ran here with accounts borrowed from other shards (lane 2)."""
        return self.entries[self.in_shard_count : len(self.entries) - self.legs.transfer_count]

    @property
    def transfers(self) -> tuple[BodyEntry, ...]:
        """The cross-shard payments that this shard sent (lane 3). They come last in `entries`."""
        return self.entries[len(self.entries) - self.legs.transfer_count :]

    def encode(self) -> bytes:
        """Return rlp([header, [entry …], legs, fees, sweep]), with the rules as a last field if there are any."""
        return rlp.wrap_list(self.header.encode() + self.body + encode_rules(self.rules))

    @property
    def body(self) -> bytes:
        """The four fields between the header and the rules, encoded."""
        return encode_body(self.entries, self.legs, self.fees, self.sweep)

    @classmethod
    def decode(cls, encoded: bytes) -> ShardBlock:
        """Read what `encode` wrote. Raises InvalidInput for anything else."""
        fields = rlp.decode_list(encoded)
        rules = ChainRules.from_item(fields.pop()) if len(fields) == 6 else None
        header, entry_items, leg_items, fees, sweep = _as_list(fields, 5)
        block = cls(
            Header.from_item(header),
            tuple(map(BodyEntry.from_item, _as_list(entry_items))),
            Legs.from_item(leg_items),
            Wei(rlp.scalar(fees)),
            decode_sweep(sweep),
            rules,
        )
        if block.in_shard_count < 0:
            raise InvalidInput(
                "a block's legs count more calls and transfers than it has transactions"
            )
        return block


def encode_body(entries: Sequence[BodyEntry], legs: Legs, fees: Wei, sweep: bytes) -> bytes:
    """Return the `body` of a shard block with these fields: their RLP encodings, concatenated."""
    return (
        rlp.encode_sequence(BlockEntries.of(entries).encoded)
        + legs.encode()
        + rlp.encode_scalar(fees)
        + rlp.encode_bytes(sweep)
    )


def extra_data_of(
    entries: Sequence[BodyEntry], legs: Legs, fees: Wei, sweep: bytes, rules: ChainRules | None
) -> bytes:
    """Return the `extra_data` for the header of a shard block with this body.

    On a chain with a producer, that is a hash of the whole body. Otherwise it covers only `legs`, `sweep` and
    `rules`.
    """
    if rules is None or rules.producer is None:
        return legs.commitment(sweep, rules)
    return hash_body(encode_body(entries, legs, fees, sweep), rules)


def hash_body(body: bytes, rules: ChainRules) -> Hash32:
    """Return the extra data of a shard block on a chain with a producer: a hash of `body` and `rules`.

    It covers every byte of the body, so a peer that relays the block can't make it invalid unnoticed.
    """
    return keccak(body + rules.encode())


@lru_cache(maxsize=64)
def _decode_header(encoded: bytes) -> Header:
    """Decode a header. Cached, because the latest headers are needed several times for each block."""
    return Header.decode(encoded)


_hash_header: Final = lru_cache(maxsize=2 * SHARDS_MAX)(keccak)
"""Hashes an encoded header. Cached, because every root block commits to the headers of idle shards again."""


class _SummaryTuple(NamedTuple):
    shard_id: ShardId
    header: bytes
    """The encoded header of the shard's last block."""
    transaction_count: int
    log_count: int
    tips: Wei
    """The fees that the coinbase has earned: those above the base fee, or all under the rule `collect_base_fee`."""
    burned: Wei
    """The base fees unless they are collected, and balances that were deleted by SELFDESTRUCT."""
    created: tuple[Address, ...]
    """The contracts that were created in this epoch, in order."""
    sweep: bytes = SWEPT
    """The cursor of the garbage collection after a split: the first recipient that may still be garbage, or SWEPT."""
    minted: Wei = Wei(0)
    """New money: a refill of the minter's reserve, or what the user of a development chain added to accounts."""

    outline: bytes = b""
    """Order metadata: where the shard's transactions belong in the order of the root block (`block_order`)."""


class ShardSummary(NamedOnly, _SummaryTuple):
    """What a root block records about one shard: its last header, and its totals for the epoch."""

    named_only = ("spreading",)
    spreading: Spreading | None = None
    """The progress of moving the storage of one of this shard's contracts to all shards; None if there is none."""

    @property
    def is_small(self) -> bool:
        """Whether the summary is small enough to cache, as an idle shard's summary is."""
        return not (self.outline or self.created) and len(self.header) <= _CACHED_SUMMARY_BYTES_MAX

    @property
    def block_hash(self) -> Hash32:
        return _hash_header(self.header) if self.is_small else keccak(self.header)

    def shard_header(self) -> Header:
        """Decode and return the header of the shard's last block. Raises InvalidInput."""
        return _decode_header(self.header)

    def carried_over(self) -> ShardSummary:
        """Return this shard's summary for the next root block, in case the shard makes no block for it.

        The header, the garbage collection's cursor and an unfinished `spreading` stay, and all totals are zero.
        """
        carried = _carried_over(self.shard_id, self.header, self.sweep)
        is_under_way = self.spreading is not None and not self.spreading.has_ended
        return carried._replace(spreading=self.spreading) if is_under_way else carried

    def encode(self) -> bytes:
        """Return the RLP of the summary.

        The fields are [shard id, header, transactions, logs, tips, burned, [created …], sweep, minted, outline,
        spreading]. Of the last three, trailing empty ones are omitted.
        """
        spreading = self.spreading.encode() if self.spreading else b""
        outline = rlp.encode_bytes(self.outline) if self.outline or spreading else b""
        return rlp.wrap_list(
            rlp.encode_scalar(self.shard_id)
            + rlp.encode_bytes(self.header)
            + rlp.encode_scalar(self.transaction_count)
            + rlp.encode_scalar(self.log_count)
            + rlp.encode_scalar(self.tips)
            + rlp.encode_scalar(self.burned)
            + rlp.encode_sequence([b"\x98" + address.encode() for address in self.created])
            + rlp.encode_bytes(self.sweep)
            + (rlp.encode_scalar(self.minted) if self.minted or outline else b"")
            + outline
            + spreading
        )

    @classmethod
    def decode(cls, encoded: bytes) -> ShardSummary:
        """Read what `encode` wrote. Raises InvalidInput for anything else."""
        if len(encoded) <= _CACHED_SUMMARY_BYTES_MAX:
            return _decode_summary(encoded)
        return cls.from_item(rlp.decode_list(encoded))

    @classmethod
    def from_item(cls, item: rlp.Item) -> ShardSummary:
        """Read a decoded summary. Raises InvalidInput."""
        fields, minted, outline = _as_list(item).copy(), Wei(0), b""
        spreading = Spreading.from_item(fields.pop()) if len(fields) == 11 else None
        if len(fields) == 10:
            outline = _as_bytes(fields.pop())
            check_outline(outline)
            if not (outline or spreading):
                raise InvalidInput("non-canonical shard summary: an empty outline must be omitted")
        if len(fields) == 9:
            minted = Wei(rlp.scalar(fields.pop()))
            if not (minted or outline or spreading):
                raise InvalidInput(
                    "non-canonical shard summary: a minted amount of 0 must be omitted"
                )
        shard_id, header, transaction_count, log_count, tips, burned, created, sweep = _as_list(
            fields, 8
        )
        return cls(
            ShardId(rlp.scalar(shard_id, bits=32)),
            _as_bytes(header),
            rlp.scalar(transaction_count, bits=32),
            rlp.scalar(log_count, bits=32),
            Wei(rlp.scalar(tips)),
            Wei(rlp.scalar(burned)),
            tuple([Address.decode(_as_bytes(address)) for address in _as_list(created)]),
            decode_sweep(sweep),
            minted,
            outline,
            spreading=spreading,
        )


@lru_cache(maxsize=2 * SHARDS_MAX)
def _decode_summary(encoded: bytes) -> ShardSummary:
    """Decode a summary. Cached, because every root block repeats the summaries of idle shards."""
    return ShardSummary.from_item(rlp.decode_list(encoded))


@lru_cache(maxsize=2 * SHARDS_MAX)
def _carried_over(shard_id: ShardId, header: bytes, sweep: bytes) -> ShardSummary:
    return ShardSummary(shard_id, header, 0, 0, Wei(0), Wei(0), (), sweep)


_encode_small: Final = lru_cache(maxsize=2 * SHARDS_MAX)(ShardSummary.encode)


@lru_cache(maxsize=2)
def encode_summaries(summaries: tuple[ShardSummary, ...]) -> bytes:
    """Return rlp([summary …]). Cached, because both a root block and its state root need it."""
    return rlp.encode_sequence(
        [_encode_small(summary) if summary.is_small else summary.encode() for summary in summaries]
    )


@dataclass(frozen=True)
class RootBlock:
    """The commit of one epoch: one summary per shard, in shard order."""

    header: Header
    summaries: tuple[ShardSummary, ...]
    participants: tuple[ShardId, ...]
    """The shards that made a block in this epoch, ascending."""
    shard_count: int
    """The number of shards from the next epoch on. A block that splits the shards already has all their summaries."""
    fees_pending: Wei
    """Tips that haven't been credited to the coinbase yet."""
    supply: Wei
    """All balances and the pending fees."""
    demand: Demand = Demand.MET
    """The worst of the shards' reports on whether they had time for all transactions. It affects the base fee."""

    rules: ChainRules | None = None
    """The rules under which the block was made; None in block 0, and in blocks of data format 5."""

    upcoming: tuple[RuleChange, ...] = ()
    """The changes of rules that are scheduled for later blocks, in block order."""

    @property
    def is_true(self) -> bool:
        """Whether the block has the newer format, which names its rules and lists transactions in execution order."""
        return self.rules is not None

    @property
    def begins_rules(self) -> bool:
        """Whether the block's rules took effect with this very block."""
        return self.rules is not None and self.rules.since == self.number

    @property
    def producer(self) -> Recipient | None:
        """The producer that its rules name."""
        return None if self.rules is None else self.rules.producer

    @property
    def revision(self) -> int:
        """The revision of its rules."""
        return revision_of(self.rules)

    @cached_property
    def next_rules(self) -> ChainRules | None:
        """The rules of the next block, with any change that is scheduled for it.

        None if this block names no rules; the next block may still be the first that does.
        """
        is_due = self.upcoming and self.upcoming[0].block == self.number + 1
        return self.rules.changed(self.upcoming[0]) if self.rules and is_due else self.rules

    @cached_property
    def spreading(self) -> Spreading | None:
        """The progress of moving a contract's storage to all shards, if that is under way or ends here."""
        return next(filter(None, map(attrgetter("spreading"), self.summaries)), None)

    @property
    def spreading_under_way(self) -> Spreading | None:
        """The progress of a contract's storage migration that the next block must continue; None if there is none."""
        return None if self.spreading is None or self.spreading.has_ended else self.spreading

    @cached_property
    def order(self) -> BlockOrder:
        """The order in which clients see the transactions of all shards."""
        summaries = [self.summaries[shard_id] for shard_id in self.participants]
        return BlockOrder(
            {
                summary.shard_id: summary.outline or _default_outline(summary)
                for summary in summaries
            }
        )

    @property
    def hash(self) -> Hash32:
        return self.header.hash

    @cached_property
    def gas_as_fullest(self) -> Gas:
        """The gas that the cluster would have used if every shard had been as full as the fullest one.

        EIP-1559 is applied to this number, so that one congested shard raises the base fee.
        """
        if self.rules and self.rules.shares_gas:
            return self.header.gas_used
        headers = [self.summaries[shard_id].shard_header() for shard_id in self.participants]
        limit = self.header.gas_limit
        return Gas(
            max([header.gas_used * limit // header.gas_limit for header in headers], default=0)
        )

    @cached_property
    def number(self) -> Epoch:
        return self.header.number

    def encode(self) -> bytes:
        """Return rlp([header, shard count, fees pending, supply, demand, [participant …], [summary …]]).

        A block that names its rules has two more fields: the rules, and [change …].
        """
        return self._encoded

    @cached_property
    def _encoded(self) -> bytes:
        """The encoding. Cached, because a new block is both stored and sent to the gateways."""
        participants = [rlp.encode_scalar(shard_id) for shard_id in self.participants]
        return rlp.wrap_list(
            self.header.encode()
            + rlp.encode_scalar(self.shard_count)
            + rlp.encode_scalar(self.fees_pending)
            + rlp.encode_scalar(self.supply)
            + rlp.encode_scalar(self.demand)
            + rlp.encode_sequence(participants)
            + encode_summaries(self.summaries)
            + encode_schedule(self.rules, self.upcoming)
        )

    @classmethod
    def decode(cls, encoded: bytes) -> RootBlock:
        """Read what `encode` wrote. Raises InvalidInput for anything else."""
        # The rules and the summaries stay encoded at first, because most are found in caches.
        fields = rlp.split_list(encoded)
        is_true = len(fields) == 9
        upcoming = (
            tuple(map(RuleChange.from_item, rlp.decode_list(fields.pop()))) if is_true else ()
        )
        rules = decode_rules(fields.pop()) if is_true else None
        if len(fields) != 7:
            raise InvalidInput("a list in a block is malformed")
        summaries = rlp.split_list(fields.pop())
        header, shard_count, fees_pending, supply, demand, participants = rlp.decode_list(
            rlp.encode_sequence(fields)
        )
        block = cls(
            Header.from_item(header),
            tuple(map(ShardSummary.decode, summaries)),
            tuple([ShardId(rlp.scalar(item, bits=32)) for item in _as_list(participants)]),
            rlp.scalar(shard_count, bits=40),
            Wei(rlp.scalar(fees_pending)),
            Wei(rlp.scalar(supply)),
            _decode_demand(demand),
            rules,
            upcoming,
        )
        _check_shards(block)
        return block


def encode_schedule(rules: ChainRules | None, upcoming: tuple[RuleChange, ...]) -> bytes:
    """Encode the last two fields of a root block, `rules` and `upcoming`. Returns b"" if `rules` is None."""
    if rules is None:
        return b""
    return rules.encode() + rlp.encode_sequence([change.encode() for change in upcoming])


def _default_outline(summary: ShardSummary) -> bytes:
    """Return the order metadata for a `summary` that has none: it keeps all transactions of the shard together."""
    gas_used = summary.shard_header().gas_used if summary.transaction_count else 0
    return plain_outline(Offsets(summary.transaction_count, summary.log_count, gas_used))


def _check_shards(block: RootBlock) -> None:
    """Raise InvalidInput unless the summaries and the participants fit the shard count, in order."""
    count = block.shard_count
    if not is_shard_count(count) or len(block.summaries) != count:
        raise InvalidInput("a root block must have one summary per shard")
    if any(summary.shard_id != index for index, summary in enumerate(block.summaries)):
        raise InvalidInput("a root block's summaries must be in shard order")
    participants = block.participants
    ascending = sorted(set(participants)) == list(participants)
    if not ascending or any(shard_id >= count for shard_id in participants):
        raise InvalidInput("a root block's participants must be its shards, in ascending order")


def _decode_demand(item: rlp.Item) -> Demand:
    number = rlp.scalar(item, bits=8)
    if number > Demand.UNMET:
        raise InvalidInput("a root block has an unknown demand")
    return Demand(number)


def _as_list(item: rlp.Item, size: int | None = None) -> list[rlp.Item]:
    """Return `item`. Raise InvalidInput unless it is a list, with `size` elements if that is given."""
    if not isinstance(item, list) or size not in (None, len(item)):
        raise InvalidInput("malformed block: a list is missing, or has the wrong length")
    return item


def decode_sweep(item: rlp.Item) -> bytes:
    """Read the cursor of the garbage collection from a decoded item. Raises InvalidInput."""
    cursor = _as_bytes(item)
    if len(cursor) not in (len(SWEPT), RECIPIENT_BYTES):
        raise InvalidInput("a block's garbage collection cursor must be empty or have 20 bytes")
    return cursor


def _as_bytes(item: rlp.Item, size: int | None = None) -> bytes:
    """Return `item`. Raise InvalidInput unless it is a byte string, of `size` bytes if that is given."""
    if not isinstance(item, bytes) or size not in (None, len(item)):
        raise InvalidInput("malformed block: a byte string is missing, or has the wrong length")
    return item
