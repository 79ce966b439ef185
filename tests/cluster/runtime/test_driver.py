"""A driver carries out effects in their order, and stops at the first error."""

import asyncio
import threading
import time
from collections.abc import Callable, Coroutine, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final

import pytest

from cluster.runtime import driver as driver_module
from cluster.runtime.driver import Driver, clock_ahead_ms, now_ms
from quarkparsec.errors import Corrupt, InvariantBroken, Rejected, Unavailable
from quarkparsec.primitives.effects import (
    JobDone,
    Persist,
    Persisted,
    Run,
    Send,
    Stopwatch,
    Tick,
    WakeAt,
)
from quarkparsec.primitives.store import MemoryStore
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S


class Script:
    """A state machine with prepared effects for each event. It records the events."""

    def __init__(self, answers: Mapping[Any, Any], at_start: list[Any] | None = None) -> None:
        self.events: Final[list[Any]] = []
        self._answers: Final = answers
        self._at_start: Final = at_start or []

    def start(self, now_ms: int) -> list[Any]:
        return self._at_start

    def step(self, now_ms: int, event: Any) -> list[Any]:
        self.events.append(event)
        answer = self._answers.get(event, [])
        if isinstance(answer, Exception):
            raise answer
        return list(answer)


class Scene:
    """A driver with a real thread and a store in memory."""

    def __init__(
        self, machine: Script, store: MemoryStore | None = None, *, is_quick: bool = False
    ) -> None:
        self.machine: Final = machine
        self.store: Final = store or MemoryStore()
        self.sent: Final[list[Any]] = []
        self.announced: Final[list[Any]] = []
        self.steps = 0
        self._thread: Final = ThreadPoolExecutor(1)
        self.driver: Final = Driver(
            "the scene",
            machine,
            self.store,
            self._thread,
            send=self.sent.append,
            announce=self.announced.append,
            stepped=self._stepped,
            is_quick=lambda _: is_quick,
        )

    async def heard(self, event: Any) -> None:
        """Wait until the machine has received an event."""
        async with asyncio.timeout(PATIENCE_S):
            while event not in self.machine.events:  # noqa: ASYNC110 - a list sends no events
                await asyncio.sleep(0.001)

    def close(self) -> None:
        self.driver.stop()
        self._thread.shutdown()

    def _stepped(self) -> None:
        self.steps += 1


class FullStore(MemoryStore):
    """A disk with room for one key, but not for two."""

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        if len(batch) > 1:
            raise Corrupt("the disk is full")
        super().write(batch, sync=sync)


def play(scene: Callable[[], Coroutine[Any, Any, None]]) -> None:
    run_steadily(scene())


@pytest.fixture
def quiet(caplog: pytest.LogCaptureFixture) -> Iterator[None]:
    """Keep the driver's error messages out of the output of the tests."""
    with caplog.at_level("CRITICAL", logger="driver"):
        yield


def test_messages_and_announcements_are_sent_at_once() -> None:
    async def scene() -> None:
        one = Scene(Script({"go": [Send("message"), "block", Send("another")]}))
        one.driver.step("go")
        assert (one.sent, one.announced, one.steps) == (["message", "another"], ["block"], 1)
        one.close()

    play(scene)


def test_a_short_job_needs_no_thread_but_never_overtakes_a_write() -> None:
    async def scene() -> None:
        one = Scene(Script({}))

        def job(_: Stopwatch) -> tuple[bool, bytes | None]:
            return threading.get_ident() == loop_thread, one.store.get(b"key")

        loop_thread = threading.get_ident()
        one.driver.run(lambda: [Persist({b"key": b"new"}, False, 1), Run(2, job, is_short=True)])
        await one.heard(JobDone(2, (False, b"new")))
        one.driver.run(lambda: [Run(3, job, is_short=True)])
        await one.heard(JobDone(3, (True, b"new")))
        one.close()

    play(scene)


class ThreadNotingStore(MemoryStore):
    """Notes for each write whether it came from the thread that made the store."""

    def __init__(self) -> None:
        super().__init__()
        self._maker: Final = threading.get_ident()
        self.on_the_loop: Final[list[bool]] = []

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        self.on_the_loop.append(threading.get_ident() == self._maker)
        super().write(batch, sync=sync)


@pytest.mark.parametrize("is_quick", [True, False])
def test_a_quick_write_needs_no_thread_unless_it_is_synced_or_would_overtake_another(
    is_quick: bool,
) -> None:
    async def scene() -> None:
        store = ThreadNotingStore()
        one = Scene(Script({}), store, is_quick=is_quick)
        syncs = (False, True, False)
        one.driver.run(lambda: [Persist({}, sync, token) for token, sync in enumerate(syncs)])
        await one.heard(Persisted(2))
        assert store.on_the_loop == [is_quick, False, False]
        assert one.machine.events == [Persisted(0), Persisted(1), Persisted(2)]
        one.close()

    play(scene)


def test_a_quick_write_that_fails_stops_the_machine_before_its_next_effect() -> None:
    async def scene() -> None:
        effects = [Persist({b"a": b"1", b"b": b"2"}, False, 1), Send("promise")]
        one = Scene(Script({"go": effects}), FullStore(), is_quick=True)
        one.driver.step("go")
        assert one.driver.failed.exception() is not None
        assert one.sent == []
        one.close()

    play(scene)


def test_the_effects_of_the_start_are_carried_out() -> None:
    async def scene() -> None:
        one = Scene(Script({}, at_start=[Send("hello")]))
        one.driver.start()
        assert one.sent == ["hello"]
        one.close()

    play(scene)


def test_writes_and_jobs_run_in_order() -> None:
    async def scene() -> None:
        one = Scene(Script({}))
        effects: list[Any] = []
        for number in range(50):
            key = b"%03d" % number
            effects.append(Persist({key: b"1", b"latest": key}, sync=False, token=number))
            effects.append(Run(number, lambda _: one.store.get(b"latest")))
        one.driver.run(lambda: effects)
        await one.heard(JobDone(49, b"049"))
        expected: list[Any] = []
        for number in range(50):
            expected += [Persisted(number), JobDone(number, b"%03d" % number)]
        assert one.machine.events == expected
        one.close()

    play(scene)


def test_a_write_is_reported_after_it_is_done() -> None:
    async def scene() -> None:
        one = Scene(Script({"go": [Persist({b"k": b"v"}, sync=True, token=7)]}))
        one.driver.step("go")
        assert one.machine.events == ["go"]
        await one.heard(Persisted(7))
        assert one.store.get(b"k") == b"v"
        one.close()

    play(scene)


def test_a_job_can_measure_its_elapsed_time_and_its_cpu_time() -> None:
    def job(watch: Stopwatch) -> str:
        while watch.worked_ms() < 20:
            pass
        time.sleep(0.05)
        assert watch.elapsed_ms() - watch.worked_ms() > 40
        return "done"

    async def scene() -> None:
        one = Scene(Script({}))
        one.driver.run(lambda: [Run(1, job)])
        await one.heard(JobDone(1, "done"))
        one.close()

    play(scene)


def test_only_the_last_timer_fires_and_never_early() -> None:
    async def scene() -> None:
        one = Scene(Script({}))
        at_ms = now_ms() + 40
        one.driver.run(lambda: [WakeAt(at_ms - 30), WakeAt(at_ms)])
        await one.heard(Tick())
        assert now_ms() >= at_ms
        await asyncio.sleep(0.02)
        assert one.machine.events == [Tick()]
        one.close()

    play(scene)


def test_timers_fire_although_the_clock_is_set_back(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def scene() -> None:
        one = Scene(Script({}))
        one.driver.run(lambda: [WakeAt(now_ms() + 20)])
        before_ms, set_ns = clock_ahead_ms(), time.time_ns() - 60 * 10**9
        monkeypatch.setattr(time, "time_ns", lambda: set_ns)
        await one.heard(Tick())
        assert clock_ahead_ms() < before_ms - 59_000
        one.close()

    play(scene)


def test_a_timer_that_fires_early_is_set_again(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scene() -> None:
        one = Scene(Script({}))
        clock = iter([1_000, 1_009, 1_009])  # set for 1 010, fired at 1 009, set again
        monkeypatch.setattr(driver_module, "now_ms", lambda: next(clock, 1_010))
        one.driver.run(lambda: [WakeAt(1_010)])  # the step itself doesn't read the clock
        await one.heard(Tick())
        assert one.machine.events == [Tick()]
        assert next(clock, None) is None
        one.close()

    play(scene)


@pytest.mark.usefixtures("quiet")
@pytest.mark.parametrize("fault", [InvariantBroken("a fact"), Corrupt("a peer"), KeyError("x")])
def test_a_machine_that_raises_is_never_stepped_again(fault: Exception) -> None:
    async def scene() -> None:
        one = Scene(Script({"go": fault, "later": [Send("too late")]}))
        one.driver.step("go")
        one.driver.step("later")
        assert one.machine.events == ["go"]
        assert one.driver.failed.exception() is fault
        with pytest.raises(Unavailable, match="the scene has stopped"):
            one.driver.run(list)
        one.close()

    play(scene)


def test_a_refusal_is_raised_to_the_caller_and_the_machine_continues() -> None:
    def refuse() -> list[Any]:
        raise Rejected("nonce too low")

    async def scene() -> None:
        one = Scene(Script({"go": [Send("on")]}))
        with pytest.raises(Rejected, match="nonce"):
            one.driver.run(refuse)
        one.driver.step("go")
        assert one.sent == ["on"]
        one.close()

    play(scene)


@pytest.mark.usefixtures("quiet")
def test_the_step_that_stops_a_machine_raises_unavailable() -> None:
    async def scene() -> None:
        one = Scene(Script({}))
        with pytest.raises(Unavailable, match="the scene has stopped"):
            one.driver.run(lambda: [1 // 0])
        assert isinstance(one.driver.failed.exception(), ZeroDivisionError)
        one.close()

    play(scene)


@pytest.mark.usefixtures("quiet")
def test_a_write_that_fails_stops_the_machine_and_every_later_write() -> None:
    async def scene() -> None:
        one = Scene(Script({}), FullStore())
        writes = [
            Persist({b"a": b"1", b"b": b"1"}, sync=True, token=1),
            Persist({b"c": b"2"}, sync=True, token=2),
        ]
        one.driver.run(lambda: writes)
        with pytest.raises(Corrupt, match="the disk is full"):
            await one.driver.failed
        one.close()
        assert one.machine.events == []
        assert one.store.get(b"c") is None

    play(scene)


@pytest.mark.usefixtures("quiet")
def test_a_job_that_fails_stops_the_machine() -> None:
    async def scene() -> None:
        one = Scene(Script({}))
        one.driver.run(lambda: [Run(1, lambda _: 1 // 0)])
        with pytest.raises(ZeroDivisionError):
            await one.driver.failed
        one.close()

    play(scene)


@pytest.mark.usefixtures("quiet")
def test_only_the_first_of_two_failing_jobs_is_reported() -> None:
    async def scene() -> None:
        complaints: list[dict[str, Any]] = []
        asyncio.get_running_loop().set_exception_handler(
            lambda _, context: complaints.append(context)
        )
        one = Scene(Script({}))
        failing = [Run(number, lambda _: 1 // 0) for number in range(2)]
        one.driver.run(lambda: failing)
        with pytest.raises(ZeroDivisionError):
            await one.driver.failed
        await asyncio.sleep(0.02)
        assert complaints == []
        one.close()

    play(scene)


def test_a_stopped_driver_fires_no_timer() -> None:
    async def scene() -> None:
        one = Scene(Script({}))
        one.driver.run(lambda: [WakeAt(now_ms() + 10)])
        one.close()
        await asyncio.sleep(0.03)
        assert one.machine.events == []

    play(scene)
