"""The envelope: each frame carries one message with an id.

    0       a notice; it gets no answer
    odd     a request
    even    the answer to the request with the id before: a message, or a Failure

A process that stops waiting for an answer sends the notice Withdraw, and the other one stops working on the request.
Beats are notices that only show that the sender is alive and can be reached.

A Failure names a class from errors.py. The process that asked raises the same error again.
"""

from contextlib import suppress
from typing import Annotated, Final, get_args

import msgspec

from quarkparsec.errors import (
    MALFORMED,
    NAMED_REFUSALS,
    Corrupt,
    Elsewhere,
    InvalidInput,
    NeedsMoreGas,
    PrunedHistory,
    QuarkparsecError,
    Rejected,
    TooManyResults,
    Unavailable,
)
from quarkparsec.wire.copies import CopyMessage
from quarkparsec.wire.development import DevelopmentMessage
from quarkparsec.wire.epoch import FromMaster, FromShard, HeadAdvanced
from quarkparsec.wire.health import HealthMessage
from quarkparsec.wire.lanes import LaneMessages
from quarkparsec.wire.load import LoadMessage
from quarkparsec.wire.moves import MoveOrder, MoveReport
from quarkparsec.wire.network import NetworkMessage
from quarkparsec.wire.operations import OperationMessage
from quarkparsec.wire.queries import QueryMessage
from quarkparsec.wire.replication import PoolMessage, ReplicationMessage
from quarkparsec.wire.root_queries import RootQueryMessage
from quarkparsec.wire.simulation import SimulationMessage
from quarkparsec.wire.traces import TraceMessage

NOTICE: Final = 0


class Failure(msgspec.Struct, frozen=True, tag=True, rename={"reason": "words"}):
    """A request has failed: the class of the error, and its message."""

    kind: str
    reason: str
    subkind: str = ""
    """A subclass of `kind`. A release that doesn't know it takes `kind`."""


class Withdraw(msgspec.Struct, frozen=True, tag=True):
    """The sender doesn't need the answer to a request any more, and ignores it if it still arrives."""

    request_id: int


class Beat(msgspec.Struct, frozen=True, tag=True):
    """The sender is alive."""


Message = (
    FromShard
    | FromMaster
    | HeadAdvanced
    | LaneMessages
    | LoadMessage
    | MoveOrder
    | MoveReport
    | QueryMessage
    | CopyMessage
    | OperationMessage
    | PoolMessage
    | ReplicationMessage
    | RootQueryMessage
    | SimulationMessage
    | HealthMessage
    | NetworkMessage
    | DevelopmentMessage
    | TraceMessage
    | Failure
    | Withdraw
    | Beat
)


class Envelope(msgspec.Struct, frozen=True, array_like=True):
    """The content of a frame."""

    id: Annotated[int, msgspec.Meta(ge=NOTICE)]
    message: Message


class UnknownMessage(InvalidInput):
    """A well-formed envelope has a kind of message that this release doesn't know."""

    def __init__(self, envelope_id: int, kind: str) -> None:
        super().__init__(f"unknown message: {kind!r}")
        self.id: Final = envelope_id
        self.kind: Final = kind


class _AnyMessage(msgspec.Struct):
    type: Annotated[str, msgspec.Meta(max_length=100)]


class _AnyEnvelope(msgspec.Struct, array_like=True):
    id: Annotated[int, msgspec.Meta(ge=NOTICE, lt=2**62)]
    message: _AnyMessage


_KNOWN: Final = frozenset(kind.__struct_config__.tag for kind in get_args(Message))

_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final = msgspec.msgpack.Decoder(Envelope)

_KINDS: Final[dict[str, type[QuarkparsecError]]] = {
    kind.__name__: kind
    for kind in (
        InvalidInput,
        TooManyResults,
        Rejected,
        PrunedHistory,
        Elsewhere,
        Unavailable,
        Corrupt,
    )
}
"""The errors that keep their class on the way. Any other error is sent as its first base class in this table."""

_SUBKINDS: Final = {NeedsMoreGas.__name__: NeedsMoreGas} | NAMED_REFUSALS
"""Errors that keep their class, too. New ones belong here, because earlier releases refuse an unknown kind."""


def encode_envelope(envelope: Envelope) -> bytes:
    """Encode the payload of a frame."""
    return _encoder.encode(envelope)


def decode_envelope(payload: bytes) -> Envelope:
    """Decode the payload of a frame. Raises UnknownMessage, or another InvalidInput."""
    try:
        return _decoder.decode(payload)
    except MALFORMED as error:
        with suppress(*MALFORMED):
            outline = msgspec.msgpack.decode(payload, type=_AnyEnvelope)
            if outline.message.type not in _KNOWN:
                raise UnknownMessage(outline.id, outline.message.type) from error
        raise InvalidInput(f"malformed message: {error}") from error


def to_failure(error: QuarkparsecError) -> Failure:
    """Return the answer to a request that has raised `error`."""
    names = [kind.__name__ for kind in type(error).__mro__]
    kind = next(filter(_KINDS.__contains__, names), InvalidInput.__name__)
    return Failure(kind, str(error), next(filter(_SUBKINDS.__contains__, names), ""))


def raise_failure(message: Message) -> Message:
    """Raise the error in a Failure; return any other message unchanged."""
    if not isinstance(message, Failure):
        return message
    kind = _SUBKINDS.get(message.subkind) or _KINDS.get(message.kind)
    if kind is None:
        raise InvalidInput(f"the peer reported an unknown kind of error: {message.kind}")
    raise kind(message.reason)
