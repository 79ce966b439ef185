"""The RLP encoding of the values of rules. The type of a rule's default decides how its value is encoded."""

from collections.abc import Iterable, Sequence
from typing import Any, Final, NamedTuple

from quarkparsec.chain.fork import Fork
from quarkparsec.chain.members.quorum import ChainMember, Members
from quarkparsec.chain.permissions import AllowList
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Gas, Recipient

TRANSACTION_GAS_MIN: Final = 21_000
"""The lowest gas limit that a chain may set for a transaction: that of a plain payment."""

CODE_SIZE_LIMIT_MAX: Final = 122_880
"""The highest limit for a contract's code. With a constructor, so much still fits into a transaction."""

ALLOWED_MAX: Final = 1_000
"""Accounts in an allow-list, or in the deny-list. The rules travel with every block and every call."""

PRICE_MAX: Final = 2**63 - 1
"""The highest fixed or lowest base fee: about nine ether for a gas."""


Value = int | bytes | frozenset[Recipient] | Members

REFILL_BITS: Final = 72
"""The width of `reserve_refills`, whose limit grows with the chain. All other numbers of rules have 64 bits."""


class NamedField(NamedTuple):
    """A field that is encoded as [tag, value], unless it has its default."""

    name: str
    tag: bytes
    default: Value | None
    kind: Value
    """Any value of the field's type, which tells the decoder what to expect."""


def encode_named(values: object, fields: Sequence[NamedField]) -> bytes:
    """Encode [tag, value] for each of `fields` whose value in `values`, a `ChainRules` or `RuleChange`, isn't its
    default."""
    return b"".join(
        rlp.encode([tag, item_of(getattr(values, name))])
        for name, tag, default, _ in fields
        if getattr(values, name) != default
    )


def split_named(item: rlp.Item, fields: Sequence[NamedField]) -> tuple[rlp.Item, dict[str, Any]]:
    """Split the trailing [tag, value] pairs of `fields` off the list `item`.

    Returns the rest of the list, and the values by name. Raises InvalidInput.
    """
    values: dict[str, Any] = {}
    for name, tag, default, kind in reversed(fields):
        match item:
            case [*earlier, [found, given]] if found == tag:
                value = value_of(given, kind, REFILL_BITS if name == "reserve_refills" else 64)
                if value in (None, default):
                    raise InvalidInput(
                        f"the encoded rules have an invalid or redundant value for {name}: {value}"
                    )
                item, values[name] = earlier, value
    return item, values


def item_of(value: Value) -> rlp.Item:
    """Return the RLP item for a rule's value.

    That is a number or flag, bytes, [account …], or [[address, label] …], where an approver may follow a label.
    """
    if isinstance(value, int):
        return rlp.scalar_bytes(int(value))
    if isinstance(value, tuple):
        return [[member.address, member.label.encode(), *member.addresses[1:]] for member in value]
    return value if isinstance(value, bytes) else [*sorted(value)]


def value_of(item: rlp.Item, usual: Value, bits: int = 64) -> Any:
    """Read a value of the same type as `usual` from `item`. Returns None or raises InvalidInput if it has none."""
    if isinstance(usual, frozenset):
        return decode_accounts(item)
    if isinstance(usual, tuple):
        return _decode_members(item) if isinstance(item, list) else None
    if isinstance(usual, bytes):
        return item if isinstance(item, bytes) and item else None
    number = rlp.scalar(item, bits=bits)
    if isinstance(usual, bool):
        return bool(number) if number < 2 else None
    return number


def encode_permissions(
    code_size_limit: int | None, senders: AllowList | None, deployers: AllowList | None
) -> bytes:
    """Encode the three permissions as consecutive RLP fields. None becomes an empty string."""
    lists: Iterable[rlp.Item] = (
        b"" if accounts is None else [*sorted(accounts)] for accounts in (senders, deployers)
    )
    return rlp.encode_scalar(code_size_limit or 0) + b"".join(map(rlp.encode, lists))


def encode_keys(producer: Recipient | None, owner: Recipient | None) -> bytes:
    """Encode `producer` and `owner` as consecutive RLP fields, or return b"" if both are None."""
    if not (producer or owner):
        return b""
    return rlp.encode_bytes(producer or b"") + rlp.encode_bytes(owner or b"")


def encode_first_fields(
    block: Epoch,
    fork: Fork | None,
    gas_limit: Gas | None,
    transaction_gas_limit: Gas | None,
    coinbase: Recipient | None,
) -> bytes:
    """Encode the five RLP fields with which both rules and changes begin. None becomes an empty string."""
    return (
        rlp.encode_scalar(block)
        + rlp.encode_bytes((fork or "").encode())
        + rlp.encode_scalar(gas_limit or 0)
        + rlp.encode_scalar(transaction_gas_limit or 0)
        + rlp.encode_bytes(coinbase or b"")
    )


def decode_account(item: rlp.Item, name: str) -> Recipient | None:
    """Read an address, or None for an empty string. Raises InvalidInput, which calls the field `name`."""
    if not isinstance(item, bytes) or len(item) not in (0, RECIPIENT_BYTES):
        raise InvalidInput(f"{name} must have 20 bytes")
    return Recipient(item) or None


def decode_accounts(item: rlp.Item) -> frozenset[Recipient] | None:
    """Read a sorted list of addresses, or None for an empty string. Raises InvalidInput."""
    if item == b"":
        return None
    accounts = [
        element
        for element in item
        if isinstance(element, bytes) and len(element) == RECIPIENT_BYTES
    ]
    if sorted(set(accounts)) != item:
        raise InvalidInput("an allow-list must have accounts of 20 bytes, in ascending order")
    return frozenset(map(Recipient, accounts))


def _decode_members(items: list[rlp.Item]) -> Members:
    members = []
    for item in items:
        match item:
            case [bytes(address), bytes(label), *rest] if (
                len(address) == RECIPIENT_BYTES
                and label.isascii()
                and len(rest) <= 1
                and b"" not in rest
            ):
                approver = decode_account(rest[0], "an approver") if rest else None
                members.append(ChainMember(Recipient(address), label.decode(), approver=approver))
    if len(members) < len(items) or members != sorted(members):
        raise InvalidInput("members must have an address and a label, and be in ascending order")
    return tuple(members)
