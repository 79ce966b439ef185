"""Monkeypatches clocks, threads, syncs and signatures with virtual ones, for the rest of this process's life.

Only a few public names of the node are replaced: an error of the model could hide behind each.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import ctypes
import functools
import os
import sys
import time
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final
from unittest.mock import patch

from benchmarks.scale.virtual import speed
from benchmarks.scale.virtual.world import VirtualPool, World

SIGNATURE_MARK: Final = b"\x2a\x5c\xa1\xe0"
"""How s begins in a fake signature. Its r ends with the user's number, which is also the public key."""

_callbacks: Final[list[Any]] = []
"""Keeps the functions alive that machine code calls."""


def replace_library(world: World) -> None:
    """Replace clocks, threads, syncs and caches. Modules that import them by name must be imported afterwards."""
    now, ahead_s = world.now, time.time() - world.now()
    patch.multiple(
        time,
        monotonic=now,
        thread_time=now,  # only differences within a job are used
        monotonic_ns=lambda: int(now() * 1e9),
        clock_gettime_ns=lambda _: int(now() * 1e9),
        time=lambda: now() + ahead_s,
        time_ns=lambda: int((now() + ahead_s) * 1e9),
    ).start()
    patch.multiple(os, fsync=lambda _: world.sync(), fdatasync=lambda _: world.sync()).start()
    pool = functools.partial(VirtualPool, world)
    patch.object(concurrent.futures, "ThreadPoolExecutor", pool).start()
    patch.object(functools, "lru_cache", _lru_cache_for_each_process(world)).start()


def replace_in_node(world: World, *, has_etcd: bool = False) -> Counter[int]:
    """Charge for syncs and signatures instead of making them. Returns a counter of transactions' runs, by block.

    `has_etcd`: each of the master's durable writes also takes a round trip to etcd's leader, and one from there to
    its followers; the sync stands for theirs. The work of etcd, of its client and of standby masters is left out.
    """
    from cluster.disk.leveldb import LevelDBStore
    from cluster.slave import shard_copy, verification
    from cluster.slave.calls import Calls
    from quarkparsec.crypto import signatures
    from quarkparsec.crypto.secp256k1 import recover_public_key
    from quarkparsec.errors import Corrupt
    from quarkparsec.runners import dispatch, validity

    runs = Counter[int]()
    real_write = LevelDBStore.write

    def write(store: LevelDBStore, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        real_write(store, batch, sync=False)
        if sync:
            world.sync()
            if has_etcd and world.running.name.startswith("master"):
                world.wait(4 * world.one_way_s)

    def recover(digest: bytes, signature: bytes) -> bytes | None:
        if signature[32:36] != SIGNATURE_MARK:
            return recover_public_key(digest, signature)
        world.charge(speed.RECOVERY_S)
        return signature[28:32].rjust(64, b"\0")

    def check(
        state: Any, transaction: Any, block: Any, *more: Any, **named: Any
    ) -> validity.GasTerms:
        runs[block.number] += 1  # in lanes 1 and 2, each begins with this check
        return validity.check(state, transaction, block, *more, **named)

    async def verify(path: Path, state_root: Any) -> None:
        if found := await asyncio.to_thread(verification.findings, path, state_root):
            raise Corrupt(found[0])

    patch.object(shard_copy, "verify", verify).start()  # it would start a real process
    patch.object(LevelDBStore, "write", write).start()
    patch.object(signatures, "recover_public_key", recover).start()
    patch.object(dispatch, "check", check).start()
    patch.object(Calls, "start", lambda _: None).start()  # sandboxes are real processes
    with suppress(ModuleNotFoundError):  # a baseline may be too old to have kernels
        _recover_in_kernel(recover)
        _count_batches(runs)
    with suppress(ModuleNotFoundError):  # a baseline may be too old to measure its cores
        from cluster.runtime.cores import CoreMeter
        from quarkparsec.wire.load import CoreUse

        measure = _core_meter(world)
        patch.object(CoreMeter, "read", lambda _: CoreUse(*measure())).start()
    return runs


def _recover_in_kernel(recover: Callable[[bytes, bytes], bytes | None]) -> None:
    """Make the kernel that decodes transactions call `recover` instead of libsecp256k1's three functions."""
    from quarkparsec.chain import batch_decoding
    from quarkparsec.crypto.secp256k1 import RecoveryFunctions

    def parse(_: int, parsed: int, signature: int, parity: int) -> bool:
        ctypes.memmove(parsed, ctypes.string_at(signature, 64) + bytes([parity]), 65)
        return True

    def find(_: int, point: int, parsed: int, digest: int) -> bool:
        key = recover(ctypes.string_at(digest, 32), ctypes.string_at(parsed, 65))
        return key is not None and bool(ctypes.memmove(point, key, 64))

    def serialize(_: int, key: int, _size: int, point: int, _flags: int) -> bool:
        ctypes.memmove(key + 1, point, 64)
        return True

    for function, count in ((parse, 4), (find, 4), (serialize, 5)):
        _callbacks.append(ctypes.CFUNCTYPE(ctypes.c_int, *[ctypes.c_int64] * count)(function))
    addresses = [ctypes.cast(callback, ctypes.c_void_p).value or 0 for callback in _callbacks]
    functions = RecoveryFunctions(0, *addresses)
    patch.object(batch_decoding, "recovery_functions", lambda: functions).start()


def _count_batches(runs: Counter[int]) -> None:
    """Count the runs of transactions in batches, which begin without the usual check."""
    from quarkparsec.runners.batch import Batches, Executed

    real_run = Batches.run

    def run(batches: Batches) -> list[Executed]:
        executed = real_run(batches)
        runs[batches.block.number] += len(executed)
        return executed

    patch.object(Batches, "run", run).start()


def _core_meter(world: World) -> Callable[[], tuple[float, float]]:
    """Return a meter of the running slave's busy share, and of the idle cores of a host with one for each slave."""
    readings: dict[object, tuple[float, float]] = {}
    shares: dict[object, float] = {}

    def measure() -> tuple[float, float]:
        slave, now_s = world.running, world.now()
        then_s, busy_s = readings.get(slave, (now_s, slave.busy_s))
        readings[slave] = now_s, slave.busy_s
        shares[slave] = min(1, (slave.busy_s - busy_s) / max(now_s - then_s, 1e-3))
        return shares[slave], len(shares) - sum(shares.values())

    return measure


def _lru_cache_for_each_process(world: World) -> Callable[..., Any]:
    """Return an `lru_cache` with a cache for each virtual process. A shared one would save all but one the work."""
    real = functools.lru_cache

    def lru_cache(maxsize: Any = 128, typed: bool = False) -> Any:
        if not sys._getframe(1).f_globals["__name__"].startswith(("quarkparsec", "cluster")):
            return real(maxsize, typed)
        is_bare = callable(maxsize)  # without parentheses, it is given the function
        size = 128 if is_bare else maxsize

        def decorate(function: Callable[..., Any]) -> Callable[..., Any]:
            caches: dict[object, Callable[..., Any]] = {}

            @functools.wraps(function)
            def cached(*given: Any, **named: Any) -> Any:
                own = caches.get(world.process)
                if own is None:
                    own = caches[world.process] = real(size, typed)(function)
                return own(*given, **named)

            return cached

        return decorate(maxsize) if is_bare else decorate

    return lru_cache
