"""Idle cores count only if this process may use them."""

from types import SimpleNamespace

import pytest

from cluster.runtime import cores
from cluster.runtime.cores import Quota


@pytest.mark.parametrize(
    ("allowed", "quota", "file", "idle"),
    [
        ({0, 1, 2, 3}, None, "", 2.5),
        ({0, 1}, None, "", 0.5),
        ({0, 1, 2, 3}, 2, "cpu.stat", 0.5),
        ({0, 1, 2, 3}, 2, "cpuacct.usage", 0.5),
        ({0, 1, 2, 3}, 1, "cpu.stat", 0),
        ({0, 1, 2, 3}, 2, "", 1),
    ],
    ids=["all", "affinity", "quota", "quota of version 1", "quota used up", "use not counted"],
)
def test_idle_cores(allowed, quota, file, idle, tmp_path, monkeypatch):
    """This process keeps core 0 busy, and another of its cgroup half of core 1."""
    clock = SimpleNamespace(now_s=10)
    clock.monotonic = clock.process_time = lambda: clock.now_s

    def cpu_times(percpu):
        counts = {"cpu.stat": "usage_usec %d\n", "cpuacct.usage": "%d000\n"}
        if file:
            (tmp_path / file).write_text(counts[file] % (1.5e6 * clock.now_s))
        return [SimpleNamespace(idle=clock.now_s * share) for share in (0, 0.5, 1, 1)]

    monkeypatch.setattr(cores, "time", clock)
    monkeypatch.setattr(cores, "quotas", lambda: [Quota(quota, tmp_path)] if quota else [])
    monkeypatch.setattr("psutil.cpu_times", cpu_times)
    monkeypatch.setattr("os.sched_getaffinity", lambda _: allowed)
    meter = cores.CoreMeter()
    clock.now_s += 2
    use = meter.read()
    assert (use.own, use.idle) == (1, pytest.approx(idle))
    assert use.unused == pytest.approx(len(allowed) - 1.5)
    assert use.quota == (tmp_path.stat().st_ino if quota else 0)
