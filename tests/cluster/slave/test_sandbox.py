"""A sandbox answers or is killed. No call outlives its time limit, its memory limit or its slave."""

import asyncio
import contextlib
import os
import resource
import signal
import socket
import time
from collections.abc import Awaitable, Callable

import pytest

from cluster.limits import LONG_CALL_MS, QUICK_READS_MAX
from cluster.slave import sandbox as sandbox_module
from cluster.slave.sandbox import ForkServerLink, Sandbox, Stopped, fork_server
from cluster.slave.sandbox_process import ForkServer
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.operator_limits import DEFAULT_LIMITS
from quarkparsec.shard.calls.messages import WAITED_TOO_LONG
from quarkparsec.wire.envelope import Failure
from quarkparsec.wire.queries import CallResponse
from tests.cluster.alive import is_alive
from tests.cluster.one_loop import settled
from tests.cluster.sandboxed import (
    CHAIN,
    ENDLESS,
    HOARDING,
    SEVEN,
    creation,
    fresh_store,
    no_other_shard,
    sandbox_pids,
)
from tests.patience import PATIENCE_S
from tests.pausing import pause

pytestmark = pytest.mark.slow

AMPLE_MS = 60_000


def yes() -> bool:
    return True


def no() -> bool:
    return False


def fork_server_pid() -> int:
    process = fork_server()._process
    assert process is not None
    return process.pid


async def ask(sandbox: Sandbox, init_code: bytes, time_ms: int = AMPLE_MS) -> int:
    """Run init code and return its output as a number."""
    answer = await sandbox.handle(creation(init_code), fresh_store(), time_ms, yes, no)
    assert isinstance(answer.response, CallResponse)
    assert not answer.response.error
    return int.from_bytes(answer.response.output, "big")


def play(scene: Callable[[Sandbox, int], Awaitable[None]]) -> None:
    """Run a scene with a sandbox that has answered once, and its process id."""

    async def on_stage() -> None:
        sandbox = Sandbox(CHAIN, no_other_shard)
        before = sandbox_pids(fork_server_pid()) if fork_server()._process else []
        try:
            assert await ask(sandbox, SEVEN) == 7
            (pid,) = set(sandbox_pids(fork_server_pid())) - set(before)
            await scene(sandbox, pid)
        finally:
            sandbox.end()
        await gone(pid)
        await settled()

    asyncio.run(on_stage())


async def gone(pid: int) -> None:
    """Wait until a process has ended."""
    async with asyncio.timeout(PATIENCE_S):
        while is_alive(pid):  # noqa: ASYNC110 - it isn't a child of this process
            await asyncio.sleep(0.01)


def test_a_sandbox_answers_one_query_after_the_other() -> None:
    async def scene(sandbox: Sandbox, _: int) -> None:
        for _ in range(3):
            assert await ask(sandbox, SEVEN) == 7
            assert sandbox.is_free

    play(scene)


def test_an_endless_call_gets_a_low_priority_and_times_out() -> None:
    async def scene(sandbox: Sandbox, pid: int) -> None:
        ordinary = os.getpriority(os.PRIO_PROCESS, pid)
        began = time.monotonic()
        answer = await sandbox.handle(creation(ENDLESS), fresh_store(), AMPLE_MS, yes, no)
        starved = Failure("Unavailable", WAITED_TOO_LONG)  # on busy cores, at its low priority
        aborted = "execution aborted (timeout = 2s); the node's --rpc.evmtimeout is 2s"
        assert answer.response in (Failure("Rejected", aborted), starved)
        assert time.monotonic() - began >= DEFAULT_LIMITS.call_time_ms / 1000
        assert os.getpriority(os.PRIO_PROCESS, pid) > ordinary > 0
        assert not sandbox.is_free

    play(scene)


def test_a_call_that_only_waits_for_a_core_keeps_its_place_and_its_priority(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A call that loses its place waits among the long calls, which others may keep busy for seconds."""
    monkeypatch.setattr(sandbox_module.DutyCycle, "rest_ms", lambda *_: 0)

    async def scene(sandbox: Sandbox, pid: int) -> None:
        pause(pid)
        asyncio.get_running_loop().call_later(
            3.5 * LONG_CALL_MS / 1000, os.kill, pid, signal.SIGCONT
        )
        answer = await sandbox.handle(creation(SEVEN), fresh_store(), AMPLE_MS, no, no)
        assert isinstance(answer.response, CallResponse)
        assert answer.computed_ms < LONG_CALL_MS, "the pause isn't computing"
        assert sandbox.is_free, "a sandbox with the lowest priority isn't used again"

    play(scene)


@pytest.mark.parametrize(("reads_max", "is_stopped"), [(QUICK_READS_MAX, False), (0, True)])
def test_a_slow_read_costs_a_call_its_place_only_after_many_others(
    reads_max: int, is_stopped: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A slave that loses its core within a read makes the call rest ten times as long."""
    rests_ms = iter([AMPLE_MS if is_stopped else 5 * LONG_CALL_MS])
    monkeypatch.setattr(sandbox_module.DutyCycle, "rest_ms", lambda *_: next(rests_ms, 0))
    monkeypatch.setattr(sandbox_module, "QUICK_READS_MAX", reads_max)
    monkeypatch.setattr(sandbox_module, "LONG_COMPUTING_MS", AMPLE_MS)

    async def scene() -> object:
        sandbox = Sandbox(CHAIN, no_other_shard)
        try:
            return await sandbox.handle(creation(SEVEN), fresh_store(), AMPLE_MS, no, no)
        finally:
            sandbox.end()
            await settled()

    assert (asyncio.run(scene()) is Stopped.FOR_OTHERS) == is_stopped
    assert not list(rests_ms)


def test_a_call_with_priority_is_neither_lowered_nor_stopped(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(sandbox_module, "STARVING_MS", AMPLE_MS)

    async def scene(sandbox: Sandbox, pid: int) -> None:
        priorities: list[int] = []
        ordinary = os.getpriority(os.PRIO_PROCESS, pid)

        def has_priority() -> bool:
            priorities.append(os.getpriority(os.PRIO_PROCESS, pid))
            return True

        answer = await sandbox.handle(
            creation(ENDLESS), fresh_store(), AMPLE_MS, lambda: len(priorities) < 3, has_priority
        )
        assert answer is Stopped.FOR_OTHERS
        assert priorities == [ordinary] * 3

    play(scene)


def test_a_long_call_that_may_not_continue_stops_without_an_answer() -> None:
    async def scene(sandbox: Sandbox, _: int) -> None:
        query = creation(ENDLESS)
        assert await sandbox.handle(query, fresh_store(), AMPLE_MS, no, no) is Stopped.FOR_OTHERS
        assert not sandbox.is_free

    play(scene)


def test_a_call_that_does_not_check_the_clock_is_abandoned() -> None:
    async def scene(sandbox: Sandbox, pid: int) -> None:
        pause(pid)
        with pytest.raises(Unavailable, match="timed out"):
            await ask(sandbox, SEVEN, time_ms=50)
        assert not sandbox.is_free

    play(scene)


@pytest.mark.parametrize("way", ["it has no more memory", "it is killed"])
def test_a_call_whose_sandbox_dies_is_rejected(way: str) -> None:
    async def scene(sandbox: Sandbox, pid: int) -> None:
        if way == "it is killed":
            code = ENDLESS
            asyncio.get_running_loop().call_later(0.05, os.kill, pid, signal.SIGKILL)
        else:
            code = HOARDING
            assert await ask(sandbox, SEVEN) == 7
            resource.prlimit(pid, resource.RLIMIT_DATA, (2**20, 2**20))
        with pytest.raises(Rejected, match="out of memory"):
            await ask(sandbox, code)
        assert sandbox.is_lost

    play(scene)


def test_sandboxes_die_with_the_fork_server_and_a_new_one_is_started() -> None:
    async def scene(sandbox: Sandbox, pid: int) -> None:
        dead = fork_server_pid()
        os.kill(dead, signal.SIGKILL)
        await gone(pid)
        with pytest.raises(Rejected):
            await ask(sandbox, SEVEN)
        process = fork_server()._process
        assert process is not None
        process.wait()
        another = Sandbox(CHAIN, no_other_shard)
        assert await ask(another, SEVEN) == 7
        assert fork_server_pid() != dead
        another.end()
        await settled()

    play(scene)


@pytest.mark.parametrize("fate", [signal.SIGCONT, signal.SIGKILL], ids=["receives", "dies"])
def test_a_passed_socket_stays_open_until_the_fork_server_has_it_or_dies(fate) -> None:
    async def scene(link: ForkServerLink, ends: list[socket.socket]) -> None:
        link.start()
        server = link._process
        pause(server.pid)
        for end in ends:
            link.begin(end)
        for _ in range(10):
            await asyncio.sleep(0)
        assert all(end.fileno() >= 0 for end in ends)
        server.send_signal(fate)
        async with asyncio.timeout(PATIENCE_S):
            while any(end.fileno() >= 0 for end in ends):  # noqa: ASYNC110 - closing is no event
                await asyncio.sleep(0.01)
        assert not asyncio.get_running_loop().remove_reader(link._control)

    with contextlib.ExitStack() as stack:
        link = stack.enter_context(contextlib.closing(ForkServerLink()))
        pairs = [[stack.enter_context(end) for end in socket.socketpair()] for _ in range(3)]
        asyncio.run(scene(link, [theirs for _, theirs in pairs]))


def test_the_fork_server_ends_quietly_if_its_slave_leaves_an_acknowledgement_unread() -> None:
    ours, theirs = socket.socketpair()
    with theirs:
        theirs.sendall(b"A")
        ours.close()
        assert ForkServer(theirs).work() is None
