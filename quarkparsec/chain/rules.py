"""The rules of a chain that can change at a block: its fork, limits, fees, coinbase, permissions and producer.

The genesis file gives the first rules. A root block *records* a change, together with the later block from which it
holds. Every root block lists the changes that are still to come, so the rules of a block follow from its parent
alone. Root blocks and shard blocks also name their own rules, so that each can be executed without any other.

A block that names its rules is a *true block*: its transactions are listed in the order of their execution, and its
roots are Ethereum's over that list (`serial_order`). Block 0 and the blocks of data format 5 name none. They have the
rules of the genesis file, and list their transactions by shard.

To add a rule, list it in `_LATER_RULES`, and give `ChainRules` and `RuleChange` an attribute with its default. It has
no position in their tuples, and is encoded by its name. docs/contributing.md has all steps.

A *revision* is a change of rules that a release brings. No block records it beforehand: a block just names a higher
one than its parent.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from typing import Any, Final, NamedTuple

from quarkparsec.chain.fork import FEATURES, FORKS, Fork
from quarkparsec.chain.list_edits import LISTS, carried
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput, Rejected, UnknownRules
from quarkparsec.limits import (
    BLOCK_GAS_MAX,
    CODE_BYTES_MAX,
)
from quarkparsec.named_only import NamedOnly
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Gas, Recipient
from quarkparsec.versions import FIRST_FORMAT, FORMAT_ROW, TRUE_BLOCKS_FORMAT

UPCOMING_CHANGES_MAX: Final = 16
"""Changes that wait for their blocks. Every root block lists them."""

TRANSACTION_GAS_MIN: Final = 21_000
"""The lowest limit that still lets a payment through."""

CODE_SIZE_LIMIT_MAX: Final = 122_880
"""The highest limit for a contract's code. With a constructor, so much still fits into a transaction."""

ALLOWED_MAX: Final = 1_000
"""Accounts in an allow-list, or in the deny-list. The rules travel with every block and every call."""

PRICE_MAX: Final = 2**63 - 1
"""The highest fixed or lowest base fee: about nine ether for a gas."""

USUAL_DOUBLING_S: Final = 72
"""The doubling time of a new chain's base fee. Ethereum's, an eighth more in every 12 s, is 70.6 s."""

AllowList = frozenset[Recipient]
"""The accounts that may do something. An empty list allows everybody."""

ONLY_GAS_DECIDES: Final = 1
"""The revision from which no transaction is given up (`runners.trial`), and Lua's prices bound its time."""

SHARED_CALLS: Final = 1
"""The revision from which a call of lane 2 may have several transactions (`legs`)."""

RUNS_ANYWHERE: Final = 2
"""The revision from which a call may run in any shard, and a shard keeps references to the code that it borrows."""

FEE_RULES: Final = 3
"""The revision from which a chain can have rules for its base fee, and a deny-list."""

CHECKED_PLACES: Final = 4
"""The revision from which a follower checks the keys and accounts that the producer has chosen."""

LATEST_REVISION: Final = CHECKED_PLACES
"""The revision to which this release takes a chain."""

_NOBODY: Final = Recipient(bytes(RECIPIENT_BYTES))
"""The sender of calls that name none. No transaction comes from it."""


_LATER_RULES: Final = {
    "base_fee_doubling_s": FEE_RULES,
    "min_base_fee": FEE_RULES,
    "fixed_base_fee": FEE_RULES,
    "denied_senders": FEE_RULES,
}
"""The fields without a position, in the order of their encoding, and the revision that has brought each."""


class _PermissionsTuple(NamedTuple):
    code_size_limit: int = CODE_BYTES_MAX
    senders: AllowList = frozenset()
    deployers: AllowList = frozenset()


class Permissions(NamedOnly, _PermissionsTuple):
    """Who may send transactions and create contracts, and how large those may be."""

    named_only = ("denied_senders",)
    denied_senders: frozenset[Recipient] = frozenset()

    @property
    def initcode_size_limit(self) -> int:
        """The most bytes of init code, as in EIP-3860."""
        return 2 * self.code_size_limit

    def may_send(self, account: Recipient) -> bool:
        """Whether the lists let an account send transactions."""
        return (not self.senders or account in self.senders) and account not in self.denied_senders

    def may_create(self, origin: Recipient, creator: Recipient) -> bool:
        """Whether `creator` may create a contract in a transaction or a call of `origin`."""
        allowed = self.deployers
        return not allowed or origin in allowed or creator in allowed or origin == _NOBODY


USUAL_PERMISSIONS: Final = Permissions()
"""Ethereum's."""


class _RulesTuple(NamedTuple):
    since: Epoch
    """The first block with these rules."""

    fork: Fork
    gas_limit: Gas
    """The gas limit of one shard's block."""

    transaction_gas_limit: Gas
    coinbase: Recipient
    history_since: Epoch = Epoch(0)
    """The first block that has the history contract (EIP-2935); 0 if none has it yet."""

    code_size_limit: int = CODE_BYTES_MAX
    senders: AllowList = frozenset()
    deployers: AllowList = frozenset()
    producer: Recipient | None = None
    """The address whose key signs the blocks (`signed`); None if nobody's does."""

    owner: Recipient | None = None
    """The address whose key can appoint another producer."""

    appointment: bytes = b""
    """The owner's signature, if these rules began with an appointment."""

    shares_gas: bool = False
    """Whether `gas_limit` is also that of all shards together. Only the user of a development chain chooses that."""

    spread_contracts: bool = False
    """Whether transactions can create spread contracts. Those that exist stay spread without it."""

    revision: int = 0
    """Counts the changes of rules that releases have brought. A chain raises it by itself, and never lowers it."""


class ChainRules(NamedOnly, _RulesTuple):
    """The rules of some consecutive blocks."""

    named_only = tuple(_LATER_RULES)

    base_fee_doubling_s: int = 0
    """The time in which a full cluster doubles the base fee (`load`). With 0, the fee moves with every block."""

    min_base_fee: int = 0
    """The lowest base fee, in wei; 0 for the usual one (`fees`)."""

    fixed_base_fee: int = 0
    """The base fee of every block, in wei; 0 if it moves."""

    denied_senders: frozenset[Recipient] = frozenset()
    """The accounts that may send nothing, even if they are among the `senders`."""

    @property
    def has_lists(self) -> bool:
        """Whether they list accounts, and so can be long."""
        return bool(self.senders or self.deployers or self.denied_senders)

    @property
    def later_rules(self) -> set[str]:
        """The names of the rules from later revisions that don't have their defaults."""
        return {name for name in _LATER_RULES if getattr(self, name) != getattr(ChainRules, name)}

    @property
    def least_base_fee(self) -> int:
        """The base fee below which the operator lets no block go; 0 if there is no such rule."""
        return self.fixed_base_fee or self.min_base_fee

    def block_gas_limit(self, shard_count: int) -> Gas:
        """The gas limit of the cluster's block."""
        return Gas(self.gas_limit * (1 if self.shares_gas else shard_count))

    @property
    def permissions(self) -> Permissions:
        """What transactions are checked against."""
        return _permissions_of(self)

    def changed(self, change: RuleChange) -> ChainRules:
        """The rules from the block of a change on."""
        rules = self._replace(since=change.block, appointment=b"", **change.values)
        if rules.history_since or not FEATURES[rules.fork].has_history_contract:
            return rules
        return rules._replace(history_since=change.block)

    def made_true(self, block: Epoch) -> ChainRules:
        """The rules of the first true block of a chain that has had these so far."""
        return self.changed(RuleChange(block))

    def revised(self, block: Epoch, revision: int = LATEST_REVISION) -> ChainRules:
        """The rules of a block that would have these, if it raises their revision."""
        if revision <= self.revision:
            return self
        rules = self if self.since == block else self.changed(RuleChange(block))
        return rules._replace(revision=revision)

    def appointed(self, block: Epoch, producer: Recipient, signature: bytes) -> ChainRules:
        """The rules from the block on for which the owner has appointed a producer."""
        return self.changed(RuleChange(block, producer=producer))._replace(appointment=signature)

    def fault(self) -> str:
        """Why no chain can have these rules; "" if one can."""
        return (
            self.fault_of_gas_limits()
            or self._fault_of_permissions()
            or self._fault_of_fee_rules()
        )

    def fault_of_gas_limits(self) -> str:
        """The part of `fault` that concerns the two gas limits."""
        features = FEATURES[self.fork]
        if not TRANSACTION_GAS_MIN <= self.transaction_gas_limit <= self.gas_limit:
            return f"transaction_gas_limit must be between {TRANSACTION_GAS_MIN} and gas_limit"
        if self.gas_limit > (most := features.block_gas_max):
            why = f" under {self.fork} (EIP-7934)" if most < BLOCK_GAS_MAX else ""
            return f"gas_limit must be at most {most}{why}"
        if self.transaction_gas_limit > (most := features.transaction_gas_max):
            return f"transaction_gas_limit must be at most {most} under {self.fork} (EIP-7825)"
        return ""

    def _fault_of_permissions(self) -> str:
        if not CODE_BYTES_MAX <= self.code_size_limit <= CODE_SIZE_LIMIT_MAX:
            return f"code_size_limit must be between {CODE_BYTES_MAX} and {CODE_SIZE_LIMIT_MAX}"
        if max(len(self.senders), len(self.deployers)) > ALLOWED_MAX:
            return f"senders and deployers may list at most {ALLOWED_MAX} accounts each"
        if self.owner and not self.producer:
            return "a chain without a producer can't have an owner"
        if _NOBODY in (self.producer, self.owner):
            return "producer and owner must not be the zero address, whose key nobody has"
        return ""

    def _fault_of_fee_rules(self) -> str:
        if len(self.denied_senders) > ALLOWED_MAX:
            return f"denied_senders may list at most {ALLOWED_MAX} accounts"
        if self.senders and self.senders <= self.denied_senders:
            return "all allowed senders are denied, so nobody could send"
        if max(self.min_base_fee, self.fixed_base_fee) > PRICE_MAX:
            return f"min_base_fee and fixed_base_fee must be at most {PRICE_MAX}"
        if 0 < self.fixed_base_fee < self.min_base_fee:
            return (
                f"fixed_base_fee must not be below min_base_fee: {self.fixed_base_fee} is less than "
                f"the lowest base fee, {self.min_base_fee}"
            )
        return ""

    def encode(self) -> bytes:
        """rlp([since, fork, gas limit, transaction gas limit, coinbase, history since]).

        Unless they are Ethereum's, the code size limit, [sender …] and [deployer …] follow. With a producer they
        always do, and so do the producer, the owner and the appointment. If shards share their gas, a 1 follows.
        Each later field that hasn't its default follows as [name, number], such as ["spread", 1] or ["revision", 1],
        or as [name, [account …]].
        """
        return _encode_rules(self)

    @classmethod
    def from_item(cls, item: rlp.Item) -> ChainRules:
        """Read decoded rules. Raises InvalidInput, and UnknownRules whatever comes before a later revision."""
        match item:
            case [*_, [b"revision", number]] if rlp.scalar(number, bits=64) > LATEST_REVISION:
                raise UnknownRules(upgrade_advice(rlp.scalar(number), LATEST_REVISION))
        item, named = _split_named(item, cls)
        return cls._from_positions(item)._replace(**named)

    @classmethod
    def _from_positions(cls, item: rlp.Item) -> ChainRules:
        if isinstance(item, list) and len(item) in (7, 10) and item[-1] == b"\1":
            return cls._from_positions(item[:-1])._replace(shares_gas=True)
        if not isinstance(item, list) or len(item) not in (6, 9, 12):
            raise InvalidInput("the rules of a block have six, nine or twelve fields")
        change = RuleChange.from_item(item[:5] + item[6:11])
        appointment = item[11] if len(item) == 12 else b""
        if None in change[: min(len(item), 10) - 1] or not isinstance(appointment, bytes):
            raise InvalidInput("the rules of a block lack a value")
        history_since = Epoch(rlp.scalar(item[5], bits=64))
        rules = cls(
            change.block, history_since=history_since, appointment=appointment, **change.values
        )
        if len(item) == 9 and rules.permissions == USUAL_PERMISSIONS:
            raise InvalidInput("the rules of a block are Ethereum's, and say so")
        return rules


class _ChangeTuple(NamedTuple):
    block: Epoch
    """The first block that has the new values."""

    fork: Fork | None = None
    gas_limit: Gas | None = None
    transaction_gas_limit: Gas | None = None
    coinbase: Recipient | None = None
    code_size_limit: int | None = None
    senders: AllowList | None = None
    deployers: AllowList | None = None
    producer: Recipient | None = None
    owner: Recipient | None = None
    spread_contracts: bool | None = None


class RuleChange(NamedOnly, _ChangeTuple):
    """New values for some rules. The others are None, and stay as they are by then."""

    named_only = tuple(_LATER_RULES)
    base_fee_doubling_s: int | None = None
    min_base_fee: int | None = None
    fixed_base_fee: int | None = None
    denied_senders: frozenset[Recipient] | None = None

    @property
    def revision(self) -> int:
        """The oldest revision whose blocks can record it."""
        return max((_LATER_RULES.get(name, 0) for name in self.values), default=0)

    @property
    def values(self) -> dict[str, Any]:
        """The new values, by the names of their rules."""
        named = self._asdict().items()
        return {name: value for name, value in named if value is not None and name != "block"}

    def encode(self) -> bytes:
        """rlp([block, fork, gas limit, transaction gas limit, coinbase]). What stays is an empty string.

        If one of them changes, the code size limit, [sender …] and [deployer …] follow. If the producer or
        the owner changes, all five do. Each later field that changes follows as [name, number].
        """
        keys = _encode_keys(self.producer, self.owner)
        rest = _encode_rest(*self[5:8]) if keys or self[5:8] != (None, None, None) else b""
        return rlp.wrap_list(_encode_fields(*self[:5]) + rest + keys + _encode_named(self))

    @classmethod
    def from_item(cls, item: rlp.Item) -> RuleChange:
        """Read a decoded change. Raises InvalidInput."""
        item, named = _split_named(item, cls)
        if not isinstance(item, list) or len(item) not in (5, 8, 10):
            raise InvalidInput("a change of rules has five, eight or ten fields")
        if item[5:] == [b""] * 3 or item[8:] == [b""] * 2:
            raise InvalidInput("a change of rules ends with fields that say nothing")
        block, name, gas_limit, transaction_gas_limit, coinbase = item[:5]
        code_size_limit, senders, deployers = item[5:8] or [b""] * 3
        producer, owner = item[8:] or [b""] * 2
        fork = next((fork for fork in FORKS if fork.encode() == name), None)
        if fork is None and name != b"":
            raise InvalidInput("the rules name an unknown fork")
        return cls(
            Epoch(rlp.scalar(block, bits=64)),
            fork,
            Gas(rlp.scalar(gas_limit, bits=64)) or None,
            Gas(rlp.scalar(transaction_gas_limit, bits=64)) or None,
            _decode_account(coinbase, "a coinbase"),
            rlp.scalar(code_size_limit, bits=64) or None,
            _decode_allowed(senders),
            _decode_allowed(deployers),
            _decode_account(producer, "a producer"),
            _decode_account(owner, "an owner"),
            **named,
        )


_NAMED: Final = {
    "spread_contracts": b"spread",
    **{name: name.encode() for name in (*_LATER_RULES, "revision")},
}
"""The fields that are encoded with a name, in their order. No name may have 20 bytes, as an allowed account has.
The revision is last, where every release looks for it."""

_DEFAULTS: Final[dict[type, dict[str, Any]]] = {
    kind: kind._field_defaults | {name: getattr(kind, name) for name in kind.named_only}
    for kind in (ChainRules, RuleChange)
}


def rules_in_force(named: ChainRules | None, first: ChainRules) -> ChainRules:
    """The rules of any block: those that it names, or else the first ones, which the genesis file gives."""
    return first if named is None else named


def revision_of(rules: ChainRules | None) -> int:
    """The revision of a block that names these rules."""
    return 0 if rules is None else rules.revision


def upgrade_advice(revision: int, known: int) -> str:
    """What a node is told, or says, when the chain has a revision that it doesn't know."""
    return (
        f"the chain goes on with revision {revision} of the rules, and this node knows only revision {known}. "
        "Nothing is wrong with the chain: this node must be upgraded, with all its processes"
    )


def data_format_of(rules: ChainRules | None) -> int:
    """The oldest data format that can hold a block with these rules."""
    return FIRST_FORMAT if rules is None else TRUE_BLOCKS_FORMAT + rules.revision


def mark_for(rules: ChainRules | None) -> dict[bytes, bytes | None]:
    """The row that makes all releases refuse a database that would misread these rules in it."""
    return {} if rules is None else {FORMAT_ROW: b"%d" % data_format_of(rules)}


def encode_rules(rules: ChainRules | None) -> bytes:
    """The rules that a block names, for a message or a row; b"" if it names none."""
    return b"" if rules is None else rules.encode()


@lru_cache(maxsize=UPCOMING_CHANGES_MAX)
def decode_rules(encoded: bytes) -> ChainRules | None:
    """Read what `encode_rules` wrote. Raises InvalidInput. This is cached, because every call brings its rules."""
    return ChainRules.from_item(rlp.decode_list(encoded)) if encoded else None


def with_change(
    rules: ChainRules, upcoming: Iterable[RuleChange], wanted: RuleChange
) -> tuple[RuleChange, ...]:
    """The changes that follow `rules`, with one more. Raises Rejected if the rules of any block would be invalid.

    Changes for one block are joined, and values that change nothing are left out. So a change can be withdrawn by
    asking for the old values at its block. What it edits in a list is carried into the later ones (`list_edits`).
    """
    by_block = {change.block: change for change in upcoming}
    for name in LISTS:
        if (new := getattr(wanted, name)) is not None:
            scheduled = {block: getattr(change, name) for block, change in by_block.items()}
            later = carried(name, getattr(rules, name), scheduled, wanted.block, new)
            by_block |= {at: by_block[at]._replace(**{name: it}) for at, it in later.items()}
    by_block[wanted.block] = by_block.get(wanted.block, wanted)._replace(**wanted.values)
    kept = []
    for block in sorted(by_block):
        values = by_block[block].values.items()
        news = {name: value for name, value in values if value != getattr(rules, name)}
        if news:
            kept.append(RuleChange(block, **news))
            check_change(rules, kept[-1])
            rules = rules.changed(kept[-1])
    if len(kept) > UPCOMING_CHANGES_MAX:
        raise Rejected(f"at most {UPCOMING_CHANGES_MAX} changes can wait for their blocks")
    return tuple(kept)


def check_change(rules: ChainRules, change: RuleChange) -> None:
    """Raise Rejected unless a chain with these rules can make the change."""
    after = rules.changed(change)
    if change.revision > rules.revision:
        later = (name for name in change.values if _LATER_RULES.get(name, 0) > rules.revision)
        raise Rejected(
            f"rules for {', '.join(later)} need revision {change.revision} of the rules, "
            "which begins once every process is upgraded and connected"
        )
    if FORKS.index(after.fork) < FORKS.index(rules.fork):
        raise Rejected(
            f"block {change.block} can't go back from {rules.fork} to {after.fork}: "
            "accounts and contracts may rely on the later fork by then"
        )
    if fault := after.fault_of_gas_limits():
        raise Rejected(
            f"{fault}, but block {change.block} would have gas_limit {after.gas_limit} "
            f"and transaction_gas_limit {after.transaction_gas_limit}"
        )
    if fault := after.fault():
        raise Rejected(fault)


@lru_cache(maxsize=UPCOMING_CHANGES_MAX)
def _permissions_of(rules: ChainRules) -> Permissions:
    """Cached, because every call needs them."""
    lists = rules.senders, rules.deployers
    return Permissions(rules.code_size_limit, *lists, denied_senders=rules.denied_senders)


@lru_cache(maxsize=UPCOMING_CHANGES_MAX)
def _encode_rules(rules: ChainRules) -> bytes:
    """Cached, because allow-lists can be long."""
    keys = _encode_keys(rules.producer, rules.owner)
    is_usual = not keys and rules.permissions[:] == USUAL_PERMISSIONS[:]
    rest = b"" if is_usual else _encode_rest(*rules.permissions)
    if keys:
        rest += keys + rlp.encode_bytes(rules.appointment)
    if rules.shares_gas:
        rest += b"\1"
    rest += _encode_named(rules)
    return rlp.wrap_list(
        _encode_fields(*rules[:5]) + rlp.encode_scalar(rules.history_since) + rest
    )


def _encode_named(values: ChainRules | RuleChange) -> bytes:
    defaults = _DEFAULTS[type(values)]
    return b"".join(
        rlp.encode([tag, _item_of(getattr(values, name))])
        for name, tag in _NAMED.items()
        if name in defaults and getattr(values, name) != defaults[name]
    )


def _item_of(value: int | frozenset[Recipient]) -> rlp.Item:
    return rlp.scalar_bytes(int(value)) if isinstance(value, int) else [*sorted(value)]


def _split_named(item: rlp.Item, kind: type) -> tuple[rlp.Item, dict[str, Any]]:
    """A list without the named fields at its end, and their values. Raises InvalidInput."""
    values: dict[str, Any] = {}
    defaults = _DEFAULTS[kind]
    for name, tag in reversed(_NAMED.items()):
        match item:
            case [*earlier, [found, given]] if found == tag and name in defaults:
                usual = _DEFAULTS[ChainRules][name]
                is_flag, is_list = isinstance(usual, bool), isinstance(usual, frozenset)
                value = _decode_allowed(given) if is_list else rlp.scalar(given, bits=64)
                if value in (None, defaults[name]) or (is_flag and value not in (0, 1)):
                    raise InvalidInput(f"the rules can't name {name} {value}")
                item, values[name] = earlier, bool(value) if is_flag else value
    return item, values


def _encode_rest(
    code_size_limit: int | None, senders: AllowList | None, deployers: AllowList | None
) -> bytes:
    lists: Iterable[rlp.Item] = (
        b"" if each is None else [*sorted(each)] for each in (senders, deployers)
    )
    return rlp.encode_scalar(code_size_limit or 0) + b"".join(map(rlp.encode, lists))


def _encode_keys(producer: Recipient | None, owner: Recipient | None) -> bytes:
    if not (producer or owner):
        return b""
    return rlp.encode_bytes(producer or b"") + rlp.encode_bytes(owner or b"")


def _decode_account(item: rlp.Item, name: str) -> Recipient | None:
    if not isinstance(item, bytes) or len(item) not in (0, RECIPIENT_BYTES):
        raise InvalidInput(f"{name} has 20 bytes")
    return Recipient(item) or None


def _decode_allowed(item: rlp.Item) -> AllowList | None:
    if item == b"":
        return None
    accounts = [each for each in item if isinstance(each, bytes) and len(each) == RECIPIENT_BYTES]
    if sorted(set(accounts)) != item:
        raise InvalidInput("an allow-list has accounts of 20 bytes, in ascending order")
    return frozenset(map(Recipient, accounts))


def _encode_fields(
    block: Epoch,
    fork: Fork | None,
    gas_limit: Gas | None,
    transaction_gas_limit: Gas | None,
    coinbase: Recipient | None,
) -> bytes:
    return (
        rlp.encode_scalar(block)
        + rlp.encode_bytes((fork or "").encode())
        + rlp.encode_scalar(gas_limit or 0)
        + rlp.encode_scalar(transaction_gas_limit or 0)
        + rlp.encode_bytes(coinbase or b"")
    )
