"""The sending side of a WebSocket, with a client that reads when the test says so."""

import asyncio
from typing import Any

import pytest

from cluster.gateway.port import outbox as outbox_module
from cluster.limits import HTTP_PIECE_BYTES, UNREAD_NOTIFICATION_BYTES_MAX
from quarkparsec.jsonrpc.quotas import MemoryBudget
from tests.cluster.gateway.port.slow_client import Client, outbox_to
from tests.cluster.steady_loop import run_steadily


def test_notifications_is_held_back_until_nobody_holds_them() -> None:
    client = Client()
    outbox = outbox_to(client)
    with outbox.holding_notifications():
        with outbox.holding_notifications():
            outbox.notify(b"1")
        outbox.notify(b"2")
        assert client.unread == b""
    outbox.notify(b"3")
    assert client.unread == b"123"


def test_notifications_never_interrupt_a_long_answer() -> None:
    async def scene() -> None:
        client = Client()
        outbox = outbox_to(client)
        answer = asyncio.create_task(outbox.respond(b"a" * (4 * HTTP_PIECE_BYTES)))
        received = b""
        while not answer.done():
            await asyncio.sleep(0.001)
            outbox.notify(b"n")
            received, client.unread = received + client.unread, b""
        first = received.index(b"n")
        assert received.count(b"a") == 4 * HTTP_PIECE_BYTES
        assert b"a" not in received[first:]

    run_steadily(scene())


def test_a_client_that_does_not_read_an_answer_is_disconnected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(outbox_module, "HTTP_PIECE_TIMEOUT_MS", 30)
    client = Client()
    run_steadily(outbox_to(client).respond(b"a" * HTTP_PIECE_BYTES))
    assert client.is_gone


@pytest.mark.parametrize("is_held", [False, True])
def test_a_client_that_does_not_read_its_notifications_is_disconnected(is_held: bool) -> None:
    async def scene() -> None:
        client = Client()
        outbox = outbox_to(client)
        holding: Any = outbox.holding_notifications()
        if is_held:
            holding.__enter__()
        outbox.notify(bytes(UNREAD_NOTIFICATION_BYTES_MAX))
        assert not client.is_gone
        outbox.notify(b"1")
        assert client.is_gone

    run_steadily(scene())


def test_unread_notifications_take_budget_until_they_are_read(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(outbox_module, "UNREAD_REVIEW_MS", 5)

    async def scene() -> None:
        budget = MemoryBudget(2 * UNREAD_NOTIFICATION_BYTES_MAX)
        first, second = Client(), Client()
        outboxes = [outbox_to(client, budget) for client in (first, second)]
        outboxes[0].notify(bytes(UNREAD_NOTIFICATION_BYTES_MAX))
        assert not budget.take("home", UNREAD_NOTIFICATION_BYTES_MAX)
        outboxes[1].notify(bytes(UNREAD_NOTIFICATION_BYTES_MAX))
        assert (first.is_gone, second.is_gone) == (False, True)
        first.unread = b""
        await asyncio.sleep(0.05)
        assert budget.take("home", UNREAD_NOTIFICATION_BYTES_MAX)
        for outbox in outboxes:
            outbox.close()

    run_steadily(scene())
