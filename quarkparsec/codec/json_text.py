"""JSON that is kept for a while."""

from __future__ import annotations

import orjson


def to_json(value: object) -> bytes:
    """Encode a value.

    The text is copied, because orjson's own output keeps its buffer: some KB at least, and up to ten times its size.
    """
    return bytes(memoryview(orjson.dumps(value)))
