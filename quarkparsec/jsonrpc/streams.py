"""Streamed JSON: a result that is too long for memory is made piece by piece, as the client reads it.

A stream does no work and holds no memory until its first piece is wanted. A piece may be empty, which shows that the
work goes on. If a piece fails, a part of the answer has left already, so the server can only close the connection.
"""

from collections.abc import AsyncIterator, Callable, Mapping, Sequence

from quarkparsec.codec.json_text import to_json

Stream = AsyncIterator[bytes]
"""The pieces of one JSON text, from an asynchronous generator."""

Items = AsyncIterator[bytes]
"""The pieces of a list's items, with a comma before each item."""

Reply = bytes | Stream
"""What a server sends for a request or a body."""


def items(values: Sequence[object]) -> bytes:
    """Encode `values` as one piece of `Items`."""
    return b"," + to_json(values)[1:-1] if values else b""


async def streamed_list(pieces: Items) -> Stream:
    """Stream a JSON list of the items in `pieces`."""
    yield b"["
    is_first = True
    async for piece in pieces:
        yield piece[1:] if is_first else piece
        is_first = is_first and not piece
    yield b"]"


async def streamed_object(
    name: str, value: Stream, others: Callable[[], Mapping[str, object]]
) -> Stream:
    """Stream a JSON object with the long field `name`, followed by the fields of `others()`, which must not be
    empty.
    """
    yield b"{%b:" % to_json(name)
    async for piece in value:
        yield piece
    yield b"," + to_json(others())[1:]


async def joined(parts: Sequence[Reply]) -> Stream:
    """Stream `parts` one after the other."""
    for part in parts:
        if isinstance(part, bytes):
            yield part
        else:
            async for piece in part:
                yield piece
