"""The rules of a chain that can change at a block: its fork, its gas limits and its coinbase.

The genesis file gives the first rules. A root block *records* a change, together with the later block from which it
holds. Every root block lists the changes that are still to come, so the rules of a block follow from its parent
alone. Root blocks and shard blocks also name their own rules, so that each can be executed without any other.

A block that names its rules is a *true block*: its transactions are listed in the order of their execution, and its
roots are Ethereum's over that list (`serial_order`). Block 0 and the blocks of data format 5 name none. They have the
rules of the genesis file, and list their transactions by shard.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from typing import Any, Final, NamedTuple

from quarkparsec.chain.fork import FORKS, Fork
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.limits import BLOCK_GAS_MAX, OSAKA_BLOCK_GAS_MAX, OSAKA_TRANSACTION_GAS_MAX
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Gas, Recipient

UPCOMING_CHANGES_MAX: Final = 16
"""Changes that wait for their blocks. Every root block lists them."""

TRANSACTION_GAS_MIN: Final = 21_000
"""The lowest limit that still lets a payment through."""


class ChainRules(NamedTuple):
    """The rules of some consecutive blocks."""

    since: Epoch
    """The first of these blocks."""

    fork: Fork
    gas_limit: Gas
    """Of one shard's block."""

    transaction_gas_limit: Gas
    coinbase: Recipient
    history_since: Epoch = Epoch(0)
    """The first block that has the history contract (EIP-2935); 0 if none has it yet."""

    def changed(self, change: RuleChange) -> ChainRules:
        """The rules from the block of a change on."""
        rules = self._replace(since=change.block, **change.values)
        if rules.history_since or rules.fork == "cancun":
            return rules
        return rules._replace(history_since=change.block)

    def made_true(self, block: Epoch) -> ChainRules:
        """The rules of the first true block of a chain that has had these so far."""
        return self.changed(RuleChange(block))

    def fault(self) -> str:
        """Why no chain can have these rules; "" if one can."""
        is_osaka = self.fork == "osaka"
        if not TRANSACTION_GAS_MIN <= self.transaction_gas_limit <= self.gas_limit:
            return f"transaction_gas_limit must be between {TRANSACTION_GAS_MIN} and gas_limit"
        if is_osaka and self.gas_limit > OSAKA_BLOCK_GAS_MAX:
            return f"gas_limit must be at most {OSAKA_BLOCK_GAS_MAX} under osaka (EIP-7934)"
        if self.gas_limit > BLOCK_GAS_MAX:
            return f"gas_limit must be at most {BLOCK_GAS_MAX}"
        if is_osaka and self.transaction_gas_limit > OSAKA_TRANSACTION_GAS_MAX:
            most = OSAKA_TRANSACTION_GAS_MAX
            return f"transaction_gas_limit must be at most {most} under osaka (EIP-7825)"
        return ""

    def encode(self) -> bytes:
        """rlp([since, fork, gas limit, transaction gas limit, coinbase, history since])."""
        return rlp.wrap_list(_encode_fields(*self[:5]) + rlp.encode_scalar(self.history_since))

    @classmethod
    def from_item(cls, item: rlp.Item) -> ChainRules:
        """Read decoded rules. Raises InvalidInput."""
        if not isinstance(item, list) or len(item) != len(cls._fields):
            raise InvalidInput("the rules of a block have six fields")
        since, fork, gas_limit, transaction_gas_limit, coinbase = RuleChange.from_item(item[:5])
        if not (fork and gas_limit and transaction_gas_limit and coinbase):
            raise InvalidInput("the rules of a block lack a value")
        history_since = Epoch(rlp.scalar(item[5], bits=64))
        return cls(since, fork, gas_limit, transaction_gas_limit, coinbase, history_since)


class RuleChange(NamedTuple):
    """New values for some rules. The others are None, and stay as they are by then."""

    block: Epoch
    """The first block that has the new values."""

    fork: Fork | None = None
    gas_limit: Gas | None = None
    transaction_gas_limit: Gas | None = None
    coinbase: Recipient | None = None

    @property
    def values(self) -> dict[str, Any]:
        """The new values, by the names of their rules."""
        named = zip(self._fields[1:], self[1:], strict=True)
        return {name: value for name, value in named if value is not None}

    def encode(self) -> bytes:
        """rlp([block, fork, gas limit, transaction gas limit, coinbase]). What stays is empty."""
        return rlp.wrap_list(_encode_fields(*self))

    @classmethod
    def from_item(cls, item: rlp.Item) -> RuleChange:
        """Read a decoded change. Raises InvalidInput."""
        if not isinstance(item, list) or len(item) != len(cls._fields):
            raise InvalidInput("a change of rules has five fields")
        block, name, gas_limit, transaction_gas_limit, coinbase = item
        fork = next((fork for fork in FORKS if fork.encode() == name), None)
        if fork is None and name != b"":
            raise InvalidInput("the rules name an unknown fork")
        if not isinstance(coinbase, bytes) or len(coinbase) not in (0, RECIPIENT_BYTES):
            raise InvalidInput("a coinbase has 20 bytes")
        return cls(
            Epoch(rlp.scalar(block, bits=64)),
            fork,
            Gas(rlp.scalar(gas_limit, bits=64)) or None,
            Gas(rlp.scalar(transaction_gas_limit, bits=64)) or None,
            Recipient(coinbase) or None,
        )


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
    asking for the old values at its block.
    """
    by_block = {change.block: change for change in upcoming}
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
    if FORKS.index(after.fork) < FORKS.index(rules.fork):
        raise Rejected(
            f"block {change.block} can't go back from {rules.fork} to {after.fork}: "
            "accounts and contracts may rely on the later fork by then"
        )
    if fault := after.fault():
        raise Rejected(
            f"{fault}, but block {change.block} would have gas_limit {after.gas_limit} "
            f"and transaction_gas_limit {after.transaction_gas_limit}"
        )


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
