"""The registry of all queries, and the encoding of queries and responses."""

from functools import cache, reduce
from operator import or_
from typing import Any, Final, get_type_hints

import msgspec

from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.shard.queries.accounts import (
    FindNonce,
    Lend,
    LendMany,
    Prove,
    ProveBeforeSplit,
    ReadAccount,
    ReadAccountInfos,
    ReadAccounts,
    ReadChangedKeys,
    ReadCode,
    ReadPendingNonce,
    ReadStorage,
    ReadWords,
)
from quarkparsec.shard.queries.activity import ReadGlances, SumBalances
from quarkparsec.shard.queries.blocks import (
    ReadBlock,
    ReadBodySize,
    ReadEntries,
    ReadIndexProgress,
    ReadOldestState,
    ReadPage,
    ReadReceipts,
    ReadSize,
    ReadTransaction,
    ReadWithoutLogs,
)
from quarkparsec.shard.queries.network import ReadBodies, ReadStatePage
from quarkparsec.shard.queries.pool import ReadPoolSize, ReadWaiting
from quarkparsec.shard.queries.query import Query
from quarkparsec.shard.queries.receipt_json import RenderReceipts
from quarkparsec.shard.queries.shard import Shard

QUERIES: Final = (
    ReadAccount,
    ReadAccounts,
    ReadAccountInfos,
    ReadCode,
    ReadStorage,
    ReadPendingNonce,
    Lend,
    LendMany,
    ReadChangedKeys,
    Prove,
    ProveBeforeSplit,
    ReadBlock,
    ReadEntries,
    ReadReceipts,
    ReadBodySize,
    ReadPage,
    ReadTransaction,
    ReadSize,
    ReadOldestState,
    ReadGlances,
    SumBalances,
    ReadPoolSize,
    ReadWaiting,
    FindNonce,
    ReadBodies,
    ReadStatePage,
    ReadWithoutLogs,
    ReadIndexProgress,
    ReadWords,
    RenderReceipts,
)

_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final[msgspec.msgpack.Decoder[Query[Any, Any]]] = msgspec.msgpack.Decoder(
    reduce(or_, QUERIES)
)


def encode_query(query: Query[Any, Any]) -> bytes:
    """Encode `query` as msgpack, tagged with its type."""
    return _encoder.encode(query)


def decode_query(encoded: bytes) -> Query[Any, Any]:
    """Decode a query of any registered type. Raises InvalidInput."""
    try:
        return _decoder.decode(encoded)
    except MALFORMED as error:
        raise InvalidInput(f"a malformed query: {error}") from error


def encode_response(query: Query[Any, Any], shard: Shard) -> bytes:
    """Answer `query` from `shard`, and encode the response. Raises the errors of `Query.handle`."""
    return _encoder.encode(query.handle(shard))


def read_response[Result](query: Query[Any, Result], encoded: bytes) -> Result:
    """Decode the response to `query` into the caller's result. Raises InvalidInput."""
    try:
        return query.read(_answer_decoder(type(query)).decode(encoded))
    except MALFORMED as error:
        raise InvalidInput(f"a malformed answer: {error}") from error


@cache
def _answer_decoder(kind: type[Query[Any, Any]]) -> msgspec.msgpack.Decoder[Any]:
    return msgspec.msgpack.Decoder(get_type_hints(kind.handle)["return"])
