"""JSON-RPC 2.0: how request bodies are parsed, and how answers are encoded.

A body is a request or a batch of requests, in UTF-8 JSON. It can't contain NaN, or numbers that don't fit in a
double. Its nesting (`RPC_DEPTH_MAX`) and its punctuation (`RPC_PUNCTUATION_MAX`) are limited, which is checked on the
bytes, before parsing. If a name appears twice in an object, the last one counts, as in geth.

A request has `jsonrpc: "2.0"` and a `method`. It may have `params` (a list, or null for none) and an `id` (a number,
a string or null), which is returned unchanged. A request without an `id` is a notification: it runs, but gets no
answer. Anything else is an invalid request.
"""

from collections.abc import Iterable, Sequence
from typing import Any, Final, NamedTuple

from msgspec import Struct

from quarkparsec.codec.json_text import JsonLimits, JsonPastLimit, read_json, to_json
from quarkparsec.jsonrpc.limits import (
    RPC_BATCH_MAX,
    RPC_BODY_BYTES_MAX,
    RPC_DEPTH_MAX,
    RPC_PUNCTUATION_MAX,
)
from quarkparsec.jsonrpc.rpc_error import INVALID_REQUEST, PARSE_ERROR, UNAVAILABLE, RpcError
from quarkparsec.jsonrpc.streams import Reply, Stream, joined

Id = int | float | str | None

_LIMITS: Final = JsonLimits(RPC_BODY_BYTES_MAX, RPC_PUNCTUATION_MAX, RPC_DEPTH_MAX)
_NOT_SEPARATORS: Final = bytes(set(range(256)) - set(b",[{"))
_NOT_PUNCTUATION: Final = bytes(set(range(256)) - set(b'[]{},"\\'))


class Request(Struct, frozen=True, gc=False):
    """A well-formed request."""

    id: Id
    is_notification: bool
    method: str
    params: Any
    """Any JSON value. The method's arguments check it."""


class InvalidRequest(NamedTuple):
    """An invalid request, with its id if it has one."""

    id: Id
    method: None = None


def parse_body(body: bytes) -> object:
    """Parse a body. Raises RpcError."""
    is_long = len(body) > RPC_PUNCTUATION_MAX
    if is_long and len(body.translate(None, _NOT_PUNCTUATION)) > RPC_PUNCTUATION_MAX:
        raise RpcError(PARSE_ERROR, "parse error: too many values")
    try:
        return read_json(body, _LIMITS)
    except JsonPastLimit:
        reason = "nested too deep" if len(body) <= RPC_BODY_BYTES_MAX else "too large"
        raise RpcError(PARSE_ERROR, f"parse error: {reason}") from None
    except ValueError:
        raise RpcError(PARSE_ERROR, "parse error") from None


def count_values(body: bytes) -> int:
    """Estimate the number of JSON values in `body`. Parsing takes time for each, and hardly any for their length."""
    return len(body.translate(None, _NOT_SEPARATORS))


def read_request(message: object) -> Request | InvalidRequest:
    """Read a parsed message."""
    if type(message) is not dict:
        return InvalidRequest(None)
    request_id = message.get("id")
    if not (request_id is None or type(request_id) in (int, str, float)):
        return InvalidRequest(None)
    method = message.get("method")
    if message.get("jsonrpc") != "2.0" or type(method) is not str or not method:
        return InvalidRequest(request_id)
    return Request(request_id, "id" not in message, method, message.get("params"))


def encode_result(request_id: Id, result: object) -> bytes:
    """Encode an answer with a result."""
    return to_json({"jsonrpc": "2.0", "id": request_id, "result": result})


def stream_result(request_id: Id, result: Stream) -> Stream:
    """Wrap the streamed `result` in an answer."""
    return joined([encode_result(request_id, None).removesuffix(b"null}"), result, b"}"])


def stream_batch(answers: Sequence[Reply]) -> Stream:
    """Join the answers of a batch, of which some are streamed."""
    parts = [part for answer in answers for part in (b",", answer)]
    return joined([b"[", *parts[1:], b"]"])


def encode_error(request_id: Id, error: RpcError) -> bytes:
    """Encode an answer with an error."""
    described: dict[str, object] = {"code": error.code, "message": error.message}
    if error.data is not None:
        described["data"] = error.data
    return to_json({"jsonrpc": "2.0", "id": request_id, "error": described})


def encode_batch(answers: Iterable[bytes]) -> bytes:
    """Join the encoded answers of a batch."""
    return b"[" + b",".join(answers) + b"]"


def encode_refusal(body: bytes, error: RpcError) -> bytes:
    """Answer all requests of a body with the same error; b"" if it only has notifications."""
    try:
        message: Any = parse_body(body)
    except RpcError as malformed:
        return encode_error(None, malformed)
    is_batch = type(message) is list
    if is_batch and len(message) > RPC_BATCH_MAX:
        return encode_error(None, error)
    requests = map(read_request, message if is_batch else [message])
    answers = [
        encode_error(request.id, error)
        for request in requests
        if isinstance(request, InvalidRequest) or not request.is_notification
    ]
    return encode_batch(answers) if is_batch and answers else b"".join(answers)


def encode_timeout(body: bytes | None) -> bytes:
    """Answer the requests of a body whose time is over, as geth does. None: the body hasn't arrived in time."""
    error = RpcError(UNAVAILABLE, "request timed out")
    return (body and encode_refusal(body, error)) or encode_error(None, error)


def invalid_request(reason: str = "invalid request") -> RpcError:
    """Return the error for a message that isn't a valid request."""
    return RpcError(INVALID_REQUEST, reason)
