"""Between hosts, nobody can read along, join in, or talk a process out of TLS."""

import asyncio
import contextlib
import hashlib
import logging
import ssl
import subprocess
import sys
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from typing import Any

import pytest

from cluster.bus import certificate
from cluster.bus import connection as bus
from cluster.bus.connection import WarningThrottle, connect, listen
from cluster.bus.tls import Tunnel, tls_context
from quarkparsec.errors import QuarkparsecError
from quarkparsec.wire.queries import Encoded, Nothing
from quarkparsec.wire.session import MAGIC, HandshakeRefused
from tests.cluster.bus.peers import (
    ELSEWHERE,
    GENESIS,
    LOOPBACK,
    MASTER,
    SECRET,
    SLAVE,
    Recorder,
    credentials,
    read_until_cut,
)
from tests.cluster.steady_loop import run_steadily

OTHER_SECRET = b"x" * 32
PAYMENT = b"Alice pays Bob"


@pytest.fixture(autouse=True)
def _first_complaint_is_logged(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bus, "throttled_log", WarningThrottle(logging.getLogger("bus")))


@contextlib.asynccontextmanager
async def master(service: Recorder, host: str = ELSEWHERE) -> AsyncIterator[int]:
    with contextlib.closing(await listen(host, 0, credentials(MASTER), service)) as server:
        yield server.port


@contextlib.asynccontextmanager
async def tapped(
    port: int, seen: bytearray, tls: ssl.SSLContext | None = None
) -> AsyncIterator[int]:
    """A port that leads to `port`, and notes all bytes. With `tls`, it poses as the server."""
    relays: list[Any] = []

    async def pass_on(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while data := await reader.read(2**16):
                seen.extend(data)
                writer.write(data)

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        relays.append(asyncio.current_task())
        there, back = await asyncio.open_connection(LOOPBACK, port)
        await asyncio.gather(pass_on(reader, back), pass_on(there, writer))

    async with await asyncio.start_server(relay, LOOPBACK, 0, ssl=tls) as server:
        yield server.sockets[0].getsockname()[1]
        await asyncio.gather(*relays)


def trusting(secret: bytes, *, initiator: bool) -> ssl.SSLContext:
    """The settings of somebody who accepts every peer."""
    context = tls_context.__wrapped__(secret, initiator=initiator)
    context.verify_mode = ssl.CERT_NONE
    return context


@pytest.mark.parametrize(("host", "is_readable"), [(ELSEWHERE, False), (LOOPBACK, True)])
def test_an_eavesdropper_reads_along_only_on_loopback(host: str, is_readable: bool) -> None:
    seen = bytearray()

    async def scene() -> None:
        async with master(Recorder(), host) as port, tapped(port, seen) as tap:
            connection = await connect(host, tap, credentials(SLAVE), Recorder())
            assert await connection.request(Encoded(PAYMENT)) == Encoded(PAYMENT)
            connection.close()

    run_steadily(scene())
    for words in (PAYMENT, MAGIC, GENESIS, b"slave-0", b"master"):
        assert (words in seen) == is_readable


def test_a_man_in_the_middle_is_refused_before_he_hears_anything() -> None:
    async def scene() -> None:
        service, seen = Recorder(), bytearray()
        his = trusting(OTHER_SECRET, initiator=False)
        async with master(service, LOOPBACK) as port, tapped(port, seen, his) as tap:
            with pytest.raises(
                HandshakeRefused, match=r"isn't this cluster's.*same `secret` file"
            ):
                await connect(ELSEWHERE, tap, credentials(SLAVE), Recorder())
        assert (bytes(seen), service.connections) == (b"", [])

    run_steadily(scene())


@pytest.mark.parametrize(("listens", "calls"), [(ELSEWHERE, LOOPBACK), (LOOPBACK, ELSEWHERE)])
def test_neither_end_does_without_tls_even_for_a_peer_with_the_secret(
    listens: str, calls: str
) -> None:
    async def scene() -> None:
        service = Recorder()
        async with master(service, listens) as port:
            with pytest.raises(QuarkparsecError):
                await connect(calls, port, credentials(SLAVE), Recorder())
        assert not service.connections

    run_steadily(scene())


@pytest.mark.parametrize(
    ("flaw", "words"),
    [
        ("no TLS", "doesn't speak TLS: "),
        ("TLS 1.2", "doesn't speak TLS 1.3"),
        ("no certificate", "has no TLS certificate"),
        ("another certificate", "certificate isn't this cluster's"),
        ("an expired certificate", "certificate isn't this cluster's"),
    ],
)
def test_a_stranger_hears_nothing_and_the_log_says_why(
    flaw: str, words: str, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        if flaw == "an expired certificate":
            patch.setattr(certificate, "VALID_UNTIL", datetime(2000, 1, 1, tzinfo=UTC))
        tls = trusting(OTHER_SECRET if flaw == "another certificate" else SECRET, initiator=True)
    if flaw == "no certificate":
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    if flaw == "TLS 1.2":
        tls.minimum_version = tls.maximum_version = ssl.TLSVersion.TLSv1_2

    async def scene() -> None:
        async with master(Recorder()) as port:
            with contextlib.suppress(OSError):
                used = None if flaw == "no TLS" else tls
                reader, writer = await asyncio.open_connection(LOOPBACK, port, ssl=used)
                with contextlib.closing(writer):
                    writer.write(credentials(SLAVE).session(initiator=True).bytes_to_send())
                    assert MAGIC not in await reader.read(1024)

    run_steadily(scene())
    assert "a peer at 127.0.0.1" in caplog.text
    assert words in caplog.text


def test_a_changed_byte_is_noticed() -> None:
    left, right = Tunnel(SECRET, initiator=True), Tunnel(SECRET, initiator=False)
    for _ in range(2):
        right.decrypt(left.encrypt(b""))
        left.decrypt(right.encrypt(b""))
    assert b"".join(right.decrypt(bytes([byte])) for byte in left.encrypt(PAYMENT)) == PAYMENT
    sent = bytearray(left.encrypt(PAYMENT))
    sent[10] ^= 1
    with pytest.raises(HandshakeRefused, match="changed on their way"):
        right.decrypt(bytes(sent))


def test_unfinished_handshakes_make_room_for_a_real_peer(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bus, "HANDSHAKES_MAX", 4)
    monkeypatch.setattr(bus, "HANDSHAKE_TIMEOUT_MS", 10**9)

    async def scene() -> None:
        async with master(Recorder()) as port:
            stalled = []
            for _ in range(4):
                reader, writer = await asyncio.open_connection(LOOPBACK, port)
                writer.write(Tunnel(OTHER_SECRET, initiator=True).encrypt(b""))
                await reader.readexactly(1)
                stalled.append((reader, writer))
            real = await connect(ELSEWHERE, port, credentials(SLAVE), Recorder())
            assert await real.request(Nothing()) == Nothing()
            await read_until_cut(stalled[0][0])
            real.close()
            for _, writer in stalled:
                writer.close()

    run_steadily(scene())


def test_the_certificate_is_the_one_that_earlier_releases_trust() -> None:
    digest = hashlib.sha256(certificate.certificate_with_key(SECRET)).hexdigest()
    assert digest[:16] == "8f0fc98cefeaa972"


def test_the_bus_starts_without_the_library_for_certificates() -> None:
    code = "import sys, cluster.bus.identity; sys.exit('cryptography.x509' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True)
