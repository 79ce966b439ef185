"""What all processes measure in the same way: durations, themselves, their disks, and their peers.

Nothing here needs prometheus-client. Only a gateway loads that, at its first scrape, so no start waits for it.
"""

import asyncio
import contextlib
import resource
import shutil
import time
from bisect import bisect_left
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import Final

import psutil

from cluster.metrics.catalogue import BUCKETS_S, Metric
from quarkparsec.errors import QuarkparsecError
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.health import Measurement, Measurements, ReadMeasurements

_STARTED_S: Final = time.time()
"""Read once. What Linux reports changes when the clock is set, which would look like a restart."""


class Durations:
    """A histogram."""

    def __init__(self) -> None:
        self._counts: Final = [0] * (len(BUCKETS_S) + 1)
        self._sum_s = 0.0

    def add(self, duration_s: float) -> None:
        """Count one duration."""
        self._counts[bisect_left(BUCKETS_S, duration_s)] += 1
        self._sum_s += duration_s

    def measure(self, metric: Metric, *labels: str) -> Measurement:
        """Return the histogram as a sample of `metric`."""
        return Measurement(metric.name, labels, self._sum_s, tuple(self._counts))


def measure_process(name: str) -> Iterator[Measurement]:
    """Yield this process's start time, and its use of CPU, memory and file descriptors."""
    yield Metric.PROCESS_START_TIME_SECONDS.at(_STARTED_S, name)
    yield Metric.PROCESS_CPU_SECONDS_TOTAL.at(time.process_time(), name)
    yield Metric.PROCESS_MAX_FDS.at(resource.getrlimit(resource.RLIMIT_NOFILE)[0], name)
    with contextlib.suppress(OSError, psutil.Error):  # it may have no descriptor left to ask with
        process = psutil.Process()
        yield Metric.PROCESS_RESIDENT_MEMORY_BYTES.at(process.memory_info().rss, name)
        yield Metric.PROCESS_OPEN_FDS.at(process.num_fds(), name)


def measure_disk(folder: Path) -> Iterator[Measurement]:
    """Yield the free space and the size of the disk of `folder`, which is named after its process."""
    with contextlib.suppress(OSError):  # the folder is gone, which its process reports
        usage = shutil.disk_usage(folder)
        yield Metric.DISK_FREE_BYTES.at(usage.free, folder.name)
        yield Metric.DISK_SIZE_BYTES.at(usage.total, folder.name)


async def measure_peer(
    request: Callable[[Message], Awaitable[Message]], timeout_ms: int
) -> list[Measurement] | None:
    """Request another process's metrics. Returns None if it doesn't answer within `timeout_ms`.

    After an error, the list is empty. The process may still be healthy, because an older release doesn't know the
    query.
    """
    try:
        async with asyncio.timeout(timeout_ms / 1000):
            answer = await request(ReadMeasurements())
    except TimeoutError:
        return None
    except QuarkparsecError:
        return []
    return answer.values if isinstance(answer, Measurements) else []
