"""A client of etcd for one thread, over etcd's JSON gateway.

It knows every member, and asks the next one unless the last has answered, or refused as every member would. Then
nobody knows whether the last request was carried out. So each request may arrive more than once, and callers send
only those for which that does no harm: they read, or name in a condition what must not have changed.

On slow disks, every member is late, and asking the next one only adds work. So an attempt gets more time after
all members have timed out, and after slow answers.
"""

import http.client
import json
import re
import ssl
import time
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple, NoReturn

from cluster.access.certificates import client_context, load_client_certificate
from cluster.bus.address_book import Place
from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import Endpoint, EtcdConfig
from cluster.configuration.hosts_etcd import is_of_new_cluster
from cluster.disk import bounded
from cluster.limits import ETCD_ATTEMPT_MS, ETCD_TIMEOUT_MS
from quarkparsec.codec.json_text import read_json
from quarkparsec.errors import InvalidInput, Rejected, Unavailable

SLOWEST_ANSWER_S: Final = 3.0
"""The slowest answer to expect. An attempt gets twice as long, and by then etcd times the request out itself."""

_HEADERS: Final = {"Content-Type": "application/json"}
_DAMAGING: Final = ("3.5.0", "3.5.1", "3.5.2")
"""The releases of etcd that can lose or change data after a crash (etcd-io/etcd#13766)."""

_RETRY_PAUSE_S: Final = 0.05
"""The pause before the next attempt. Without a leader, members refuse requests at once."""

_OK: Final = 200
_NO_SUCH_PAGE: Final = 404
_SERVER_ERROR: Final = 500
_UNAUTHENTICATED: Final = 16
_REFUSALS: Final = (3, 7, 9, 11)
"""Codes of gRPC: InvalidArgument, PermissionDenied, FailedPrecondition and OutOfRange."""
_OF_ONE_MEMBER: Final = ("not leader", "not capable", "not supported for learner")
"""Messages that come with a code of refusal, although another member may accept the request."""
_EXPIRED_LOGIN: Final = ("auth token", "revision of auth store is old")
_NO_LEASE: Final = "requested lease not found"
_NO_SPACE: Final = "database space exceeded"
_PEER: Final = re.compile(rb'\netcd_network_active_peers\{.*Remote="([0-9a-f]+)"\} (\d+)')


class LeaseEnded(Unavailable):
    """etcd doesn't know a lease any more."""


class TimedOut(Unavailable):
    """Members have taken a request, and haven't answered in time."""


class LoggedOut(Unavailable):
    """The authentication token has expired."""


class Access(NamedTuple):
    """How to reach etcd, with everything that the configuration names."""

    endpoints: tuple[Place, ...]
    tls: ssl.SSLContext | None
    login: dict[str, str] | None
    answer_s: float = 0.0
    """The latency that an earlier client has measured."""
    further: Callable[[], Sequence[Place]] = tuple
    """Returns other addresses that members may have moved to. They are tried after all `endpoints` have failed."""
    waits_for_restart: bool = True
    """Whether a request is tried again after a refused connection."""

    def only(self, endpoints: Sequence[Place]) -> Access:
        """Return a copy that uses only `endpoints`."""
        return self._replace(endpoints=tuple(endpoints), further=tuple)

    def beginning_with(self, host: str) -> Access:
        """Return a copy that tries the members on `host` first. A master there reaches them without the network."""
        return self._replace(
            endpoints=tuple(sorted(self.endpoints, key=lambda endpoint: endpoint.host != host))
        )


class Pair(NamedTuple):
    """A key with its value."""

    key: str
    value: bytes
    created: int
    """The revision of the transaction that created the key."""
    lease: str


def load_access(folder: Path, config: EtcdConfig) -> Access:
    """Read the files that the configuration names; their paths are relative to `folder`. Raises InvalidInput."""
    try:
        tls = _load_tls(folder, config)
        password = (
            bounded.read_file(folder / config.password, bounded.SECRET).decode().strip()
            if config.password
            else ""
        )
    except (OSError, ssl.SSLError) as error:
        raise InvalidInput(f"etcd's certificates or password can't be read: {error}") from error
    login = {"name": config.user, "password": password} if config.user else None
    return Access(config.endpoints, tls, login)


def etcd_access(identity: Identity, *, tries_all_hosts: bool = False) -> Access | None:
    """Return how to reach etcd, even after its members move; None if the cluster has no etcd. Raises InvalidInput.

    `tries_all_hosts` is for a host that may have been off for so long that it knows none of the present members.
    """
    if (etcd := identity.config.etcd) is None:
        return None

    def further() -> list[Place]:
        config = identity.present_config()
        present = config.etcd or etcd
        places = [*map(identity.place, present.names, present.endpoints, strict=False)]
        if tries_all_hosts and is_of_new_cluster(present):
            places += [Endpoint(gateway.host, places[0].port) for gateway in config.gateways]
        return places

    endpoints = tuple(map(identity.place, etcd.names, etcd.endpoints, strict=False))
    return load_access(identity.folder, etcd)._replace(endpoints=endpoints, further=further)


def _load_tls(folder: Path, config: EtcdConfig) -> ssl.SSLContext | None:
    if config.ca is None:
        return None
    context = client_context(folder / config.ca)
    if config.cert is not None:
        key = None if config.key is None else str(folder / config.key)
        load_client_certificate(context, str(folder / config.cert), key)
    return context


def check_release(version: str) -> None:
    """Raise Rejected for a release of etcd that can damage the log."""
    if version in _DAMAGING:
        raise Rejected(
            f"etcd {version} can lose data after a crash; use 3.4, or 3.5.3 or later (etcd-io/etcd#13766)"
        )


class Etcd:
    """Sends requests one at a time, over a connection that stays open."""

    def __init__(self, access: Access) -> None:
        self._access: Final = access
        self._endpoints: Final = list(access.endpoints)
        """The members' addresses. The first is the current endpoint, which moves to the end when it fails."""
        self._failures = 0
        """The attempts that have failed since the last answer."""
        self._connection: http.client.HTTPConnection | None = None
        self._token: str | None = None
        """The token from the last login. Every member knows it, and a login takes much longer than a request."""
        self._timeouts = 0
        """The attempts that have timed out since the last answer."""
        self._answer_s = access.answer_s
        """A decaying maximum of the latest latencies. An attempt's timeout is at least twice this."""
        self._last_revision = 0
        """etcd's revision in the last answer. A watch starts after it."""

    @property
    def access(self) -> Access:
        """The access for another client, with this one's order of endpoints and its measured latency."""
        return self._access._replace(endpoints=tuple(self._endpoints), answer_s=self._answer_s)

    @property
    def patience_ms(self) -> float:
        """A timeout for a request that no lease limits. It is longer while the members are slow."""
        return min(max(ETCD_TIMEOUT_MS, 3_000 * self._answer_s), 3 * ETCD_TIMEOUT_MS)

    def expect(self, answer_s: float) -> None:
        """Set the expected latency, from which the next attempts' timeouts follow."""
        self._answer_s = answer_s

    def close(self) -> None:
        """Close the connection."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def request(self, path: str, body: Mapping[str, Any], timeout_ms: float) -> dict[str, Any]:
        """Send a request, trying the members in turn, and return the first answer.

        Raises Unavailable after `timeout_ms`; the request may still be carried out. Raises Rejected if etcd refuses
        the request, and LeaseEnded if its lease is unknown.
        """
        deadline_s = time.monotonic() + timeout_ms / 1000
        reason = ""
        while (left_s := deadline_s - time.monotonic()) > 0:
            attempt_s = max(ETCD_ATTEMPT_MS / 1000, 2 * self._answer_s)
            try:
                return self._attempt(path, body, min(left_s, attempt_s))
            except (OSError, http.client.HTTPException, ValueError, Unavailable) as error:
                if isinstance(error, LeaseEnded):
                    raise
                # The last attempt has little time, and its timeout mustn't hide a member's error.
                if not (reason and isinstance(error, TimeoutError)):
                    reason = str(error) or type(error).__name__
                self._timeouts += isinstance(error, TimeoutError)
                if self._timeouts >= len(self._endpoints):
                    self._answer_s = min(attempt_s, SLOWEST_ANSWER_S)
                self._switch_endpoint(error)
                is_stopped = isinstance(error, ConnectionRefusedError)
                if is_stopped and not self._access.waits_for_restart:
                    break
            time.sleep(min(_RETRY_PAUSE_S, max(0.0, deadline_s - time.monotonic())))
        kind = TimedOut if self._timeouts else Unavailable
        raise kind(f"etcd doesn't answer: {reason or 'there was no time left'}")

    # --- keys

    def commit(
        self,
        conditions: Sequence[dict[str, Any]],
        changes: Sequence[dict[str, Any]],
        otherwise: Sequence[dict[str, Any]],
        timeout_ms: float,
    ) -> tuple[bool, list[list[Pair]]]:
        """Run a transaction: `changes` if all `conditions` hold, or else `otherwise`.

        Returns whether the conditions held, and the keys that each operation has read.
        """
        body = {"compare": conditions, "success": changes, "failure": otherwise}
        answer = self.request("kv/txn", body, timeout_ms)
        found = [
            [_parse_pair(pair) for pair in response.get("response_range", {}).get("kvs", [])]
            for response in answer.get("responses", [])
        ]
        return bool(answer.get("succeeded")), found

    def read(self, reads: Sequence[dict[str, Any]], timeout_ms: float) -> list[list[Pair]]:
        """Read several ranges in one linearizable transaction."""
        return self.commit((), reads, (), timeout_ms)[1]

    def identify(self) -> tuple[str, bool]:
        """Return the id of the member that answers, and whether it is etcd's leader. Raises Unavailable."""
        status = self.request("maintenance/status", {}, ETCD_TIMEOUT_MS)
        member = status["header"]["member_id"]
        return member, status.get("leader") == member

    def other_members(self) -> list[str]:
        """Return the ids of the voting members, except the one that answers. Raises Unavailable."""
        answer = self.request("cluster/member/list", {}, ETCD_TIMEOUT_MS)
        voters = {
            member["ID"] for member in answer.get("members", []) if not member.get("isLearner")
        }
        return sorted(voters - {answer["header"]["member_id"]})

    def active_peers(self) -> set[str] | None:
        """Return the ids of the members that the current endpoint is connected to; None if its metrics don't say."""
        try:
            connection = self._ready(ETCD_TIMEOUT_MS / 1000)
            connection.request("GET", "/metrics")
            peers = _PEER.findall(connection.getresponse().read())
        except OSError, http.client.HTTPException, ValueError:
            self.close()
            return None
        return {str(int(peer, 16)) for peer, count in peers if int(count)} if peers else None

    def move_leader(self, member: str) -> None:
        """Transfer etcd's leadership to `member`. The request must reach the leader. Raises Unavailable, Rejected."""
        self.request("maintenance/transfer-leadership", {"targetID": member}, ETCD_TIMEOUT_MS)

    def wait_for_change(self, first: str, stop: str, timeout_ms: int) -> bool:
        """Wait until a key from `first` on and below `stop` has changed since the last answer.

        Returns False if the time is over, if the connection broke, or if etcd cancelled the watch.
        """
        has_changed = False
        wanted = {
            "key": encode(first),
            "range_end": encode(stop),
            "start_revision": self._last_revision + 1,
        }
        try:
            connection = self._ready(timeout_ms / 1000)
            with self._post(connection, "watch", {"create_request": wanted}) as stream:
                confirmation = _result(stream.readline())
                if not confirmation.get("canceled"):
                    has_changed = bool(_result(stream.readline()).get("events"))
        except TimeoutError:
            pass  # nothing has changed
        except (OSError, http.client.HTTPException, ValueError, Unavailable, Rejected) as error:
            self._switch_endpoint(error)  # if a refusal is final, the next read reports it
        self.close()  # otherwise the stream would go on
        return has_changed

    # --- within

    def _switch_endpoint(self, error: Exception) -> None:
        """Switch to the next endpoint after `error`. Once all have failed, add those from `Access.further`."""
        if isinstance(error, LoggedOut):
            self._token = None
        self.close()
        self._endpoints.append(self._endpoints.pop(0))
        self._failures += 1
        if self._failures % len(self._endpoints) == 0:
            for place in self._access.further():
                if _place(place) not in map(_place, self._endpoints):
                    self._endpoints.insert(0, place)

    def _attempt(self, path: str, body: Mapping[str, Any], timeout_s: float) -> dict[str, Any]:
        """Send one request to the current endpoint. After any error but Rejected and LeaseEnded, its outcome is
        unknown.
        """
        connection, began_s = self._ready(timeout_s), time.monotonic()
        answer = self._send(connection, path, body)
        self._timeouts, self._answer_s = 0, max(time.monotonic() - began_s, 0.75 * self._answer_s)
        self._failures = 0
        self._last_revision = int(answer.get("header", {}).get("revision", self._last_revision))
        return answer

    def _ready(self, timeout_s: float) -> http.client.HTTPConnection:
        """Return the connection to the current endpoint, after connecting and authenticating if necessary."""
        connection = self._connection or self._connect(timeout_s)
        if connection.sock is not None:
            connection.sock.settimeout(timeout_s)
        if self._token is None and self._access.login is not None:
            self._token = self._send(connection, "auth/authenticate", self._access.login)["token"]
        return connection

    def _connect(self, timeout_s: float) -> http.client.HTTPConnection:
        """Connect to the current endpoint, and check its release."""
        (host, port), tls = _place(self._endpoints[0]), self._access.tls
        if tls is None:
            connection = http.client.HTTPConnection(host, port, timeout=timeout_s)
        else:
            connection = http.client.HTTPSConnection(host, port, timeout=timeout_s, context=tls)
        try:
            connection.request("GET", "/version")
            version = read_json(connection.getresponse().read()).get("etcdserver")
            if version is None:
                raise Unavailable("a member doesn't report its version")
            check_release(version)
            self._connection = connection
        finally:
            if self._connection is not connection:
                connection.close()
        return connection

    def _send(
        self, connection: http.client.HTTPConnection, path: str, body: Mapping[str, Any]
    ) -> dict[str, Any]:
        response = self._post(connection, path, body)
        text = response.read()
        if response.status != _OK and "json" not in response.headers.get("Content-Type", ""):
            _raise_setup_error(response.status, text.decode(errors="replace").strip())
        if response.status != _OK:
            _raise_api_error(read_json(text))
        return _result(text)

    def _post(
        self, connection: http.client.HTTPConnection, path: str, body: Mapping[str, Any]
    ) -> http.client.HTTPResponse:
        token = {} if self._token is None else {"Authorization": self._token}
        connection.request("POST", f"/v3/{path}", json.dumps(body), _HEADERS | token)
        return connection.getresponse()


def _place(endpoint: Place) -> tuple[str, int]:
    return endpoint.host, endpoint.port


def _raise_setup_error(status: int, message: str) -> NoReturn:
    """Raise the error in an answer that isn't from etcd's API. Usually its operator has to change something."""
    if status == _NO_SUCH_PAGE:
        message = "it doesn't take JSON; start its members with enable-grpc-gateway"
    elif "CommonName" in message:
        message = "with a password, it takes no certificate that has a common name (CN); make one without"
    elif status >= _SERVER_ERROR:
        raise Unavailable(message)
    raise Rejected(f"etcd refuses a request: {message}")


def _result(text: bytes) -> dict[str, Any]:
    """Parse an answer, or one line of a stream, and raise the error in it. A stream wraps each result in an
    object."""
    answer = read_json(text)
    if "error" in answer:
        _raise_api_error(answer)
    result: dict[str, Any] = answer.get("result", answer)
    return result


def _raise_api_error(answer: Mapping[str, Any]) -> NoReturn:
    """Raise the error in an answer: Rejected only if every member would give it, and otherwise Unavailable."""
    error = answer["error"] if isinstance(answer.get("error"), dict) else answer
    code = error.get("code", error.get("grpc_code"))
    message = str(error.get("message") or error.get("error"))
    if _NO_SPACE in message:
        raise Unavailable(
            "etcd has used up its quota; compact and defragment it, then run `etcdctl alarm disarm`"
        )
    if _NO_LEASE in message:
        raise LeaseEnded(message)
    if code == _UNAUTHENTICATED or any(text in message for text in _EXPIRED_LOGIN):
        raise LoggedOut(message)
    # The gateway uses the same codes for its own troubles, such as a request that was cut off.
    is_refusal = code in _REFUSALS and message.startswith("etcdserver: ")
    if is_refusal and not any(text in message for text in _OF_ONE_MEMBER):
        raise Rejected(f"etcd refuses a request: {message}")
    raise Unavailable(message)


def _parse_pair(pair: Mapping[str, str]) -> Pair:
    key, value = b64decode(pair["key"]), b64decode(pair.get("value", ""))
    return Pair(key.decode(), value, int(pair["create_revision"]), pair.get("lease", ""))


# --- operations of a transaction


def encode(content: str | bytes) -> str:
    """Return a key or a value in base64, as etcd's gateway expects it."""
    return b64encode(content.encode() if isinstance(content, str) else content).decode()


def get(key: str) -> dict[str, Any]:
    """Return the operation that reads `key`."""
    return {"request_range": {"key": encode(key)}}


def get_range(first: str, stop: str, count_max: int) -> dict[str, Any]:
    """Return the operation that reads up to `count_max` keys in the range [`first`, `stop`)."""
    wanted = {"key": encode(first), "range_end": encode(stop), "limit": count_max}
    return {"request_range": wanted}


def put(key: str, value: bytes, lease: str | None = None) -> dict[str, Any]:
    """Return the operation that writes `key`. With a `lease`, the key is deleted when the lease ends."""
    written = {"key": encode(key), "value": encode(value)}
    return {"request_put": written if lease is None else written | {"lease": lease}}


def delete(first: str, stop: str) -> dict[str, Any]:
    """Return the operation that deletes the keys in the range [`first`, `stop`)."""
    return {"request_delete_range": {"key": encode(first), "range_end": encode(stop)}}


def was_created(key: str, revision: int) -> dict[str, Any]:
    """Return the condition that `key` was created at `revision`. With 0, the condition is that it doesn't exist."""
    return {"key": encode(key), "target": "CREATE", "result": "EQUAL", "create_revision": revision}


def has_value(key: str, value: bytes) -> dict[str, Any]:
    """Return the condition that `key` has `value`."""
    return {"key": encode(key), "target": "VALUE", "result": "EQUAL", "value": encode(value)}
