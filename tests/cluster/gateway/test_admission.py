"""Transactions are sent in batches, and each gets its own result."""

import asyncio
from contextlib import closing
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import pytest

from cluster.gateway import admission as admission_module
from cluster.gateway.admission import Admission
from cluster.gateway.router import Router
from cluster.gateway.transaction_search import TransactionSearch
from cluster.runtime.driver import Driver
from cluster.slave import open_shard
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.primitives.effects import Persisted
from quarkparsec.shard.states import Committing
from quarkparsec.types import Stage, home_key, shard_of
from quarkparsec.wire.network import NetworkStatus
from quarkparsec.wire.queries import Admit, Admitted
from quarkparsec.wire.session import Role
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import (
    ALICE,
    BOB,
    CAROL,
    admit,
    make_identity,
    recipient_of,
    running,
    transfer,
)
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.system.attacks.forging import typed


def test_each_transaction_of_a_batch_gets_its_own_result(tmp_path: Path) -> None:
    good = [transfer(ALICE, BOB if nonce % 3 else CAROL, nonce) for nonce in range(20)]
    raws = [
        b"\x02\xc0",
        *good[:10],
        typed(gas=1),
        *good[10:],
        typed(chain_id=1),
        good[0],
    ]

    async def scene() -> list[Any]:
        async with running(make_identity(tmp_path)) as (_, admission):
            return await admission.submit(raws)

    verdicts = run_steadily(scene())
    taken = [keccak(raw) for raw in good]
    assert isinstance(verdicts[0], InvalidInput)
    assert [each.transaction_hash for each in verdicts[1:11] + verdicts[12:22]] == taken
    for each in verdicts[1:11]:
        assert (each.shard_id, each.stage) == (2, Stage.ADMITTED)
        assert each.epoch >= 1
    assert isinstance(verdicts[11], Rejected)
    assert isinstance(verdicts[22], Rejected)
    assert str(verdicts[23]) == "already known"


def test_transactions_over_the_limit_are_unavailable_at_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(admission_module, "ADMISSION_QUEUE_MAX", 3)
    raws = [transfer(ALICE, BOB, nonce) for nonce in range(6)]

    async def scene() -> list[Any]:
        async with running(make_identity(tmp_path)) as (_, admission):
            return await admission.submit(raws)

    verdicts = run_steadily(scene())
    assert [each.transaction_hash for each in verdicts[:3]] == [keccak(raw) for raw in raws[:3]]
    assert all(isinstance(verdict, Unavailable) for verdict in verdicts[3:])


def test_without_a_connection_to_the_cluster_a_transaction_is_unavailable(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        admission = Admission(Router(identity, identity.credentials(Role.GATEWAY, "gateway")))
        with pytest.raises(Unavailable, match="has not reached the master"):
            await admit(admission, transfer(ALICE, BOB))
        admission.close()

    run_steadily(scene())


def test_a_follower_that_becomes_the_producer_admits_what_it_could_not_forward(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    raws = [b"\x02\xc0", transfer(ALICE, BOB), transfer(ALICE, BOB, 1)]

    async def scene() -> list[Any]:
        async with running(make_identity(tmp_path)) as (router, admission):
            producing = router.root.network

            async def take_over(_: list[bytes]) -> list[Any]:
                router.root.network = producing
                return [Unavailable("no source"), Rejected("the old producer's reason")]

            monkeypatch.setattr(admission.forwarder, "submit", take_over)
            router.root.network = NetworkStatus(follows=True)
            return await admission.submit(raws)

    malformed, admitted, refused = run_steadily(scene())
    assert isinstance(malformed, InvalidInput)
    assert admitted.transaction_hash == keccak(raws[1])
    assert str(refused) == "the old producer's reason"


def test_a_single_transaction_does_not_wait_behind_batches(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(admission_module, "ADMISSION_BATCH_MAX", 2)
    raws = [transfer(ALICE, BOB, nonce) for nonce in range(60)]

    async def scene() -> None:
        async with running(make_identity(tmp_path)) as (_, admission):
            await admit(admission, raws[0])
            batch, (alone,) = await asyncio.gather(
                admission.submit(raws[1:]), admission.submit(raws[-1:])
            )
            assert not isinstance(alone, Exception)
            assert isinstance(batch[-1], Rejected)

    run_steadily(scene())


@pytest.fixture
def strict_backpressure(monkeypatch: pytest.MonkeyPatch) -> None:
    """After two transactions, batches pause until the next block."""
    for name, value in (("INTAKE_MS", 0), ("FREE_TRANSACTIONS", 2), ("PAUSE_MS", 3_600_000)):
        monkeypatch.setattr(f"quarkparsec.jsonrpc.gateway.admission.BACKPRESSURE_{name}", value)


@pytest.mark.usefixtures("strict_backpressure")
def test_while_batches_pause_a_single_transaction_gets_in_and_its_block_ends_the_pause(
    tmp_path: Path,
) -> None:
    raws = [transfer(ALICE, BOB, nonce) for nonce in range(5)]

    async def scene() -> None:
        async with running(make_identity(tmp_path, heartbeat_ms=0, confirmations=0)) as (
            _,
            admission,
        ):
            await admission.submit([b"\x00"] * 10)  # refused ones cause no pause
            await admission.submit(raws[1:3])  # they wait for nonce 0, so no block is made
            paused = asyncio.create_task(admission.submit(raws[3:]))
            assert not (await asyncio.wait([paused], timeout=0.2))[0]
            await admit(admission, raws[0])
            assert not any(isinstance(each, Exception) for each in await paused)

    run_steadily(asyncio.wait_for(scene(), PATIENCE_S))


@pytest.mark.usefixtures("strict_backpressure")
def test_batches_never_pause_on_a_development_chain(tmp_path: Path) -> None:
    raws = [transfer(ALICE, BOB, nonce) for nonce in range(1, 5)]

    async def scene() -> None:
        async with running(make_identity(tmp_path, heartbeat_ms=0, confirmations=0)) as (
            router,
            _,
        ):
            with closing(Admission(router, development=True)) as admission:
                verdicts = await admission.submit(raws[:2]) + await admission.submit(raws[2:])
            assert not any(isinstance(each, Exception) for each in verdicts)

    run_steadily(asyncio.wait_for(scene(), PATIENCE_S))


@pytest.mark.parametrize("earlier_batches", [0, 5])
def test_a_request_is_answered_while_others_wait_for_another_slave(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, earlier_batches: int
) -> None:
    async def scene() -> None:
        async with running(make_identity(tmp_path)) as (router, admission):
            request, may_answer = router.slaves.request, asyncio.Event()
            slow = router.slaves.holder(shard_of(home_key(recipient_of(ALICE)), 4))
            other = next(
                key
                for key in (bytes([number]) * 32 for number in range(1, 99))
                if router.slaves.holder(shard_of(home_key(recipient_of(key)), 4)) != slow
            )

            async def held_back(slave: str, *arguments: Any) -> Any:
                if slave == slow:
                    await may_answer.wait()
                return await request(slave, *arguments)

            monkeypatch.setattr(router.slaves, "request", held_back)
            earlier = []
            for nonce in range(1, 1 + earlier_batches):
                earlier.append(
                    asyncio.create_task(admission.submit([transfer(ALICE, BOB, nonce)]))
                )
                await asyncio.sleep(0.01)
            waiting = asyncio.create_task(admission.submit([transfer(ALICE, BOB)]))
            (refusal,) = await asyncio.create_task(admission.submit([transfer(other, BOB)]))
            assert "insufficient funds" in str(refusal)
            assert not waiting.done()
            may_answer.set()
            for (verdict,) in await asyncio.gather(waiting, *earlier):
                assert not isinstance(verdict, Exception)

    run_steadily(asyncio.wait_for(scene(), PATIENCE_S))


async def until_committed(router, raw):
    async with asyncio.timeout(PATIENCE_S):
        while True:
            found = await TransactionSearch(router).find_status(keccak(raw))
            if (
                found
                and found.stage is Stage.COMMITTED
                and found.epoch <= router.root.head().number
            ):
                return
            await asyncio.sleep(0.01)


def lose_next_answer(router, monkeypatch, meanwhile=None):
    """A slave handles the next Admit, but seems to crash before it answers. Its successor is there at once."""
    request, lost = router.slaves.request, []

    async def lose_an_answer(name, message, kind):
        answer = await request(name, message, kind)
        if isinstance(message, Admit) and not lost:
            lost.append(answer)
            if meanwhile:
                await meanwhile()
            raise Unavailable("the leader has crashed")
        return answer

    monkeypatch.setattr(router.slaves, "request", lose_an_answer)
    monkeypatch.setattr(router.slaves, "is_replicated", lambda _: True)
    monkeypatch.setattr(router, "is_rearranged", AsyncMock(return_value=True))


def test_a_transaction_whose_first_answer_was_lost_is_not_reported_as_known(tmp_path, monkeypatch):
    gapped = transfer(ALICE, BOB, 5)

    async def scene():
        async with running(make_identity(tmp_path)) as (router, admission):
            lose_next_answer(router, monkeypatch)
            return await admission.submit([gapped, typed(gas=1)]) + await admission.submit(
                [gapped]
            )

    accepted, invalid, repeated = run_steadily(scene())
    assert accepted.transaction_hash == keccak(gapped)
    assert "intrinsic gas too low" in str(invalid)
    assert str(repeated) == "already known"


def test_a_retry_accepts_what_was_committed_since_the_request_and_nothing_older(
    tmp_path, monkeypatch
):
    old, new = transfer(ALICE, BOB), transfer(ALICE, BOB, 1)

    async def scene():
        async with running(make_identity(tmp_path, heartbeat_ms=0, confirmations=0)) as (
            router,
            admission,
        ):
            await admit(admission, old)
            await until_committed(router, old)
            lose_next_answer(router, monkeypatch, lambda: until_committed(router, new))
            return await admission.submit([old, new])

    replayed, accepted = run_steadily(scene())
    assert str(replayed) == "nonce too low: next nonce 2, tx nonce 0"
    assert accepted.transaction_hash == keccak(new)


def test_a_retry_stays_in_doubt_if_the_gateway_may_have_lacked_the_transactions_block(
    tmp_path, monkeypatch
):
    mined, gapped = transfer(ALICE, BOB), transfer(ALICE, BOB, 5)

    async def scene():
        async with running(make_identity(tmp_path)) as (router, admission):
            await admit(
                admission, transfer(CAROL, BOB)
            )  # the first request waits for a known head
            lose_next_answer(router, monkeypatch, lambda: until_committed(router, mined))
            monkeypatch.setattr(type(router.root), "knows_head", False)
            return await admission.submit([mined, gapped])

    doubtful, accepted = run_steadily(scene())
    assert (type(doubtful), str(doubtful)) == (Unavailable, "the leader has crashed")
    assert accepted.transaction_hash == keccak(gapped)


NEWCOMER = next(
    key
    for key in (bytes([number]) * 32 for number in range(1, 99))
    if shard_of(home_key(recipient_of(key)), 4) == 1
)
"""An account without money, on another shard and another slave than Alice."""


async def fund_newcomer_with_a_slow_disk(router, admission, monkeypatch):
    """Return once the payment is committed, but the newcomer's shard is still writing it. The result ends that."""
    take, held = Driver.step, []

    def step(driver, event):
        machine = driver._machine
        is_writing = isinstance(machine.state, Committing) and machine.state.built is not None
        if isinstance(event, Persisted) and is_writing and machine.shard_id == 1:
            held.append((driver, event))
        else:
            take(driver, event)

    def finish_writing():
        monkeypatch.setattr(Driver, "step", take)
        take(*held[0])

    monkeypatch.setattr(Driver, "step", step)
    await admit(admission, typed(key=ALICE, to=bytes(recipient_of(NEWCOMER)), value=10**18))
    await until(lambda: held and router.root.head().summaries[1].shard_header().number > 0)
    return finish_writing


def test_money_can_be_spent_as_soon_as_its_block_is_committed(tmp_path, monkeypatch):
    spending = transfer(NEWCOMER, BOB)

    async def scene():
        async with running(make_identity(tmp_path, heartbeat_ms=0)) as (router, admission):
            finish_writing = await fund_newcomer_with_a_slow_disk(router, admission, monkeypatch)
            sent = asyncio.create_task(admit(admission, spending))
            await admit(admission, transfer(CAROL, BOB))  # other shards don't wait
            await asyncio.wait([sent], timeout=0.1)
            finish_writing()
            return await sent

    monkeypatch.setattr(open_shard, "CATCH_UP_TIMEOUT_MS", 1_000 * PATIENCE_S)
    assert run_steadily(scene()).transaction_hash == keccak(spending)


def test_a_shard_that_stays_behind_delays_admission_only_once(tmp_path, monkeypatch):
    async def scene():
        async with running(make_identity(tmp_path, heartbeat_ms=0)) as (router, admission):
            finish_writing = await fund_newcomer_with_a_slow_disk(router, admission, monkeypatch)
            verdicts = []
            for timeout_ms in (10, 10**9):
                monkeypatch.setattr(open_shard, "CATCH_UP_TIMEOUT_MS", timeout_ms)
                verdicts += await admission.submit([transfer(NEWCOMER, BOB)])
            finish_writing()
            return verdicts

    verdicts = run_steadily(asyncio.wait_for(scene(), PATIENCE_S))
    assert [str(verdict)[:18] for verdict in verdicts] == 2 * ["insufficient funds"]


def test_a_transaction_is_sent_again_to_a_slave_that_had_not_heard_of_its_shard(
    tmp_path, monkeypatch
):
    raw, returned = transfer(ALICE, BOB), []

    async def scene():
        async with running(make_identity(tmp_path)) as (router, admission):
            request = router.slaves.request

            async def lag_behind(name, message, kind):
                if isinstance(message, Admit) and len(returned) < 2:
                    returned.append(message)
                    return Admitted([None], [])
                return await request(name, message, kind)

            monkeypatch.setattr(router.slaves, "request", lag_behind)
            return await admission.submit([raw])

    (accepted,) = run_steadily(scene())
    assert (accepted.transaction_hash, len(returned)) == (keccak(raw), 2)


@pytest.mark.parametrize(("is_replicated", "window"), [(False, 2), (True, 4)])
def test_with_replicas_twice_as_many_batches_wait_for_their_verdicts(
    tmp_path, monkeypatch, is_replicated, window
):
    monkeypatch.setattr(admission_module, "ADMISSION_BATCH_MAX", 1)
    monkeypatch.setattr(admission_module, "ADMISSION_MESSAGE_WANTED", 0)
    raws = [transfer(ALICE, BOB, nonce) for nonce in range(6)]

    async def scene():
        async with running(make_identity(tmp_path)) as (router, admission):
            request, may_answer, held = router.slaves.request, asyncio.Event(), []

            async def held_back(slave, message, *arguments):
                if isinstance(message, Admit):
                    held.append(message)
                    await may_answer.wait()
                return await request(slave, message, *arguments)

            monkeypatch.setattr(router.slaves, "request", held_back)
            monkeypatch.setattr(router.slaves, "is_replicated", lambda _: is_replicated)
            waiting = asyncio.create_task(admission.submit(raws))
            await until(lambda: len(held) >= window)
            await asyncio.wait([waiting], timeout=0.1)
            assert len(held) == window
            may_answer.set()
            assert [each.transaction_hash for each in await waiting] == list(map(keccak, raws))

    run_steadily(scene())
