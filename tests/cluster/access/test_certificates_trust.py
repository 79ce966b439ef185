"""All TLS clients trust the same certificates, whatever Python's defaults are."""

from datetime import UTC, datetime, timedelta
from functools import partial

import aiohttp
import pytest
from aiohttp import web
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256

from cluster.access import certificates
from cluster.access.certificates import server_context
from cluster.access.rpc_client import PINNED, RpcClient
from cluster.configuration.cluster_file import EtcdConfig
from cluster.etcd.certificates import certified_name
from cluster.master.consensus.etcd_client import load_access
from cluster.network.remote_signer import RemoteKey, SignerSettings
from cluster.network.source_client import SourceClient
from quarkparsec.errors import QuarkparsecError
from tests.cluster.access.keys import PEM, private_pem
from tests.cluster.steady_loop import run_steadily
from tests.system.followers.sources import serving

pytestmark = pytest.mark.slow

HOST = "127.0.0.1"


@pytest.fixture(autouse=True)
def new_system_context():
    certificates._system_context.cache_clear()
    yield
    certificates._system_context.cache_clear()


def issue(path, issuer=None, host=None, days=1):
    """Write a certificate without key usage: an authority's, unless it has a host. Returns its name and key."""
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    name = x509.Name.from_rfc4514_string(f"CN={path.name}")
    issuer_name, signer = issuer or (name, key)
    times = now - timedelta(2), now + timedelta(days)
    draft = x509.CertificateBuilder(
        issuer_name, name, key.public_key(), x509.random_serial_number(), *times
    )
    draft = draft.add_extension(x509.BasicConstraints(host is None, None), True)
    if host:
        draft = draft.add_extension(x509.SubjectAlternativeName([certified_name(host)]), False)
    path.write_bytes(draft.sign(signer, SHA256()).public_bytes(PEM))
    return name, key


async def ask_source(scheme, port, _):
    client = SourceClient(f"{scheme}://{HOST}:{port}")
    try:
        await client.poll(int, 0, "method")
    finally:
        await client.close()


async def ask_as_command(fragment, port, _):
    async with aiohttp.ClientSession() as session:
        await RpcClient(session, f"https://{HOST}:{port}{fragment}").call("method")


async def ask_signer(port, listed):
    settings = SignerSettings("0x" + "11" * 20, f"https://{HOST}:{port}", str(listed))
    await RemoteKey(settings).fetch("text")


async def ask_with_etcds_settings(port, listed):
    tls = load_access(listed.parent, EtcdConfig((), ca=listed.name)).tls
    async with aiohttp.ClientSession(raise_for_status=True) as session:
        await session.get(f"https://{HOST}:{port}", ssl=tls)


CLIENTS = [
    partial(ask_source, "https"),
    partial(ask_source, "wss"),
    partial(ask_as_command, ""),
    partial(ask_as_command, f"#{PINNED}{'0' * 64}"),
    ask_signer,
    ask_with_etcds_settings,
]


@pytest.mark.parametrize(
    ("listed", "of_server", "is_trusted"),
    [
        ("root", {}, True),
        ("intermediate", {}, True),
        ("server", {}, True),
        ("stranger", {}, False),
        ("server", {"host": "127.0.0.2"}, False),
        ("server", {"days": -1}, False),
    ],
)
def test_a_valid_chain_must_lead_to_any_listed_certificate(
    tmp_path, monkeypatch, listed, of_server, is_trusted
):
    async def refuse(request):
        reached.append(await request.read())
        return web.Response(status=403)

    issue(tmp_path / "stranger")
    issuer = issue(tmp_path / "intermediate", issue(tmp_path / "root"))
    _, key = issue(tmp_path / "server", issuer, **{"host": HOST} | of_server)
    chain = b"".join((tmp_path / each).read_bytes() for each in ("server", "intermediate"))
    (both := tmp_path / "both").write_bytes(chain + private_pem(key))
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / listed))
    with serving(refuse, server_context(both, both)) as port:
        for ask in CLIENTS:
            reached = []
            with pytest.raises((QuarkparsecError, aiohttp.ClientError)) as refusal:
                run_steadily(ask(port, tmp_path / listed))
            assert bool(reached) == is_trusted, (ask, refusal.value)
            assert is_trusted or "CERTIFICATE_VERIFY_FAILED" in str(refusal.value)
