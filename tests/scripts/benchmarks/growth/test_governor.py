"""Processes get their share of a core. The decisions are tested on generated demand, so no test depends on time."""

import math
import os
import random
import subprocess
import sys
import time
from collections import Counter

import psutil
import pytest
from benchmarks.growth.slowed.governor import SAVED_S_MAX, Host, Shares, Threads, governing

SECONDS = 60


def cores_used(factor, cores, demands, seed=0):
    """Return the seeming cores that each share gets. Its demand is the part of a true core that it would use."""
    rng, shares, paused, used = random.Random(seed), Shares(factor, cores), set(), Counter()
    now_s = 0
    while now_s < SECONDS:
        tick_s = rng.uniform(0.001, 0.003)
        own = {
            threads: 0 if threads.pid in paused else demand * tick_s
            for threads, demand in demands.items()
        }
        used.update(own)
        paused, now_s = shares.to_pause(tick_s, own), now_s + tick_s
    return [factor * used[threads] / now_s for threads in demands]


def python(pid):
    return Threads(pid, run_python=True)


@pytest.mark.parametrize("seed", range(5))
def test_a_process_gets_what_it_wants_up_to_one_core(seed):
    rng = random.Random(seed)
    factor = rng.randrange(2, 20)
    demands = {python(pid): rng.choice((1, rng.random() / factor)) for pid in range(8)}
    wanted = [min(1, factor * demand) for demand in demands.values()]
    assert cores_used(factor, math.inf, demands, seed) == pytest.approx(wanted, rel=0.01)


def test_native_threads_do_not_use_up_the_share_of_python():
    demands = {python(1): 1, Threads(1, run_python=False): 0.5}
    assert cores_used(5, math.inf, demands) == pytest.approx([1, 0.5], rel=0.01)


@pytest.mark.parametrize(("cores", "total"), [(2, 2), (3, 3), (6, 4)])
def test_the_processes_of_a_host_share_its_cores(cores, total):
    demands = {python(pid): 0.5 for pid in range(4)}
    assert sum(cores_used(8, cores, demands)) == pytest.approx(total, rel=0.01)


@pytest.mark.parametrize(("used_s", "paused"), [(SAVED_S_MAX, set()), (1.01 * SAVED_S_MAX, {1})])
def test_an_idle_process_saves_up_only_a_little(used_s, paused):
    shares = Shares(4, math.inf)
    shares.to_pause(100, {python(1): 0})
    assert shares.to_pause(0, {python(1): used_s}) == paused


@pytest.mark.processes
def test_a_busy_grandchild_is_paused_and_goes_on_in_the_end():
    program = (
        "import os, time\nif os.fork():\n os.wait()\nelse:\n print(os.getpid(), flush=True)\n"
    )
    program += " while time.process_time() < 60: pass"
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE) as parent:
        busy = psutil.Process(int(parent.stdout.readline()))
        try:
            with governing([Host([parent.pid])], 1_000):
                deadline_s = time.monotonic() + 60
                while busy.status() != psutil.STATUS_STOPPED:
                    assert time.monotonic() < deadline_s
                    os.sched_yield()
            assert busy.status() != psutil.STATUS_STOPPED
        finally:
            busy.kill()
