"""Requests share a timer, but each has its own deadline."""

import asyncio

from cluster.bus.connection import OpenRequests
from quarkparsec.wire.queries import Nothing
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S


def test_only_requests_that_are_late_and_unanswered_are_given_up() -> None:
    async def scene() -> None:
        late = []

        def give_up(request_id: int, timeout_ms: int) -> None:
            late.append(timeout_ms)
            requests.answer(request_id, Nothing())

        requests = OpenRequests(give_up)
        _, (answered, _), (_, short), (_, longer) = map(requests.add, (3_600_000, 1, 2, 80))
        requests.answer(answered, Nothing())
        async with asyncio.timeout(PATIENCE_S):
            await asyncio.gather(short, longer)
        assert late == [2, 80]

    run_steadily(scene())
