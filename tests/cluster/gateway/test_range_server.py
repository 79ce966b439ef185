"""A gateway makes the next block range ahead, but only for a follower that catches up on large blocks."""

import asyncio
from random import Random
from unittest.mock import AsyncMock, Mock

import pytest

from cluster.gateway import range_server
from cluster.limits import LARGE_PIECE_BYTES
from quarkparsec.network.block_range import BlockRange


@pytest.mark.parametrize(
    ("size", "count", "head", "made"),
    [
        (LARGE_PIECE_BYTES, 256, 9, [1, 2, 3]),
        (LARGE_PIECE_BYTES, 256, 2, [1, 2]),
        (LARGE_PIECE_BYTES, 1, 9, [1, 2]),
        (100, 256, 9, [1, 2]),
    ],
)
def test_one_range_is_made_ahead_and_none_twice(monkeypatch, size, count, head, made):
    read = AsyncMock(return_value=BlockRange([b""], [[Random(1).randbytes(size)]], b""))
    monkeypatch.setattr(range_server, "read_range", read)
    router = Mock(**{"root.head.return_value.number": head})
    worker_thread = Mock(run=AsyncMock(side_effect=lambda work, **_: work()))

    async def follow():
        server = range_server.RangeServer(router, None, worker_thread)
        for first in 1, 1, 2, 2:  # a large range is asked for in parts
            assert await server.packed_range(first, count, "127.0.0.1", 0)
            await asyncio.sleep(0)

    asyncio.run(follow())
    assert [call.args[1] for call in read.call_args_list] == made
