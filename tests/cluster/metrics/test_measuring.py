"""A peer that doesn't know the query is there; one that is silent isn't."""

import asyncio

import pytest

from cluster.metrics.measuring import measure_peer
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.wire.envelope import Message
from tests.cluster.steady_loop import run_steadily


@pytest.mark.parametrize("error", [InvalidInput(), Rejected(), Unavailable()])
def test_a_peer_that_refuses_has_measured_nothing(error: Exception) -> None:
    async def request(_: Message) -> Message:
        raise error

    assert run_steadily(measure_peer(request, 1_000)) == []


def test_nobody_waits_for_a_silent_peer() -> None:
    assert run_steadily(measure_peer(lambda _: asyncio.Future(), 1)) is None
