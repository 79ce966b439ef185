"""The bus ports: peers without the secret are disconnected, and peers with it must still follow the rules."""

import random
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from cluster.limits import HANDSHAKE_TIMEOUT_MS, HANDSHAKES_MAX
from cluster.master.leading import UNKNOWN_SLAVES_MAX
from quarkparsec.limits import FRAME_BYTES_MAX
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.envelope import NOTICE, Beat, Envelope, Message, encode_envelope
from quarkparsec.wire.epoch import HasWork, Work
from quarkparsec.wire.frames import frame
from quarkparsec.wire.moves import Arrived, MoveId
from quarkparsec.wire.operations import RemoveSlave, Reshard
from quarkparsec.wire.root_queries import Follow, RootCommitted
from quarkparsec.wire.session import Peer, Role
from tests.patience import PATIENCE_S, wait_for
from tests.system.attacks.http_client import holding
from tests.system.attacks.intruder import Intruder
from tests.system.attacks.target import Target
from tests.system.processes.freezes import COMPUTING_S_MAX
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes

PORTS = ("master-0", "slave-0", "slave-1")


@pytest.fixture(params=PORTS)
def port(target: Target, request: pytest.FixtureRequest) -> int:
    """The bus port of each process, one after the other."""
    return target.bus_ports[request.param]


@pytest.fixture
def intruder(target: Target, port: int) -> Iterator[Intruder]:
    """A peer that knows the secret and misuses it."""
    with Intruder(target.identity, port) as one:
        yield one


def test_random_bytes_close_the_connection(target: Target, port: int) -> None:
    chance = random.Random(5)
    for _ in range(50):
        with Intruder(target.identity, port) as one:
            one.send(chance.randbytes(chance.randrange(4, 2_000)))
            assert one.is_closed_at_once()


@pytest.mark.parametrize("size", [257, 2**16, 2**31, 2**32 - 1])
def test_a_long_frame_before_the_proof_is_refused_unread(intruder: Intruder, size: int) -> None:
    intruder.send(size.to_bytes(4, "big"))
    assert intruder.is_closed_at_once()


def test_a_long_frame_after_hello_is_refused_unread(intruder: Intruder) -> None:
    intruder.say_hello()
    intruder.send((2**20).to_bytes(4, "big"))
    assert intruder.is_closed_at_once()


def test_a_too_long_frame_closes_the_connection_even_with_the_secret(intruder: Intruder) -> None:
    intruder.prove()
    intruder.send((FRAME_BYTES_MAX + 17).to_bytes(4, "big"))
    assert intruder.is_closed_at_once()


def test_garbage_instead_of_a_proof_closes_the_connection(intruder: Intruder) -> None:
    intruder.say_hello()
    intruder.send(frame(bytes(32)))
    assert intruder.is_closed_at_once()


def test_a_peer_with_another_secret_is_disconnected(target: Target, port: int) -> None:
    with Intruder(target.identity, port, secret=b"x" * 32) as intruder:
        intruder.say_hello()
        intruder.send(frame(bytes(range(32))))
        assert intruder.is_closed_at_once()


def test_a_peer_of_another_chain_is_disconnected(target: Target, port: int) -> None:
    with Intruder(target.identity, port, genesis_hash=Hash32(bytes(32))) as intruder:
        intruder.say_hello()
        assert intruder.is_closed_at_once()


def test_the_peers_own_proof_sent_back_is_refused(intruder: Intruder) -> None:
    intruder.say_hello()
    _hello, proof = intruder.read_frame(), intruder.read_frame()
    intruder.send(frame(proof))
    assert intruder.is_closed_at_once()


def test_a_frame_with_a_wrong_tag_closes_the_connection(intruder: Intruder) -> None:
    intruder.prove()
    forged = bytearray(intruder.session.send(encode_envelope(Envelope(1, Follow()))))
    forged[-1] ^= 1
    intruder.send(bytes(forged))
    assert intruder.is_closed_at_once()


def test_a_repeated_frame_closes_the_connection(intruder: Intruder) -> None:
    intruder.prove()
    intruder.send(2 * intruder.session.send(encode_envelope(Envelope(NOTICE + 2, Follow()))))
    assert intruder.is_closed_at_once()


def test_a_missing_frame_closes_the_connection(intruder: Intruder) -> None:
    intruder.prove()
    intruder.session.send(b"this one never arrives")
    intruder.send(intruder.session.send(encode_envelope(Envelope(2, Follow()))))
    assert intruder.is_closed_at_once()


@pytest.mark.parametrize(
    "payload",
    [
        b"",
        b"\xc1",
        b"\x80\x04\x8c\x05posix\x8c\x06system\x93\x8c\x02id\x85R.",
        b"\x92\x01\x81\xa4type\xa7Failure",
        b"\x92\x01\x82\xa4type\xa6Follow\xa1x" + b"\x91" * 100_000,
        b"\x92\xff\x81\xa4type\xa6Follow",
    ],
    ids=["nothing", "no msgpack", "a pickle", "missing fields", "depth", "a negative id"],
)
def test_a_malformed_message_closes_the_connection(intruder: Intruder, payload: bytes) -> None:
    intruder.prove()
    intruder.send(intruder.session.send(payload))
    assert intruder.is_closed_at_once()


def test_a_gateway_cannot_give_orders(intruder: Intruder) -> None:
    intruder.prove()
    for message in (HasWork(ShardId(0), 1, Work.READY), RootCommitted(b"")):
        intruder.send(intruder.session.send(encode_envelope(Envelope(NOTICE, message))))
    assert intruder.is_closed_at_once()


def new_slave_at(target: Target, process: str, name: str = "slave-7") -> Intruder:
    """A slave that knows the secret, but wasn't added to the cluster."""
    return Intruder(target.identity, target.bus_ports[process], peer=Peer(Role.SLAVE, name))


def test_a_slave_that_was_not_added_waits_at_the_master_and_changes_nothing(
    target: Target,
) -> None:
    before = target.request("qp_getCluster")["result"]
    with new_slave_at(target, "master-0") as slave:
        slave.prove()
        shard, move = ShardId(0), MoveId(1, 1)
        for said in (HasWork(shard, 1, Work.READY), Arrived(shard, move)):
            slave.send(slave.session.send(encode_envelope(Envelope(NOTICE, said))))
        orders: list[Message] = [
            Reshard(2 * int(before["shardCount"], 16)),
            RemoveSlave("slave-1"),
        ]
        for number, order in enumerate(orders):
            envelope = Envelope(2 * number + 1, order)
            slave.send(slave.session.send(encode_envelope(envelope)))
        # or it would be disconnected for its silence
        beat = encode_envelope(Envelope(NOTICE, Beat()))
        assert not slave.is_closed_at_once(lambda: slave.send(slave.session.send(beat)))
        target.transfer()
    after = target.request("qp_getCluster")["result"]
    assert [after[name] for name in ("shardCount", "slaves")] == [
        before[name] for name in ("shardCount", "slaves")
    ]


def test_slaves_disconnect_a_slave_that_was_not_added(target: Target) -> None:
    for process in ("slave-0", "slave-1"):
        with new_slave_at(target, process) as slave:
            slave.prove()
            assert slave.is_closed_at_once()


def test_the_number_of_slaves_that_wait_to_be_added_is_limited(
    target: Target,
) -> None:
    with ExitStack() as stack:
        for number in range(UNKNOWN_SLAVES_MAX + 1):
            slave = new_slave_at(target, "master-0", f"new-{number}")
            stack.enter_context(slave).prove()
        assert slave.is_closed_at_once()


def test_silent_peers_are_disconnected_at_the_handshakes_deadline(target: Target) -> None:
    started = time.monotonic()
    silent = [Intruder(target.identity, port) for port in target.bus_ports.values()]
    half = [Intruder(target.identity, port) for port in target.bus_ports.values()]
    for one in half:
        one.say_hello()
    with target.watch.waiting("a silent peer", blocked_s_max=HANDSHAKE_TIMEOUT_MS / 1000 + 3):
        for one in (*silent, *half):
            assert one.is_closed_within(PATIENCE_S)
            one.__exit__(None, None, None)
    assert time.monotonic() - started > HANDSHAKE_TIMEOUT_MS / 1000 - 1


def test_silent_peers_give_way_to_new_ones(target: Target) -> None:
    port = target.bus_ports["slave-0"]
    silent = [Intruder(target.identity, port) for _ in range(HANDSHAKES_MAX)]
    with Intruder(target.identity, port) as newcomer:
        assert silent[0].is_closed_at_once()
        newcomer.prove()
    for one in silent:
        one.__exit__(None, None, None)


def test_a_slave_can_reconnect_while_attackers_hold_every_port(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data") as cluster, ExitStack() as siege:
        target = Target(cluster)
        for port in target.bus_ports.values():
            siege.enter_context(holding(port, 200))
        time.sleep(0.5)
        with (
            target.watch,
            target.watch.waiting("the slave", 3 * COMPUTING_S_MAX),
        ):
            # it has to start
            cluster.kill("slave-0")
            wait_for(
                lambda: all(
                    shard["available"] for shard in cluster.rpc("qp_getCluster")["shards"]
                ),
                "the slave doesn't come back",
            )
            target.transfer()
        assert target.watch.freezes == []
