"""In slowed time, all clocks of a process agree, and no wait ends early. A busy machine only makes waits longer."""

import json
import shutil
import subprocess
import time

import pytest
from benchmarks.growth.slowed.machine import SlowedMachine
from benchmarks.local_cluster import command_from

FACTOR, WAIT_S = 20, 0.01
PROGRAM = f"""
import asyncio, json, queue, socket, sys, threading, time, uvloop
from contextlib import suppress

async def timeout():
    with suppress(TimeoutError):
        async with asyncio.timeout({WAIT_S}):
            await asyncio.Event().wait()

def receive():
    ours, theirs = socket.socketpair()
    ours.settimeout({WAIT_S})
    with ours, theirs, suppress(TimeoutError):
        ours.recv(1)

def take():
    with suppress(queue.Empty):
        queue.Queue().get(timeout={WAIT_S})

async def loop_time():
    return asyncio.get_running_loop().time()

WAITS = dict(
    sleep=lambda: time.sleep({WAIT_S}),
    event=lambda: threading.Event().wait({WAIT_S}),
    queue=take,
    socket=receive,
    asyncio=lambda: asyncio.run(asyncio.sleep({WAIT_S})),
    uvloop=lambda: uvloop.run(asyncio.sleep({WAIT_S})),
    timeout=lambda: uvloop.run(timeout()),
    none=lambda: None,
)

def main():
    for line in sys.stdin:
        WAITS[line.strip()]()
        clocks = [time.monotonic(), time.monotonic_ns() / 1e9, time.perf_counter(), time.time(), time.time_ns() / 1e9]
        clocks += time.clock_gettime_ns(time.CLOCK_BOOTTIME) / 1e9, uvloop.run(loop_time())
        print(json.dumps(clocks), flush=True)
"""


@pytest.fixture(scope="module")
def ask(tmp_path_factory):
    """Lets a process wait that was started before time was slowed. Returns its clocks, and the true time around."""
    code = tmp_path_factory.mktemp("code")
    (code / "waits.py").write_text(PROGRAM)
    machine, pipes = (
        SlowedMachine(code, FACTOR),
        {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE},
    )
    with subprocess.Popen(command_from(code, "waits"), text=True, **pipes) as process:

        def ask(wait):
            before_s = time.monotonic()
            print(wait, file=process.stdin, flush=True)
            return before_s, json.loads(process.stdout.readline()), time.monotonic()

        before_s, (monotonic_s, *_), after_s = ask("none")
        assert before_s <= monotonic_s <= after_s, "until then, time is true"
        with machine.slowed([]):
            yield ask


@pytest.mark.parametrize(
    "wait", ["sleep", "event", "queue", "socket", "asyncio", "uvloop", "timeout"]
)
def test_every_wait_is_longer_and_every_clock_slower(ask, wait):
    first_before_s, first, first_after_s = ask("none")
    before_s, second, after_s = ask(wait)
    assert after_s - before_s >= 0.9 * FACTOR * WAIT_S
    least_s = (before_s - first_after_s) / FACTOR + 0.9 * WAIT_S
    most_s = (after_s - first_before_s) / FACTOR + 1e-5
    assert [
        least_s <= later - earlier <= most_s for earlier, later in zip(first, second, strict=True)
    ] == [True] * 7


def test_a_very_large_cluster_starts_with_slower_clocks_that_never_jump(tmp_path):
    (tmp_path / "waits.py").write_text(PROGRAM)
    began_s, machine = time.monotonic(), SlowedMachine(tmp_path, 2 * FACTOR)

    def clock_after_a_sleep():
        said = subprocess.check_output(command_from(tmp_path, "waits"), input=b"sleep\n")
        return json.loads(said)[0]

    starting_s = clock_after_a_sleep()
    with machine.slowed([]):
        slowed_s = clock_after_a_sleep()
    assert began_s + WAIT_S <= starting_s <= slowed_s - 0.9 * WAIT_S
    assert slowed_s <= began_s + (time.monotonic() - began_s) / 4


def test_true_time_changes_nothing(tmp_path):
    with SlowedMachine(tmp_path, 1).slowed([]):
        assert list(tmp_path.iterdir()) == []


def test_etcd_grants_no_lease_shorter_than_a_slowed_one(tmp_path, monkeypatch):
    monkeypatch.setattr(shutil, "which", lambda _: "/bin/echo")
    SlowedMachine(tmp_path, 6)
    said = subprocess.check_output(
        [tmp_path / "bin" / "etcd", "--election-timeout=700"], text=True
    )
    assert said.split() == [
        "--election-timeout=700",
        "--election-timeout=8000",
        "--heartbeat-interval=400",
    ]
