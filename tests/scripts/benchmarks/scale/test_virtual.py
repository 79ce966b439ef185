"""Virtual processes have a core each. Work is only charged here, so no test depends on real time."""

from __future__ import annotations

import asyncio
import gc

import pytest
from benchmarks.scale.virtual import speed
from benchmarks.scale.virtual.world import VirtualPool, VirtualProcess, World

from cluster.__main__ import GARBAGE_THRESHOLDS

PORT = 7


def about(seconds):
    return pytest.approx(seconds, abs=0.0005)


@pytest.fixture
def world():
    made = World(one_way_s=0.025, cpu_time=lambda: 0)
    made.is_timed = True
    return made


def seconds_of(world, work, **kind):
    """The virtual time that a coroutine takes in a new process."""

    async def timed():
        began = world.now()
        await work
        return world.now() - began

    return world.run(VirtualProcess(world, "timed", **kind).start(timed()))


async def compute(world, seconds):
    world.charge(seconds)
    await asyncio.sleep(0)
    return world.now()


def test_processes_work_side_by_side_and_the_tasks_of_one_in_turn(world):
    began, one, other = world.now(), VirtualProcess(world, "a"), VirtualProcess(world, "b")
    tasks = [each.start(compute(world, 1)) for each in (one, one, other)]
    assert [world.run(each) - began for each in tasks] == about([2, 2, 1])
    assert [one.busy_s, other.busy_s] == about([2, 1])


def test_cpu_time_passes_only_for_a_process_that_is_timed():
    spent = [0]
    world = World(0, cpu_time=lambda: spent[0])

    async def work():
        spent[0] += 3

    assert seconds_of(world, work()) == 0
    world.is_timed = True
    assert seconds_of(world, work()) == about(3)
    assert seconds_of(world, work(), is_free=True) == 0


def test_a_process_collects_garbage_only_after_its_own_allocations(world, request):
    gc.disable()
    request.addfinalizer(gc.enable)
    one, other, kept = VirtualProcess(world, "a"), VirtualProcess(world, "b"), []

    async def allocate():
        kept.extend([[] for _ in range(GARBAGE_THRESHOLDS[0] * 6 // 10)])

    for process in one, other, one:
        world.run(process.start(allocate()))
    assert [one.busy_s, other.busy_s] == about([speed.COLLECTION_S, 0])


@pytest.mark.parametrize(("threads", "ends"), [(1, [3, 4]), (2, [4, 2])])
def test_threads_share_their_core(world, threads, ends):
    began, pool = world.now(), VirtualPool(world, threads)

    async def job(seconds):
        await asyncio.get_running_loop().run_in_executor(pool, world.charge, seconds)
        return world.now() - began

    process = VirtualProcess(world, "a")
    tasks = [process.start(job(each)) for each in (3, 1)]
    assert [world.run(each) for each in tasks] == about(ends)
    assert process.busy_s == about(4)


def test_the_loop_delays_a_thread_whose_news_wait_for_its_end(world):
    async def both():
        loop = asyncio.get_running_loop()
        told = loop.create_future()

        def job():
            loop.call_soon_threadsafe(told.set_result, None)
            world.charge(2)

        loop.run_in_executor(None, job)
        loop.call_later(1, world.charge, 5)
        await told

    assert seconds_of(world, both()) == about(7)


def test_a_thread_waits_for_a_sync_without_the_core(world):
    async def syncs():
        await asyncio.to_thread(lambda: [world.sync() for _ in range(1_000)])

    process, began = VirtualProcess(world, "a"), world.now()
    world.run(process.start(syncs()))
    assert process.busy_s == about(1_000 * speed.SYNC_S)
    assert world.now() - began == about(1_000 * (speed.SYNC_S + speed.SYNC_WAIT_S))


def test_an_error_of_a_job_reaches_whoever_waits_for_it(world):
    with pytest.raises(ZeroDivisionError):
        seconds_of(world, asyncio.to_thread(divmod, 1, 0))


def test_an_error_that_nobody_catches_ends_the_run(world):
    async def complain():
        asyncio.get_running_loop().call_exception_handler({"message": "lost"})
        await asyncio.sleep(1)

    with pytest.raises(RuntimeError, match="timed: lost"):
        seconds_of(world, complain())


class Collector(asyncio.Protocol):
    """Pauses after each read, as a protocol does whose reader is slow."""

    def __init__(self):
        self.received, self.ended = bytearray(), asyncio.get_running_loop().create_future()

    def connection_made(self, transport):
        self.transport = transport

    def data_received(self, data):
        self.received += data
        self.transport.pause_reading()
        asyncio.get_running_loop().call_soon(self.transport.resume_reading)

    def connection_lost(self, error):
        self.ended.set_result(None)


@pytest.mark.parametrize("size", [10, 5_000_000])
def test_bytes_arrive_in_order_after_the_delay_and_the_bandwidth(world, size):
    pieces = [b"a" * size, b"b", b"c"]

    class Talker(asyncio.Protocol):
        def connection_made(self, transport):
            for piece in pieces:
                transport.write(piece)
            transport.close()

    async def listen():
        loop = asyncio.get_running_loop()
        _, collector = await loop.create_connection(Collector, "", PORT)
        await collector.ended
        assert collector.received == b"".join(pieces)

    server = VirtualProcess(world, "server")
    world.run(server.start(server.create_server(Talker, "", PORT)))
    for_bytes_s = size * (2 * speed.BYTE_S + 1 / speed.BYTES_PER_S)
    handshake_and_answer_s = 4 * world.one_way_s
    assert seconds_of(world, listen()) == about(handshake_and_answer_s + for_bytes_s)


def test_a_port_without_a_server_refuses(world):
    async def dial():
        await asyncio.get_running_loop().create_connection(Collector, "", PORT)

    with pytest.raises(ConnectionRefusedError):
        seconds_of(world, dial())
