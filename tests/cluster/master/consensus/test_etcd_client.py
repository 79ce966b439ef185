"""The client of etcd finds a member that works, and says clearly when there is none."""

import json
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest

from cluster.configuration.cluster_file import Endpoint, EtcdConfig
from cluster.local.directory.ports import PortReservations
from cluster.master.consensus.etcd_client import (
    Access,
    Etcd,
    LeaseEnded,
    check_release,
    delete,
    get,
    get_range,
    has_value,
    load_access,
    put,
    was_created,
)
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from tests.cluster.free_port import free_cluster_port, free_port
from tests.cluster.running_etcd import ANSWER_MS, RunningEtcd
from tests.patience import PATIENCE_S, wait_for

pytestmark = pytest.mark.slow


@pytest.fixture
def sent_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """A request to a slow member isn't repeated at the next one, where it would meet its own effect."""
    monkeypatch.setattr("cluster.master.consensus.etcd_client.ETCD_ATTEMPT_MS", ANSWER_MS)


@pytest.fixture
def client(etcd: RunningEtcd, sent_once: None) -> Iterator[Etcd]:
    client = Etcd(etcd.access)
    client.commit([], [delete("a", "z")], [], ANSWER_MS)
    yield client
    client.close()


def test_changes_are_made_together_or_not_at_all(client: Etcd) -> None:
    changes = [put("one", b"1"), put("two", b"\xff")]
    assert client.commit([was_created("one", 0)], changes, [], ANSWER_MS)[0]
    is_done, read = client.commit(
        [was_created("one", 0)], [put("one", b"3")], [get("one"), get("none")], ANSWER_MS
    )
    assert not is_done
    assert [[found.value for found in some] for some in read] == [[b"1"], []]
    is_done, _ = client.commit([has_value("one", b"1")], [delete("one", "two")], [], ANSWER_MS)
    assert is_done
    (left,) = client.read([get_range("a", "z", 9)], ANSWER_MS)
    assert [(found.key, found.value) for found in left] == [("two", b"\xff")]


def test_a_change_ends_the_wait_for_it_even_if_it_came_first(
    client: Etcd, etcd: RunningEtcd
) -> None:
    client.read([get("k")], ANSWER_MS)
    assert not client.wait_for_change("k", "l", 100)
    with closing(Etcd(etcd.access)) as other:
        other.commit([], [put("k", b"v")], [], ANSWER_MS)
    assert client.wait_for_change("k", "l", 60_000)
    client.read([get("k")], ANSWER_MS)
    assert not client.wait_for_change("k", "l", 100)


def test_the_next_member_answers_for_one_that_is_down_or_hangs(etcd: RunningEtcd) -> None:
    nowhere = Endpoint("127.0.0.1", free_port())
    client = Etcd(Access((nowhere, *etcd.access.endpoints), None, None))
    client.commit([], [put("k", b"v")], [], ANSWER_MS)
    etcd.pause(0)
    try:
        for _ in range(3):
            (found,) = client.read([get("k")], ANSWER_MS)
            assert found[0].value == b"v"
    finally:
        etcd.resume(0)
        client.close()


def test_without_any_member_the_outcome_is_unknown_after_the_deadline() -> None:
    client = Etcd(Access((Endpoint("127.0.0.1", free_port()),), None, None))
    began_s = time.monotonic()
    with pytest.raises(Unavailable, match=r"etcd doesn't answer: .*refused"):
        client.read([get("k")], 200)
    assert time.monotonic() - began_s >= 0.2


def test_a_lease_that_has_ended_is_told_at_once(client: Etcd) -> None:
    with pytest.raises(LeaseEnded):
        client.commit([], [put("k", b"v", lease="12345")], [], 60_000)


def test_a_refused_request_is_not_repeated(client: Etcd) -> None:
    with pytest.raises(Rejected, match="etcd refuses a request"):
        client.request("kv/put", {"key": ""}, 60_000)


@pytest.mark.parametrize("version", ["3.5.0", "3.5.1", "3.5.2"])
def test_releases_that_lose_data_are_refused(version: str) -> None:
    with pytest.raises(Rejected, match=f"etcd {version} can lose data"):
        check_release(version)
    for other in ("3.4.23", "3.5.3", "3.5.20", "3.6.0"):
        check_release(other)


class _Damaging(BaseHTTPRequestHandler):
    """A member of a damaging release."""

    version = "3.5.1"

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"etcdserver": self.version}).encode())

    def log_message(self, format: str, *args: object) -> None:  # noqa: A002 - the base class names it so
        """Say nothing."""


def test_nothing_is_written_to_a_damaging_release() -> None:
    with HTTPServer(("127.0.0.1", 0), _Damaging) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        client = Etcd(Access((Endpoint("127.0.0.1", server.server_port),), None, None))
        for _ in range(2):
            with pytest.raises(Rejected, match=r"etcd 3\.5\.1 can lose data"):
                client.commit([], [put("k", b"v")], [], ANSWER_MS)
        server.shutdown()


class _NotSetUp(_Damaging):
    """A member that doesn't let masters use its API."""

    version = "3.4.23"
    refusal: tuple[int, str]

    def do_POST(self) -> None:
        status, words = self.refusal
        self.send_response(status)
        self.end_headers()
        self.wfile.write(words.encode())


@pytest.mark.parametrize(
    ("refusal", "advice"),
    [
        ((404, "404 page not found"), "start its members with enable-grpc-gateway"),
        ((400, "CommonName of client sending a request will be ignored"), "make one without"),
    ],
)
def test_the_error_says_how_to_set_up_etcd_for_masters(
    monkeypatch: pytest.MonkeyPatch, refusal: tuple[int, str], advice: str
) -> None:
    monkeypatch.setattr(_NotSetUp, "refusal", refusal, raising=False)
    with HTTPServer(("127.0.0.1", 0), _NotSetUp) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        client = Etcd(Access((Endpoint("127.0.0.1", server.server_port),), None, None))
        with closing(client), pytest.raises(Rejected, match=advice):
            client.read([get("k")], ANSWER_MS)
        server.shutdown()


@pytest.mark.parametrize(
    ("status", "fault"),
    [
        (408, {"code": 1, "message": "grpc: the client connection is closing"}),
        (500, {"code": 2, "message": "raft proposal dropped"}),
        (504, {"code": 4, "message": "context deadline exceeded"}),
        (400, {"code": 3, "message": "unexpected EOF"}),
        (400, {"code": 3, "message": "etcdserver: revision of auth store is old"}),
        (412, {"code": 9, "message": "etcdserver: not leader"}),
        (503, {"error": {"code": 14, "message": "etcdserver: no leader"}}),
        (200, {"error": {"grpc_code": 14, "message": "transport is closing"}}),
    ],
)
def test_the_next_member_is_asked_unless_a_refusal_is_final(
    etcd: RunningEtcd, status: int, fault: object
) -> None:
    class Failing(_NotSetUp):
        refusal = status, json.dumps(fault)

        def end_headers(self) -> None:
            self.send_header("Content-Type", "application/json")
            super().end_headers()

        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            super().do_POST()

    with HTTPServer(("127.0.0.1", 0), Failing) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        endpoints = (Endpoint("127.0.0.1", server.server_port), *etcd.access.endpoints)
        with closing(Etcd(Access(endpoints, None, None))) as client:
            assert client.request("lease/keepalive", {"ID": "7"}, 60_000)["ID"] == "7"
        server.shutdown()


def test_a_cancelled_watch_is_no_change(client: Etcd, etcd: RunningEtcd) -> None:
    with closing(Etcd(etcd.access)) as other:
        for value in (b"1", b"2", b"3"):
            header = other.request("kv/txn", {"success": [put("other", value)]}, ANSWER_MS)[
                "header"
            ]
        other.request("kv/compaction", {"revision": header["revision"], "physical": True}, 60_000)
        assert not client.wait_for_change("k", "l", 60_000)
        client.read([get("k")], ANSWER_MS)
        other.commit([], [put("k", b"v")], [], ANSWER_MS)
    assert client.wait_for_change("k", "l", 60_000)


def test_a_client_with_a_certificate_can_use_tls(tmp_path: Path, etcd: RunningEtcd) -> None:
    with PortReservations() as ports:
        port, peer_port = ports.next_row("127.0.0.1", free_cluster_port(), 2, ())
    files = f"-keyout {tmp_path}/key.pem -out {tmp_path}/cert.pem -days 2 -subj /CN=etcd"
    kind = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
    names = "-addext subjectAltName=IP:127.0.0.1"
    made = f"openssl req -x509 {kind} {files} {names}"
    subprocess.run(made.split(), check=True, capture_output=True)
    url, peer_url = f"https://127.0.0.1:{port}", f"http://127.0.0.1:{peer_port}"
    options = (
        f"--data-dir={tmp_path}/data --listen-client-urls={url} --advertise-client-urls={url}"
    )
    options += f" --listen-peer-urls={peer_url} --initial-advertise-peer-urls={peer_url}"
    options += f" --initial-cluster=default={peer_url} --client-cert-auth"
    options += f" --cert-file={tmp_path}/cert.pem --key-file={tmp_path}/key.pem"
    options += f" --trusted-ca-file={tmp_path}/cert.pem"
    endpoints = (Endpoint("127.0.0.1", port),)
    config = EtcdConfig(endpoints, ca="cert.pem", cert="cert.pem", key="key.pem")
    with (tmp_path / "log").open("wb") as log:
        member = subprocess.Popen(["etcd", *options.split()], stdout=log, stderr=log)
    try:
        with closing(Etcd(load_access(tmp_path, config))) as client:
            client.commit([], [put("k", b"v")], [], ANSWER_MS)
        without = EtcdConfig(endpoints, ca="cert.pem")
        with closing(Etcd(load_access(tmp_path, without))) as client, pytest.raises(Unavailable):
            client.read([get("k")], 500)
    finally:
        member.kill()
        member.wait(PATIENCE_S)


def test_the_configuration_names_files_for_tls_and_the_password(tmp_path: Path) -> None:
    (tmp_path / "password").write_text("hush\n")
    config = EtcdConfig((Endpoint("etcd", 2379),), user="quark", password="password")
    access = load_access(tmp_path, config)
    assert access == Access(config.endpoints, None, {"name": "quark", "password": "hush"})
    with pytest.raises(InvalidInput, match="can't be read"):
        load_access(tmp_path, EtcdConfig(config.endpoints, ca="missing.pem"))


@pytest.mark.usefixtures("sent_once")
def test_a_user_logs_in_with_a_password(etcd: RunningEtcd) -> None:
    member = etcd.access.endpoints
    admin, root = Etcd(etcd.access), {"name": "root", "password": "hush"}
    user, stranger = (
        Etcd(Access(member, None, root | {"password": word})) for word in ("hush", "wrong")
    )
    try:
        admin.request("auth/user/add", root, ANSWER_MS)
        admin.request("auth/role/add", {"name": "root"}, ANSWER_MS)
        admin.request("auth/user/grant", {"user": "root", "role": "root"}, ANSWER_MS)
        admin.request("auth/enable", {}, ANSWER_MS)
        user.commit([], [put("k", b"v")], [], ANSWER_MS)
        with pytest.raises(Rejected, match="authentication failed"):
            stranger.read([get("k")], ANSWER_MS)
        with pytest.raises(Rejected, match="user name is empty"):
            admin.read([get("k")], ANSWER_MS)
        user.request("auth/disable", {}, ANSWER_MS)  # which makes all tokens invalid
        admin.request("auth/enable", {}, ANSWER_MS)
        assert user.read([get("k")], ANSWER_MS)[0][0].value == b"v"
    finally:
        user.request("auth/disable", {}, ANSWER_MS)
        for client in (admin, user, stranger):
            client.close()


def test_the_member_that_leads_lets_another_one_lead(etcd: RunningEtcd) -> None:
    with ExitStack() as stack:
        accesses = (etcd.access._replace(endpoints=(each,)) for each in etcd.access.endpoints)
        members = [stack.enter_context(closing(Etcd(each))) for each in accesses]
        heir = next(each for each in members if not each.identify()[1])
        others = sorted(each.identify()[0] for each in members if each is not heir)
        assert heir.other_members() == others

        def has_moved() -> bool:
            with suppress(Rejected, Unavailable):  # a busy machine may cause an election meanwhile
                for leader in (each for each in members if each.identify()[1]):
                    leader.move_leader(heir.identify()[0])
                return heir.identify()[1]
            return False

        wait_for(has_moved, "the other member doesn't lead")


def test_a_client_asks_its_own_host_first_and_passes_on_who_has_failed() -> None:
    far, near = Endpoint("127.0.0.2", 1), Endpoint("127.0.0.1", free_port())
    client = Etcd(Access((far, near), None, None).beginning_with(near.host))
    assert client.access.endpoints == (near, far)
    client._switch_endpoint(TimeoutError())
    assert client.access.endpoints == (far, near)


class _Slow(_Damaging):
    """A member that answers after ten times the first attempt's time."""

    version = "3.4.23"

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        time.sleep(0.2)
        with suppress(OSError):
            self.do_GET()


def test_attempts_get_longer_until_slow_members_can_answer(monkeypatch):
    monkeypatch.setattr("cluster.master.consensus.etcd_client.ETCD_ATTEMPT_MS", 20)
    with ThreadingHTTPServer(("127.0.0.1", 0), _Slow) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        with closing(
            Etcd(Access((Endpoint("127.0.0.1", server.server_port),), None, None))
        ) as client:
            assert client.request("kv/txn", {}, ANSWER_MS) == {"etcdserver": "3.4.23"}
            assert client.access.answer_s >= 0.2
        server.shutdown()
