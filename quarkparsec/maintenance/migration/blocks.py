"""Decodes the blocks of data format 2, and converts them to the current encoding.

Headers, summaries and receipts haven't changed. Root blocks lacked the demand, and entries the abandoned gas. The
legs were different:

    rlp([[leg …], transfers, [payout …], [[source, [credit …]] …]])

    call      [1, position, ticket, [money], [[recipient, balance, is taken] …]]
    payment   [2, position, ticket, sender, money, money back]
    claim     [3, position, ticket, recipient, shard key, amount, stays]

A *call* ran with the money that a sender of another shard had sent along, and with the balances that the addresses of
its new contracts already had at their homes. A *payment* was that sender's side of the call, and a *claim* the side
of a new contract's home. *Payouts* sent to their homes what contracts had paid to users of other shards.

A header commits to its legs in this encoding, so a converted block keeps it (`Legs.original`).
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

from quarkparsec.chain.block import BodyEntry, RootBlock, ShardBlock, decode_sweep
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import NO_LEGS, Credit, CreditsFrom, ExecutionLeg, Legs, WriteSet
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.shard.blocks.rows import StoredHeader, header_row
from quarkparsec.types import Demand, Recipient, ShardKey, Wei


class Endowment(NamedTuple):
    """What the home of a new contract's address held before the creation: a balance, and whether it was in use."""

    balance: int
    is_taken: bool


class OldCall(NamedTuple):
    """A leg in which this shard executed its next transaction of lane 2."""

    position: int
    ticket: int
    money: int | None
    """The wei that a remote sender sent along; None if the sender lives in this shard."""
    endowments: dict[Recipient, Endowment]


class OldPayment(NamedTuple):
    """A leg in which a sender of this shard paid for a call in another shard."""

    position: int
    ticket: int
    sender: Recipient
    money: int
    money_back: int


class OldClaim(NamedTuple):
    """A leg in which another shard created a contract whose home is this shard."""

    position: int
    ticket: int
    recipient: Recipient
    shard_key: ShardKey
    amount: int
    stays: bool


OldLeg = OldCall | OldPayment | OldClaim


class OldLegs(NamedTuple):
    """Lanes 2 to 4 of one block."""

    tickets: tuple[OldLeg, ...]
    transfer_count: int
    payouts: tuple[Credit, ...]
    credits: tuple[CreditsFrom, ...]


@contextmanager
def reading(what: str) -> Iterator[None]:
    """Turn the errors of unpacking a malformed row into Corrupt. `what` names the row in the message."""
    try:
        yield
    except (InvalidInput, ValueError, TypeError) as error:
        raise Corrupt(f"{what} is malformed: {error}") from error


def _decoded(encoded: bytes) -> Any:
    """Decode an RLP list without checking its shape. The caller unpacks it within `reading`."""
    return rlp.decode_list(encoded)


# --- legs


def old_legs(original: bytes) -> OldLegs:
    """Decode the format 2 legs in `Legs.original`. Raises Corrupt."""
    if not original:
        return OldLegs((), 0, (), ())
    with reading("a leg"):
        (tickets, transfer_count, payouts, credits_), _ = _decoded(original)
        return OldLegs(
            tuple(map(_old_leg, tickets)),
            rlp.scalar(transfer_count),
            tuple(map(Credit.from_item, payouts)),
            tuple(map(CreditsFrom.from_item, credits_)),
        )


def _old_leg(item: Any) -> OldLeg:
    kind, position, ticket = map(rlp.scalar, item[:3])
    match kind, item[3:]:
        case 1, [money, endowments]:
            by_contract = {
                recipient: Endowment(rlp.scalar(balance), rlp.flag(is_taken))
                for recipient, balance, is_taken in endowments
            }
            return OldCall(position, ticket, rlp.scalar(money[0]) if money else None, by_contract)
        case 2, [sender, money, back]:
            return OldPayment(position, ticket, sender, rlp.scalar(money), rlp.scalar(back))
        case 3, [recipient, key, amount, stays]:
            place = recipient, ShardKey(rlp.scalar(key))
            return OldClaim(position, ticket, *place, rlp.scalar(amount), rlp.flag(stays))
    raise InvalidInput("its kind is unknown")


def current_legs(original: bytes) -> Legs:
    """Convert format 2 legs to current legs with the same serial order, tickets and credits. Raises Corrupt."""
    old = old_legs(original)
    tickets = [
        (ExecutionLeg if isinstance(leg, OldCall) else WriteSet)(leg.position, leg.ticket, ())
        for leg in old.tickets
    ]
    return Legs(tuple(tickets), old.transfer_count, old.credits, (), original)


def old_leg_views(original: bytes, ticket: int) -> list[dict[str, Any]]:
    """Render the format 2 legs of `ticket` as JSON for qp_getTicket. Raises Corrupt."""
    return [_view(leg) for leg in old_legs(original).tickets if leg.ticket == ticket]


def _view(leg: OldLeg) -> dict[str, Any]:
    if isinstance(leg, OldCall):
        return {"kind": "call", "money": None if leg.money is None else quantity(leg.money)}
    if isinstance(leg, OldPayment):
        money = {"money": quantity(leg.money), "moneyBack": quantity(leg.money_back)}
        return {"kind": "payment", "sender": data(leg.sender), **money}
    numbers = {"shardKey": quantity(leg.shard_key), "amount": quantity(leg.amount)}
    return {"kind": "claim", "contract": data(leg.recipient), **numbers}


def _legs(header: Header, legs: rlp.Item, sweep: rlp.Item) -> Legs:
    """Convert a format 2 block's cross-shard `legs`. Block 0 and blocks without extra data have none."""
    has_legs = header.number and header.extra_data
    return current_legs(rlp.encode([legs, sweep])) if has_legs else NO_LEGS


# --- rows


def current_root_block(encoded: bytes) -> RootBlock:
    """Decode a root block of format 2, adding the demand that it lacks. Raises Corrupt."""
    with reading("a root block"):
        fields = rlp.split_list(encoded)
        fields.insert(4, rlp.encode_scalar(Demand.MET))
        return RootBlock.decode(rlp.encode_sequence(fields))


def current_header_row(row: bytes) -> bytes:
    """Convert the row of a shard block's header. Raises Corrupt."""
    with reading("a header row"):
        header_item, legs, fees, count, sweep = _decoded(row)
        header = Header.from_item(header_item)
        numbers = Wei(rlp.scalar(fees)), rlp.scalar(count)
        return header_row(
            StoredHeader(header, _legs(header, legs, sweep), *numbers, decode_sweep(sweep))
        )


def current_entry_row(row: bytes) -> bytes:
    """Convert the row of a transaction. Raises Corrupt."""
    with reading("a transaction row"):
        logs_before, entry, receipt = _decoded(row)
        return rlp.encode([logs_before, [*entry, b""], receipt])


def sealed_block(record: bytes) -> ShardBlock:
    """Decode the block in a shard's sealed `record` of format 2. Raises Corrupt."""
    with reading("the sealed record"):
        _, encoded, _ = _decoded(record)
        header_item, entries, legs, fees, sweep = _decoded(encoded)
        header = Header.from_item(header_item)
        return ShardBlock(
            header,
            tuple([BodyEntry.from_item([*entry, b""]) for entry in entries]),
            _legs(header, legs, sweep),
            Wei(rlp.scalar(fees)),
            decode_sweep(sweep),
        )
