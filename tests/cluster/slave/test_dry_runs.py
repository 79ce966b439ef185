"""A slave reports the end of every dry run, whatever happens to it, until the slave stops."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from types import SimpleNamespace
from typing import Any, Final

import pytest

from cluster.slave import dry_runs as dry_runs_module
from cluster.slave.calls import Calls
from cluster.slave.dry_runs import DryRuns
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Elsewhere, PrunedHistory, Rejected, Unavailable
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.events import StartDryRun
from quarkparsec.types import Hash32, ShardId, home_key, shard_of
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.queries import NeedsResponse, Nothing
from tests.broker.lock_keys import write
from tests.cluster.one_loop import KEYS, settled, transfer
from tests.cluster.sandboxed import GENESIS, fresh_store, no_other_shard
from tests.patience import PATIENCE_S

SHARD: Final = ShardId(0)
OWNER: Final = next(
    key for key in KEYS if shard_of(home_key(recipient_of(key)), GENESIS.shard_count) == SHARD
)
TO_ITSELF: Final = decode_transaction(transfer(OWNER, OWNER))
"""Needs only its sender."""


class Host:
    """The parts of a shard that dry runs use."""

    def __init__(self) -> None:
        self.shard_id = SHARD
        self.store = fresh_store()
        self.state = open_shard(self.store, GENESIS, SHARD)
        self.driver = SimpleNamespace(failed=asyncio.get_running_loop().create_future())
        self.ended: asyncio.Queue[tuple[Hash32, tuple[Need, ...]]] = asyncio.Queue()

    async def reached(self, epoch: int) -> None:
        """Every epoch is applied already."""

    @contextmanager
    def in_use(self) -> Iterator[None]:
        yield

    def end_dry_run(self, transaction_hash: Hash32, needs: tuple[Need, ...]) -> None:
        self.ended.put_nowait((transaction_hash, needs))


class Responses:
    """Stands in for the sandboxes."""

    def __init__(self, answer: Callable[[], Awaitable[Any]]) -> None:
        self._answer: Final = answer

    async def handle(self, host: Host, query: object) -> Any:
        return await self._answer()


def begin(calls: Any) -> tuple[DryRuns, Host]:
    """Begin a dry run on a new shard."""
    host = Host()
    shard: Any = host
    block = BlockStore(host.store).block(host.state.head)
    dry_runs = DryRuns(calls)
    dry_runs.begin(shard, StartDryRun(Candidate(TO_ITSELF, home_key(TO_ITSELF.sender)), block))
    return dry_runs, host


async def result_of(calls: Any) -> tuple[Need, ...]:
    _, host = begin(calls)
    async with asyncio.timeout(PATIENCE_S):
        transaction_hash, needs = await host.ended.get()
    assert transaction_hash == TO_ITSELF.hash
    return needs


def test_a_sandbox_finds_out_what_a_transaction_needs() -> None:
    async def scene() -> None:
        calls = Calls(GENESIS, no_other_shard)
        try:
            assert await result_of(calls) == write(TO_ITSELF.sender)
        finally:
            calls.close()
            await settled()

    asyncio.run(scene())


@pytest.mark.parametrize(
    "error", [PrunedHistory("old"), Elsewhere("split"), Rejected("too large"), None], ids=repr
)
def test_a_dry_run_that_fails_has_an_empty_result(error: Exception | None) -> None:
    async def fail() -> Any:
        if error is not None:
            raise error
        return Nothing()

    assert asyncio.run(result_of(Responses(fail))) == ()


def test_a_dry_run_is_repeated_while_the_sandboxes_are_busy(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(dry_runs_module, "DRY_RUN_PAUSE_MS", 1)
    refusals, needs = [Unavailable("busy")] * 3, write(TO_ITSELF.sender)

    async def answer() -> NeedsResponse:
        if refusals:
            raise refusals.pop()
        return NeedsResponse(needs)

    assert asyncio.run(result_of(Responses(answer))) == needs


def test_a_dry_run_is_not_repeated_on_a_shard_that_has_stopped() -> None:
    async def scene() -> None:
        async def stop() -> None:
            host.driver.failed.set_result(None)  # a second time, this would raise an error
            raise Unavailable("busy")

        _, host = begin(Responses(stop))
        async with asyncio.timeout(PATIENCE_S):
            assert await host.ended.get() == (TO_ITSELF.hash, ())

    asyncio.run(scene())


async def always_busy() -> None:
    raise Unavailable("busy")


async def never_answering() -> None:
    await asyncio.Event().wait()


@pytest.mark.parametrize("answer", [always_busy, never_answering])
def test_a_dry_run_that_takes_too_long_has_an_empty_result(
    answer: Callable[[], Awaitable[None]], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(dry_runs_module, "DRY_RUN_TIMEOUT_MS", 20)
    assert asyncio.run(result_of(Responses(answer))) == ()


def test_a_slave_that_stops_cancels_its_dry_runs() -> None:
    async def scene() -> None:
        is_running, is_cancelled = asyncio.Event(), asyncio.Event()

        async def wait() -> None:
            is_running.set()
            try:
                await asyncio.sleep(PATIENCE_S)
            finally:
                is_cancelled.set()

        dry_runs, host = begin(Responses(wait))
        async with asyncio.timeout(PATIENCE_S / 2):
            await is_running.wait()
            dry_runs.close()
            await is_cancelled.wait()
        await asyncio.sleep(0)
        assert host.ended.empty()

    asyncio.run(scene())
