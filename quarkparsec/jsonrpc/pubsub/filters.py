"""Filters that clients poll, as geth has them, but at any gateway.

A filter's id never changes, so its position can't be in the id, and a proxy may send each poll to another gateway. So
gateways leave their filters with the slaves (`gateway/filter_store.py`). A poll reads the filter, collects
what happened after its position, and writes the new position. If another poll was faster, it starts over. So each
event is returned once.
"""

from typing import Final

import msgspec

from quarkparsec.errors import Corrupt, malformed_as
from quarkparsec.jsonrpc.arguments.log_query import FollowedQuery
from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPosition


class BlockFilter(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """A filter for the hashes of new blocks."""

    position: FilterPosition
    """The last block that was returned."""


class LogsFilter(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """A filter for the matching logs of new blocks."""

    position: FilterPosition
    """The last block that was searched."""
    query: FollowedQuery


class IncomingFilter(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """A filter for the transactions that the pools have accepted."""

    place: dict[str, int]
    """The cursor in each slave's arrivals up to which they have been returned."""
    full: bool
    """Whether it returns whole transactions, and not only hashes."""


Filter = BlockFilter | LogsFilter | IncomingFilter

_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final[msgspec.msgpack.Decoder[Filter]] = msgspec.msgpack.Decoder(Filter)


def encode_filter(state: Filter) -> bytes:
    """Encode a filter."""
    return _encoder.encode(state)


def decode_filter(encoded: bytes) -> Filter:
    """Decode a stored filter. Raises Corrupt."""
    with malformed_as(Corrupt, "a slave has a malformed filter"):
        return _decoder.decode(encoded)
