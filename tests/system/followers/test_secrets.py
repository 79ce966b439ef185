"""No secret reaches a backup, a log, an error, a metric or another cluster.

Two clusters know each other only by URLs with marked secrets, through proxies whose certificates come from a private
authority. Everything that they write, say and send is searched for the mark and for their keys.
"""

import ssl
import subprocess
import zlib
from base64 import b64encode
from contextlib import ExitStack, contextmanager, suppress

import aiohttp
import pytest
import requests
from aiohttp import web

from cluster.commands.backups.backup import back_up
from cluster.network.keys import add_key
from quarkparsec.primitives.progress import untracked
from quarkparsec.root.signers.role import StoredRole
from tests.cluster.free_port import free_port
from tests.patience import PATIENCE_S, wait_for
from tests.releases.stored import files_of, rows_of
from tests.system.followers.clusters import (
    BOB,
    catch_up,
    cluster_in,
    devnet_with,
    log_of,
    network_of,
    pay_at,
    run_script,
    succeeds,
)
from tests.system.followers.sources import serving

pytestmark = pytest.mark.processes

MARK = "s3cr3tmark"
LOGIN, PLACE = f"{MARK}-user:{MARK}-password", f"/v3/{MARK}-path?key={MARK}-query"
BASIC = b64encode(LOGIN.encode()).decode()
KEY_FILES = ("secret", "jwt.hex", "producer.key")


def marked(scheme, port, place=PLACE):
    return f"{scheme}://{LOGIN}@127.0.0.1:{port}{place}"


def private_authority(folder):
    """The file of a new certificate authority, and the TLS of a server that it vouches for."""
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
    for options in (
        "-subj /CN=authority -keyout ca.key -out ca.pem -addext keyUsage=keyCertSign",
        "-subj /CN=source -keyout key.pem -out source.pem -CA ca.pem -CAkey ca.key "
        "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
    ):
        subprocess.run(f"{new} {options}".split(), cwd=folder, capture_output=True, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "source.pem", folder / "key.pem")
    return folder / "ca.pem", tls


@contextmanager
def proxy_of(cluster, tls, traffic):
    """The port of a proxy that notes what passes. It refuses other URLs with their text, as many servers do."""

    async def handle(request):
        login, body = request.headers.get("Authorization"), await request.read()
        if (login, request.path_qs) != (f"Basic {BASIC}", PLACE):
            return web.Response(status=404, text=f"no {request.path_qs} for {login}")
        with suppress(aiohttp.ClientError):
            async with (
                aiohttp.ClientSession(headers={"Content-Type": "application/json"}) as session,
                session.post(cluster.url, data=body) as response,
            ):
                answer = await response.read()
                traffic.extend((body, answer))
                return web.Response(body=answer)
        return web.Response(status=502)

    with serving(handle, tls) as port:
        yield port


def shown_by(cluster):
    pages = [
        requests.get(f"{cluster.url}/{page}", timeout=PATIENCE_S).text
        for page in ("", "health", "metrics")
    ]
    return f"{pages} {cluster.rpc('qp_getCluster')} {succeeds(cluster, 'status', '--json')}"


def errors_of_commands(wrong):
    """What commands say about a URL that refuses them, one where nobody listens, and a malformed one."""
    away, malformed = marked("http", free_port()), marked("http", "port")
    for command in (
        ("status", "--url", wrong),
        ("status", "--url", malformed),
        ("send", "--url", away, "--to", BOB, "--devnet-account", 0),
        ("verify", "--url", malformed, "--account", BOB),
    ):
        code, said = run_script(*command)
        assert (code, "Usage" in said) == (2, False), said
        yield said


def inflated(backup):
    packed = backup.read_bytes().split(b"\n", 2)[2][:-32]
    while packed:
        end = 4 + int.from_bytes(packed[:4], "big")
        yield zlib.decompress(packed[4:end]) if end > 4 else b""
        packed = packed[end:]


def keys_of(cluster):
    """Each key as it is in its file, and in the other usual forms."""
    for name in KEY_FILES:
        text = key = (cluster.data_dir / name).read_bytes()
        with suppress(ValueError):
            key = bytes.fromhex(text.decode().strip().removeprefix("0x"))
        yield from (key, key.hex().encode(), b64encode(key), repr(key)[2:-1].encode())


def test_no_secret_is_in_anything_that_is_written_shown_or_sent(tmp_path, monkeypatch):
    authority, tls = private_authority(tmp_path)
    signer, traffic, written = add_key(tmp_path / "chain.producer.key"), [], {}
    flags = *devnet_with(tmp_path, producer=f"0x{signer.hex()}"), "--log-level", "debug"
    first = cluster_in(tmp_path, "first", *flags)
    with ExitStack() as running:
        to_first = running.enter_context(proxy_of(first, tls, traffic))
        wrong = marked("https", to_first, f"/{MARK}-wrong")
        follow = "--follow", marked("https", to_first), "--follow", wrong
        second = cluster_in(
            tmp_path, "second", *flags, *follow, "--follow", marked("wss", to_first, "/")
        )
        to_second = running.enter_context(proxy_of(second, tls, traffic))

        code, said = run_script("verify", "--url", marked("https", to_first), "--account", BOB)
        assert (code, "certificate is refused" in said) == (2, True), said
        monkeypatch.setenv("SSL_CERT_FILE", str(authority))
        running.enter_context(first)
        running.enter_context(second)
        pay_at(second)
        catch_up(second, first)
        wait_for(lambda: "HTTP status 404 no /" in log_of(second), "the wrong URL isn't tried")
        wait_for(lambda: not network_of(second)["syncing"], "it isn't ready")
        said += shown_by(second) + " ".join(errors_of_commands(wrong))
        said += succeeds(first, "handover", marked("https", to_second))
        pay_at(first)
        said += shown_by(first) + succeeds(first, "backup", str(tmp_path / "running.qpbackup"))
    said += succeeds(second, "backup", str(tmp_path / "stopped.qpbackup"))

    written |= {"commands and pages": said.encode(), "traffic": b"".join(traffic)}
    for path, contents in files_of(tmp_path).items():
        is_backup = path.suffix == ".qpbackup"
        written[str(path)] = contents + b"".join(inflated(tmp_path / path) if is_backup else ())
    secrets = [MARK.encode(), BASIC.encode(), *keys_of(first), *keys_of(second)]
    holders = {name for name, text in written.items() if any(each in text for each in secrets)}
    # A master must remember the URLs: whom a handover has named, and whom it has followed.
    databases = {(tmp_path / name).parent for name in holders if "/data/master-0/" in name}
    assert {each.stat().st_mode & 0o077 for each in databases} == {0}
    holders = {name for name in holders if "/data/master-0/" not in name}
    private = {f"{name}/data/{file}" for name in ("first", "second") for file in KEY_FILES}
    assert holders == private | {"chain.producer.key", "second/data/cluster.json"}
    assert [name for name in holders if (tmp_path / name).stat().st_mode & 0o077] == []

    # Release 0.3.0 wrote the URL into its backups. The search finds it there, and they still restore.
    monkeypatch.setattr("cluster.commands.backups.backup.without_urls", lambda _, row: row)
    old, _ = back_up(first.data_dir, tmp_path / "old.qpbackup", 0, untracked)
    assert MARK.encode() in b"".join(inflated(old))
    restored = cluster_in(tmp_path, "restored")
    succeeds(restored, "restore", str(old), "--slaves", "1", "--rpc-port", str(restored.port))
    role = StoredRole.read(rows_of(restored.data_dir / "master-0"))
    assert (role.follows, role.sources) == (True, (marked("https", to_second),))
