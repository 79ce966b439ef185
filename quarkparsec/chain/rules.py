"""The rules of a chain that can change at a block: fork, limits, fees, coinbase, permissions, producer and members.

The genesis file gives the first rules. A root block *records* a change, together with the later block from which it
holds. Every root block lists the changes that are still to come, so the rules of a block follow from its parent
alone. Root blocks and shard blocks also name their own rules, so that each can be executed without any other.

A block that names its rules is *in execution order* (`is_true`): its transactions are listed in the order of their
execution, and its roots are Ethereum's over that list (`serial_order`). Block 0 and the blocks of data format 5 name
none. They have the rules of the genesis file, and list their transactions by shard.

To add a rule, list it in `_LATER_RULES`, and give `ChainRules` and `RuleChange` an attribute with its default. It has
no position in their tuples, and is encoded by its name. docs/contributing.md has all steps.
"""

from collections.abc import Iterable
from functools import lru_cache
from typing import Any, Final, NamedTuple

from quarkparsec.chain.fork import FEATURES, FORKS, Fork
from quarkparsec.chain.list_edits import LISTS, carried, withdrawn_by
from quarkparsec.chain.members.quorum import Members, Quorum, has_approvers
from quarkparsec.chain.permissions import NOBODY
from quarkparsec.chain.permissions import USUAL_PERMISSIONS as USUAL_PERMISSIONS
from quarkparsec.chain.permissions import AllowList as AllowList
from quarkparsec.chain.permissions import Permissions as Permissions
from quarkparsec.chain.revisions import (
    ADMINS_SEND,
    APPROVERS,
    COLLECTED_FEES,
    DIRECT_MINTS,
    RESERVE_REFILLS,
)
from quarkparsec.chain.revisions import CHECKED_PLACEMENT as CHECKED_PLACEMENT
from quarkparsec.chain.revisions import CHILDREN_AT_HOME as CHILDREN_AT_HOME
from quarkparsec.chain.revisions import FEE_RULES as FEE_RULES
from quarkparsec.chain.revisions import LATEST_REVISION as LATEST_REVISION
from quarkparsec.chain.revisions import LIVE_SPREADING as LIVE_SPREADING
from quarkparsec.chain.revisions import MEMBERS_AND_ROLES as MEMBERS_AND_ROLES
from quarkparsec.chain.revisions import ONLY_GAS_DECIDES as ONLY_GAS_DECIDES
from quarkparsec.chain.revisions import RUNS_ANYWHERE as RUNS_ANYWHERE
from quarkparsec.chain.revisions import SHARED_CALLS as SHARED_CALLS
from quarkparsec.chain.revisions import upgrade_advice as upgrade_advice
from quarkparsec.chain.rule_values import ALLOWED_MAX as ALLOWED_MAX
from quarkparsec.chain.rule_values import CODE_SIZE_LIMIT_MAX as CODE_SIZE_LIMIT_MAX
from quarkparsec.chain.rule_values import PRICE_MAX as PRICE_MAX
from quarkparsec.chain.rule_values import TRANSACTION_GAS_MIN as TRANSACTION_GAS_MIN
from quarkparsec.chain.rule_values import (
    NamedField,
    decode_account,
    decode_accounts,
    encode_first_fields,
    encode_keys,
    encode_named,
    encode_permissions,
    split_named,
)
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput, Rejected, TransactionGasOutOfRange, UnknownRules
from quarkparsec.limits import BLOCK_GAS_MAX, CODE_BYTES_MAX
from quarkparsec.primitives.named_only import NamedOnly
from quarkparsec.types import Epoch, Gas, Recipient
from quarkparsec.versions import FIRST_FORMAT, FORMAT_ROW, TRUE_BLOCKS_FORMAT

UPCOMING_CHANGES_MAX: Final = 16
"""The most changes that can be scheduled at a time. Every root block lists them."""

USUAL_DOUBLING_S: Final = 72
"""The doubling time of a new chain's base fee. Ethereum's, an eighth more in every 12 s, is 70.6 s."""

_LATER_RULES: Final = {
    "base_fee_doubling_s": FEE_RULES,
    "min_base_fee": FEE_RULES,
    "fixed_base_fee": FEE_RULES,
    "denied_senders": FEE_RULES,
    "sender_roles": MEMBERS_AND_ROLES,
    "deployer_roles": MEMBERS_AND_ROLES,
    "role_admins": MEMBERS_AND_ROLES,
    "members": MEMBERS_AND_ROLES,
    "threshold": MEMBERS_AND_ROLES,
    "reserve_refills": RESERVE_REFILLS,
    "direct_mints": DIRECT_MINTS,
    "children_at_home": CHILDREN_AT_HOME,
    "live_spreading": LIVE_SPREADING,
    "collect_base_fee": COLLECTED_FEES,
}
"""The rules without a position in the tuple, in the order of their encoding → the revision that introduced each."""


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
    """The address whose key signs the blocks (`signed`); None if they are unsigned."""

    owner: Recipient | None = None
    """The address whose key can appoint another producer."""

    appointment: bytes = b""
    """The signatures of the owner or the members, if these rules began with an appointment (`signed.numbered`)."""

    shares_gas: bool = False
    """Whether `gas_limit` is also that of all shards together. Only the user of a development chain chooses that."""

    spread_contracts: bool = False
    """Whether transactions can create spread contracts. Those that exist stay spread without it."""

    revision: int = 0
    """The version of the rules (`revisions`). It never falls. A chain without members raises it by itself."""


class ChainRules(NamedOnly, _RulesTuple):
    """The rules that are in force from the block `since` until the next change."""

    named_only = (*_LATER_RULES, "members_since", "proposals")

    base_fee_doubling_s: int = 0
    """The time in which a full cluster doubles the base fee (`load`). With 0, the fee moves with every block."""

    min_base_fee: int = 0
    """The lowest base fee, in wei; 0 for the usual one (`fees`)."""

    fixed_base_fee: int = 0
    """The base fee of every block, in wei; 0 if it moves."""

    denied_senders: frozenset[Recipient] = frozenset()
    """The accounts that may send nothing, even if they are among the `senders`."""

    sender_roles: bool = False
    """Whether only `senders`, `role_admins` and accounts with a role may send (`permissions.roles`)."""

    deployer_roles: bool = False
    """Whether only `deployers` and accounts with a role may create contracts."""

    role_admins: frozenset[Recipient] = frozenset()
    """The accounts that become admins of a contract of roles by calling it. The first such call creates it."""

    members: Members = ()
    """The organisations that certify the blocks, and approve all changes of the rules (`members`)."""

    threshold: int = 0
    """How many of the members must sign."""

    reserve_refills: int = 0
    """The number of the last refill of the minter's reserve that is allowed (`runners.permits`)."""

    direct_mints: bool = False
    """Whether the minter only adds to a balance. Otherwise its payment is an ordinary call, which runs code."""

    children_at_home: bool = False
    """Whether the contracts that a call creates get their home keys, and not the call's (`contract_keys`)."""

    live_spreading: bool = False
    """Whether the producer may begin to spread an existing contract (`live_spreading`)."""

    collect_base_fee: bool = False
    """Whether the coinbase gets the base fee, too. Otherwise that is burned (`fees`)."""

    members_since: Epoch = Epoch(0)
    """The first block with these members and this threshold."""

    proposals: int = 0
    """How many changes the members have approved so far.

    Each proposal names the next number, which prevents replays.
    """

    @property
    def quorum(self) -> Quorum:
        """The members and their threshold."""
        return Quorum(self.members, self.threshold, self.members_since)

    @property
    def has_lists(self) -> bool:
        """Whether the rules list any accounts, and so can have a long encoding."""
        return any(
            (self.senders, self.deployers, self.denied_senders, self.role_admins, self.members)
        )

    @property
    def later_rules(self) -> set[str]:
        """The names of the rules that revisions have added (`_LATER_RULES`), unless they have their defaults."""
        return {name for name in _LATER_RULES if getattr(self, name) != getattr(ChainRules, name)}

    @property
    def least_base_fee(self) -> int:
        """The fixed base fee, or else the minimum that the operator has set; 0 if there is neither."""
        return self.fixed_base_fee or self.min_base_fee

    def block_gas_limit(self, shard_count: int) -> Gas:
        """Return the gas limit of a root block with `shard_count` shards."""
        return Gas(self.gas_limit * (1 if self.shares_gas else shard_count))

    @property
    def permissions(self) -> Permissions:
        """The rules that say who may send and deploy, and how much code."""
        return _permissions_of(self)

    def changed(self, change: RuleChange) -> ChainRules:
        """Return the rules that are in force from `change.block` on, with `change` applied."""
        values = {_RULE_NAMES.get(name, name): value for name, value in change.values.items()}
        rules = self._replace(since=change.block, appointment=b"", **values)
        if change.approval:
            rules = rules._replace(proposals=self.proposals + 1)
        if rules.quorum != self.quorum:  # the members take the owner's place
            rules = rules._replace(members_since=change.block, owner=None)
        if rules.history_since or not FEATURES[rules.fork].has_history_contract:
            return rules
        return rules._replace(history_since=change.block)

    def made_true(self, block: Epoch) -> ChainRules:
        """Return these genesis rules as they appear in `block`, the chain's first block that names its rules."""
        return self.changed(RuleChange(block))

    def revised(self, block: Epoch, revision: int = LATEST_REVISION) -> ChainRules:
        """Return these rules with their revision, which is like a hard fork's number, raised from `block` on.

        They stay unchanged if they have reached `revision` already.
        """
        if revision <= self.revision:
            return self
        rules = self if self.since == block else self.changed(RuleChange(block))
        # The contracts of an older chain may rely on the minter's call, so that needs a change of rules.
        if block == 1 and revision >= DIRECT_MINTS:
            rules = rules._replace(direct_mints=True)
        return rules._replace(revision=revision)

    def appointed(
        self, block: Epoch, producer: Recipient, signature: bytes, quorum: Quorum | None = None
    ) -> ChainRules:
        """Return the rules from `block` on, after the owner or the members have appointed `producer`.

        `signature` becomes their `appointment`. `quorum` has the new members, if the appointment changes them.
        """
        members, threshold, _ = quorum or self.quorum
        change = RuleChange(block, producer=producer, members=members, threshold=threshold)
        return self.changed(change)._replace(appointment=signature)

    def fault(self) -> str:
        """Return why these rules are invalid, or "" if they are valid."""
        return (
            self.fault_of_gas_limits()
            or self._find_permissions_error()
            or self._find_fee_rules_error()
            or self._find_members_error()
            or ""
        )

    def fault_of_gas_limits(self) -> str:
        """Return why the two gas limits are invalid, or "" if they are valid."""
        return str(_find_gas_limits_error(self) or "")

    def _find_permissions_error(self) -> str | None:
        if not CODE_BYTES_MAX <= self.code_size_limit <= CODE_SIZE_LIMIT_MAX:
            return f"code_size_limit must be between {CODE_BYTES_MAX} and {CODE_SIZE_LIMIT_MAX}"
        if max(len(self.senders), len(self.deployers)) > ALLOWED_MAX:
            return f"senders and deployers may list at most {ALLOWED_MAX} accounts each"
        if self.owner and not self.producer:
            return "a chain without a producer can't have an owner"
        if NOBODY in (self.producer, self.owner):
            return "producer and owner must not be the zero address, whose key nobody has"
        return None

    def _find_members_error(self) -> str | None:
        if self.members and not self.producer:
            return "a chain without a producer can't have members"
        if self.members and self.owner:
            return "a chain with members can't have an owner: they appoint its producer together"
        if 0 < self.revision < APPROVERS and has_approvers(self.members):  # a genesis file has 0
            return f"approvers need revision {APPROVERS} of the rules; switch to that first"
        return self.quorum.find_error(self.producer)

    def _find_fee_rules_error(self) -> str | None:
        """Return why the base fee bounds, the deny-list or `role_admins` are invalid, or None if they are valid."""
        for name in ("denied_senders", "role_admins"):
            if len(getattr(self, name)) > ALLOWED_MAX:
                return f"{name} may list at most {ALLOWED_MAX} accounts"
        if self.senders and self.senders <= self.denied_senders and not self.sender_roles:
            return "all allowed senders are denied, so nobody could send"
        if max(self.min_base_fee, self.fixed_base_fee) > PRICE_MAX:
            return f"min_base_fee and fixed_base_fee must be at most {PRICE_MAX}"
        if 0 < self.fixed_base_fee < self.min_base_fee:
            return (
                f"fixed_base_fee must not be below min_base_fee: {self.fixed_base_fee} is less than "
                f"the lowest base fee, {self.min_base_fee}"
            )
        return None

    def encode(self) -> bytes:
        """Return rlp([since, fork, gas limit, transaction gas limit, coinbase, history since]), and optional fields.

        The code size limit, [sender …] and [deployer …] follow unless all three are Ethereum's. With a producer they
        always follow, and so do the producer, the owner and the appointment. If shards share their gas, a 1 follows.
        Each later field that differs from its default follows as [name, value], such as ["spread", 1] or ["revision",
        1] (`rule_values`).
        """
        return _encode_rules(self)

    @classmethod
    def from_item(cls, item: rlp.Item) -> ChainRules:
        """Read decoded rules. Raises InvalidInput.

        If their revision is later than this release knows, raises UnknownRules, whatever the other fields are.
        """
        match item:
            case [*_, [b"revision", number]] if rlp.scalar(number, bits=64) > LATEST_REVISION:
                raise UnknownRules(upgrade_advice(rlp.scalar(number), LATEST_REVISION))
        revision = split_named(item, _FIELDS[cls][-1:])[1].get("revision", 0)
        item, named = split_named(item, _fields_of(revision))
        named.setdefault("direct_mints", revision >= DIRECT_MINTS)
        return cls._from_positions(item)._replace(**named)

    @classmethod
    def _from_positions(cls, item: rlp.Item) -> ChainRules:
        """Read the positional fields of decoded rules, whose named fields have been split off.

        Raises InvalidInput.
        """
        if isinstance(item, list) and len(item) in (7, 10) and item[-1] == b"\1":
            return cls._from_positions(item[:-1])._replace(shares_gas=True)
        if not isinstance(item, list) or len(item) not in (6, 9, 12):
            raise InvalidInput("the rules of a block must have six, nine or twelve fields")
        change = RuleChange.from_item(item[:5] + item[6:11])
        appointment = item[11] if len(item) == 12 else b""
        if None in change[: min(len(item), 10) - 1] or not isinstance(appointment, bytes):
            raise InvalidInput("the rules of a block lack a value")
        history_since = Epoch(rlp.scalar(item[5], bits=64))
        rules = cls(
            change.block, history_since=history_since, appointment=appointment, **change.values
        )
        if len(item) == 9 and rules.permissions == USUAL_PERMISSIONS:
            raise InvalidInput(
                "non-canonical rules: permissions that are Ethereum's must be omitted"
            )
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
    """New values for some rules, from a given block on. A field that is None leaves its rule unchanged."""

    named_only = (*_LATER_RULES, "next_revision", "expires", "signatures", "approval")
    base_fee_doubling_s: int | None = None
    min_base_fee: int | None = None
    fixed_base_fee: int | None = None
    denied_senders: frozenset[Recipient] | None = None
    sender_roles: bool | None = None
    deployer_roles: bool | None = None
    role_admins: frozenset[Recipient] | None = None
    members: Members | None = None
    threshold: int | None = None
    reserve_refills: int | None = None
    direct_mints: bool | None = None
    children_at_home: bool | None = None
    live_spreading: bool | None = None
    collect_base_fee: bool | None = None

    next_revision: int | None = None
    """The revision to which a chain with members switches."""

    expires: int | None = None
    """The time from which no block can record this change as a proposal, in seconds since 1970."""

    signatures: bytes | None = None
    """The members' signatures of this change as a proposal, concatenated (`members.proposals`)."""

    approval: bytes | None = None
    """The encoded proposal, with the members' signatures, that was recorded in the block just before `block`."""

    @property
    def revision(self) -> int:
        """The oldest revision whose blocks can record this change."""
        return max((_LATER_RULES.get(name, 0) for name in self.values), default=0)

    @property
    def values(self) -> dict[str, Any]:
        """The new values, by the names of their rules."""
        named = self._asdict().items()
        return {
            name: value
            for name, value in named
            if value is not None and name not in _METADATA_FIELDS
        }

    def encode(self) -> bytes:
        """Return rlp([block, fork, gas limit, transaction gas limit, coinbase]), and optional fields.

        An unchanged rule is an empty string. The code size limit, [sender …] and [deployer …] follow if one of them
        changes. If the producer or the owner changes, those three follow, and then these two. Each later field that
        changes follows as [name, value].
        """
        keys = encode_keys(self.producer, self.owner)
        rest = encode_permissions(*self[5:8]) if keys or self[5:8] != (None, None, None) else b""
        named = encode_named(self, _FIELDS[RuleChange])
        return rlp.wrap_list(encode_first_fields(*self[:5]) + rest + keys + named)

    @classmethod
    def from_item(cls, item: rlp.Item) -> RuleChange:
        """Read a decoded change. Raises InvalidInput."""
        item, named = split_named(item, _FIELDS[cls])
        if not isinstance(item, list) or len(item) not in (5, 8, 10):
            raise InvalidInput("a change of rules must have five, eight or ten fields")
        if item[5:] == [b""] * 3 or item[8:] == [b""] * 2:
            raise InvalidInput(
                "non-canonical change of rules: trailing empty fields must be omitted"
            )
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
            decode_account(coinbase, "a coinbase"),
            rlp.scalar(code_size_limit, bits=64) or None,
            decode_accounts(senders),
            decode_accounts(deployers),
            decode_account(producer, "a producer"),
            decode_account(owner, "an owner"),
            **named,
        )


_TAGS: Final = {
    "spread_contracts": b"spread",
    **{
        name: name.encode()
        for name in (*ChainRules.named_only, *RuleChange.named_only, "revision")
    },
}
"""The fields that are encoded as [tag, value], in their order → their tags.

No tag may have 20 bytes, or the pair could be mistaken for a list of accounts. The revision is last, where every
release looks for it.
"""

_DEFAULTS: Final[dict[type, dict[str, Any]]] = {
    kind: kind._field_defaults | {name: getattr(kind, name) for name in kind.named_only}
    for kind in (ChainRules, RuleChange)
}

_CHANGE_KINDS: Final[dict[str, Any]] = {
    "next_revision": 0,
    "expires": 0,
    "signatures": b"",
    "approval": b"",
}
_KINDS: Final = _DEFAULTS[ChainRules] | _CHANGE_KINDS
"""A value of the right kind for each field that is encoded with a name."""

_FIELDS: Final = {
    kind: [
        NamedField(name, tag, usual[name], _KINDS[name])
        for name, tag in _TAGS.items()
        if name in usual
    ]
    for kind, usual in _DEFAULTS.items()
}

_METADATA_FIELDS: Final = ("block", "expires", "signatures", "approval")
"""The fields of a change that aren't values of rules."""

_RULE_NAMES: Final = {"next_revision": "revision"}
"""The fields of a change that have another name than their rule."""


def rules_in_force(named: ChainRules | None, first: ChainRules) -> ChainRules:
    """Return the rules of a block: `named`, those that it names, or else `first`, those of the genesis file."""
    return first if named is None else named


def revision_of(rules: ChainRules | None) -> int:
    """Return the revision of a block that names `rules`, or 0 if it names none."""
    return 0 if rules is None else rules.revision


def data_format_of(rules: ChainRules | None) -> int:
    """Return the oldest data format that can hold a block with `rules`."""
    return FIRST_FORMAT if rules is None else TRUE_BLOCKS_FORMAT + rules.revision


def mark_for(rules: ChainRules | None) -> dict[bytes, bytes | None]:
    """Return the write that marks a database with the data format that `rules` need, so that older releases refuse
    it."""
    return {} if rules is None else {FORMAT_ROW: b"%d" % data_format_of(rules)}


def encode_rules(rules: ChainRules | None) -> bytes:
    """Encode the rules that a block names, for a message or a row. Returns b"" if `rules` is None."""
    return b"" if rules is None else rules.encode()


@lru_cache(maxsize=UPCOMING_CHANGES_MAX)
def decode_rules(encoded: bytes) -> ChainRules | None:
    """Read what `encode_rules` wrote. Raises InvalidInput. This is cached, because every call brings its rules."""
    return ChainRules.from_item(rlp.decode_list(encoded)) if encoded else None


def with_change(
    rules: ChainRules, upcoming: Iterable[RuleChange], wanted: RuleChange
) -> tuple[RuleChange, ...]:
    """Return the schedule `upcoming` with the change `wanted` merged in. `rules` are those in force before it.

    Changes for one block are merged, and values that change nothing are dropped. So a change can be withdrawn by
    requesting the old values at its block. An edit of a list is carried into the later lists (`list_edits`). Raises
    Rejected if the rules of any block would be invalid.
    """
    cleared = dict.fromkeys(withdrawn_by(wanted.values))
    by_block = {
        change.block: change._replace(**cleared) if change.block > wanted.block else change
        for change in upcoming
    }
    for name in LISTS:
        if (new := getattr(wanted, name)) is not None:
            scheduled = {block: getattr(change, name) for block, change in by_block.items()}
            later = carried(name, getattr(rules, name), scheduled, wanted.block, new)
            by_block |= {
                block: by_block[block]._replace(**{name: accounts})
                for block, accounts in later.items()
            }
    by_block[wanted.block] = by_block.get(wanted.block, wanted)._replace(**wanted.values)
    kept = []
    for block in sorted(by_block):
        values = by_block[block].values.items()
        differing = {
            name: value
            for name, value in values
            if value != getattr(rules, _RULE_NAMES.get(name, name))
        }
        if differing:
            kept.append(RuleChange(block, **differing))
            check_change(rules, kept[-1])
            rules = rules.changed(kept[-1])
    if len(kept) > UPCOMING_CHANGES_MAX:
        raise Rejected(f"at most {UPCOMING_CHANGES_MAX} changes can wait for their blocks")
    return tuple(kept)


def check_change(rules: ChainRules, change: RuleChange) -> None:
    """Raise Rejected unless a chain with `rules` can make `change`."""
    after = rules.changed(change)
    if change.revision > rules.revision:
        later = (name for name in change.values if _LATER_RULES.get(name, 0) > rules.revision)
        when = (
            f"the members approve `change-rules --revision {change.revision}`"
            if rules.members
            else "every process is upgraded and connected"
        )
        raise Rejected(
            f"rules for {', '.join(later)} need revision {change.revision} of the rules, "
            f"which begins once {when}"
        )
    if FORKS.index(after.fork) < FORKS.index(rules.fork):
        raise Rejected(
            f"block {change.block} can't go back from {rules.fork} to {after.fork}: "
            "accounts and contracts may rely on the later fork by then"
        )
    if reason := _find_governance_error(rules, change):
        raise Rejected(reason)
    if error := _find_gas_limits_error(after):
        raise type(error)(
            f"{error}, but block {change.block} would have gas_limit {after.gas_limit} "
            f"and transaction_gas_limit {after.transaction_gas_limit}"
        )
    if reason := after.fault():
        raise Rejected(reason)


def _find_gas_limits_error(rules: ChainRules) -> Rejected | None:
    features, fork = FEATURES[rules.fork], rules.fork
    if not TRANSACTION_GAS_MIN <= rules.transaction_gas_limit <= rules.gas_limit:
        return TransactionGasOutOfRange(
            f"transaction_gas_limit must be between {TRANSACTION_GAS_MIN} and gas_limit"
        )
    if rules.gas_limit > (most := features.block_gas_max):
        why = f" under {fork} (EIP-7934)" if most < BLOCK_GAS_MAX else ""
        return Rejected(f"gas_limit must be at most {most}{why}")
    if rules.transaction_gas_limit > (most := features.transaction_gas_max):
        return TransactionGasOutOfRange(
            f"transaction_gas_limit must be at most {most} under {fork} (EIP-7825)"
        )
    return None


def _find_governance_error(rules: ChainRules, change: RuleChange) -> str | None:
    """Return why `change` can't alter the members, the owner, the revision or the roles, or None if it can."""
    if rules.members and change.members == ():
        return "a chain that has members can't lose them all"
    if change.owner and (change.members or rules.members):
        return "a chain with members can't have an owner: they appoint its producer together"
    if change.next_revision is not None and not rules.members:
        return "a chain without members raises its revision by itself"
    if change.next_revision is not None and change.next_revision < rules.revision:
        return f"the revision can't fall from {rules.revision} to {change.next_revision}"
    if (change.sender_roles or change.deployer_roles) and not rules.changed(change).role_admins:
        return "nobody could give a role, because role_admins names no account"
    return None


@lru_cache(maxsize=UPCOMING_CHANGES_MAX)
def _permissions_of(rules: ChainRules) -> Permissions:
    """Build the `Permissions` of `rules`. Cached, because every call needs them."""
    further = {name: getattr(rules, name) for name in Permissions.named_only}
    adds_admins = rules.senders and rules.revision >= ADMINS_SEND
    senders = rules.senders | rules.role_admins if adds_admins else rules.senders
    return Permissions(rules.code_size_limit, senders, rules.deployers, **further)


@lru_cache(maxsize=UPCOMING_CHANGES_MAX)
def _encode_rules(rules: ChainRules) -> bytes:
    """Implement `ChainRules.encode`. Cached, because allow-lists can be long."""
    keys = encode_keys(rules.producer, rules.owner)
    listed = rules.code_size_limit, rules.senders, rules.deployers
    rest = encode_permissions(*listed) if keys or listed != USUAL_PERMISSIONS[:] else b""
    if keys:
        rest += keys + rlp.encode_bytes(rules.appointment)
    if rules.shares_gas:
        rest += b"\1"
    rest += encode_named(rules, _fields_of(rules.revision))
    return rlp.wrap_list(
        encode_first_fields(*rules[:5]) + rlp.encode_scalar(rules.history_since) + rest
    )


def _fields_of(revision: int) -> list[NamedField]:
    """Return the tagged fields of rules with `revision`. From DIRECT_MINTS on, `direct_mints` defaults to true."""
    usual = {"direct_mints": revision >= DIRECT_MINTS}
    return [
        field._replace(default=usual.get(field.name, field.default))
        for field in _FIELDS[ChainRules]
    ]
