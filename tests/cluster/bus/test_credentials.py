"""Neighbouring steps of a replacement of the secret work together, and a removed secret opens nothing."""

import contextlib

import pytest

from cluster.bus.connection import connect, listen
from cluster.bus.credentials import Credentials
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.wire.queries import Encoded
from tests.cluster.bus.peers import ELSEWHERE, GENESIS, LOOPBACK, MASTER, SLAVE, Recorder
from tests.cluster.steady_loop import run_steadily

OLD, NEW = b"o" * 32, b"n" * 32
STEPS = [[OLD], [OLD, NEW], [NEW, OLD], [NEW]]
HELLO = Encoded(b"hello")

with_and_without_tls = pytest.mark.parametrize("host", [LOOPBACK, ELSEWHERE])


@contextlib.asynccontextmanager
async def connected(host, of_master, of_slave):
    server = await listen(host, 0, Credentials(MASTER, lambda: of_master, GENESIS), Recorder())
    with contextlib.closing(server):
        slave = Credentials(SLAVE, lambda: of_slave, GENESIS)
        with contextlib.closing(await connect(host, server.port, slave, Recorder())) as connection:
            yield connection


@pytest.mark.slow
@with_and_without_tls
@pytest.mark.parametrize("master_step", range(4))
@pytest.mark.parametrize("slave_step", range(4))
def test_hosts_work_together_unless_one_is_two_steps_ahead(host, master_step, slave_step):
    async def scene():
        async with connected(host, STEPS[master_step], STEPS[slave_step]) as connection:
            assert await connection.request(HELLO) == HELLO

    if abs(master_step - slave_step) <= 1:
        run_steadily(scene())
    else:
        with pytest.raises((Rejected, Unavailable)):
            run_steadily(scene())


@with_and_without_tls
def test_an_open_connection_ends_when_its_secret_is_removed(host):
    async def scene():
        of_master = [NEW, OLD]
        async with connected(host, of_master, [OLD, NEW]) as connection:
            assert await connection.request(HELLO) == HELLO
            of_master.remove(OLD)
            await connection.lost.wait()

    run_steadily(scene())
