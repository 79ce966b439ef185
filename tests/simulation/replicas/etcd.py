"""etcd in a simulated cluster: what its members agree on, and the links on which masters ask them.

The masters use the real client, so it gets requests as etcd's JSON gateway does. A transaction may arrive seconds
late, or twice, and its answer may be lost. Then the client gives up, and nobody knows what becomes of it.
"""

from base64 import b64decode
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from cluster.master.consensus.etcd_client import Access, Etcd, encode
from quarkparsec.errors import Unavailable
from quarkparsec.root.root_log import FIRST, LAST, LEADER
from tests.serializability.violation import require

if TYPE_CHECKING:
    from tests.simulation.replicas.world import ReplicatedWorld

LATE_MS_MAX: Final = 6_000
"""Three leases: the next master may have been leading for long."""

NOBODY: Final = ""
"""Whoever only reads."""


class _Value(NamedTuple):
    value: str
    created: int
    lease: str


class EtcdWrite(NamedTuple):
    """A master's request to change the root log."""

    begins_log: bool


class EtcdMembers:
    """What the etcd members agree on. Keys and values stay in base64, which is how they are sent."""

    def __init__(self, now_ms: Callable[[], int], written: Callable[[], None]) -> None:
        """`written` is called after each change of the root log."""
        self._now_ms: Final = now_ms
        self._written: Final = written
        self._values: Final[dict[str, _Value]] = {}
        self._leases: Final[dict[str, int]] = {}
        """When each lease ends."""
        self._lease_ms: Final[dict[str, int]] = {}
        self._revision = 1
        self._leases_granted = 0

    def handle(self, sender: str, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
        """Carry out a request."""
        self._end_leases()
        match path:
            case "lease/grant":
                self._leases_granted += 1
                lease = str(self._leases_granted)
                self._lease_ms[lease] = 1000 * body["TTL"]
                self._leases[lease] = self._now_ms() + self._lease_ms[lease]
                return {"ID": lease}
            case "lease/keepalive" if body["ID"] in self._leases:
                self._leases[body["ID"]] = self._now_ms() + self._lease_ms[body["ID"]]
                return {"TTL": str(self._lease_ms[body["ID"]] // 1000)}
            case "lease/keepalive":
                return {}
            case "lease/revoke":
                self._leases.pop(body["ID"], None)
                self._end_leases()
            case "kv/range":
                return {"header": {"revision": self._revision}}
            case "kv/txn":
                return self._transact(sender, body)
        return {}

    def prolong_leases(self, election_ms: int) -> None:
        """A new leader of etcd gives every lease its whole time again, and that of an election."""
        for lease in self._leases:
            self._leases[lease] = self._now_ms() + self._lease_ms[lease] + election_ms

    def _end_leases(self) -> None:
        for lease in [lease for lease, end in self._leases.items() if end <= self._now_ms()]:
            del self._leases[lease]
        for key, value in list(self._values.items()):
            if value.lease and value.lease not in self._leases:
                del self._values[key]

    def _transact(self, sender: str, body: Mapping[str, Any]) -> dict[str, Any]:
        succeeds = all(map(self._holds, body["compare"]))
        self._revision += 1
        operations = body["success"] if succeeds else body["failure"]
        responses = [self._operate(operation) for operation in operations]
        if any(_is_put(operation, LAST) for operation in operations):
            leaders = [v.value for k, v in self._values.items() if _ends_with(k, LEADER)]
            require(leaders == [encode(sender)], "a master that doesn't lead writes to the log")
            self._written()
        return {"succeeded": succeeds, "responses": responses}

    def _holds(self, condition: Mapping[str, Any]) -> bool:
        found = self._values.get(condition["key"])
        if condition["target"] == "CREATE":
            return bool((found.created if found else 0) == condition["create_revision"])
        return found is not None and bool(found.value == condition["value"])

    def _operate(self, operation: Mapping[str, Any]) -> dict[str, Any]:
        ((kind, body),) = operation.items()
        if kind == "request_put":
            before = self._values.get(body["key"])
            created = before.created if before else self._revision
            self._values[body["key"]] = _Value(body["value"], created, body.get("lease", ""))
            return {}
        found = self._range(body)
        if kind == "request_delete_range":
            for key in found:
                del self._values[key]
            return {}
        pairs = [
            {"key": key, "value": v.value, "create_revision": str(v.created), "lease": v.lease}
            for key, v in ((key, self._values[key]) for key in found)
        ]
        return {"response_range": {"kvs": pairs[: body.get("limit")]}}

    def _range(self, wanted: Mapping[str, Any]) -> list[str]:
        if "range_end" not in wanted:
            return [wanted["key"]] if wanted["key"] in self._values else []
        first, stop = b64decode(wanted["key"]), b64decode(wanted["range_end"])
        return sorted((k for k in self._values if first <= b64decode(k) < stop), key=b64decode)


class Link(Etcd):
    """One master's connection to etcd."""

    def __init__(self, world: ReplicatedWorld, members: EtcdMembers, name: str) -> None:
        super().__init__(Access((), None, None))
        self._world: Final = world
        self._members: Final = members
        self._name: Final = name

    def request(self, path: str, body: Mapping[str, Any], timeout_ms: float) -> dict[str, Any]:
        """As in the real client: after Unavailable, the request may still be carried out."""
        carry_out = partial(self._members.handle, self._name, path, body)
        if self._name == NOBODY:
            return carry_out()
        random, faults = self._world.random, self._world.faults
        if timeout_ms <= 0 or not self._world.has_etcd(self._name):
            raise Unavailable("etcd doesn't answer")
        if path != "kv/txn" or not body["compare"]:
            return carry_out()
        puts = [name for name in (FIRST, LAST) if any(_is_put(it, name) for it in body["success"])]
        if puts and not self._world.reaches_etcd(EtcdWrite(FIRST in puts), carry_out):
            raise Unavailable("etcd doesn't answer")
        if random.random() < faults.repetition:
            carry_out()  # the first answer was lost, so the client asks again
        if random.random() < faults.late / 2:
            later_ms = self._world.now_ms + random.randint(1, LATE_MS_MAX)
            self._world.at(later_ms, lambda: self._arrive_late(carry_out))
            if random.random() < 0.5:  # otherwise it was the first of two attempts
                raise Unavailable("etcd doesn't answer")
        answer = carry_out()
        if random.random() < faults.loss / 4:
            raise Unavailable("etcd's answer is lost")
        return answer

    def _arrive_late(self, carry_out: Callable[[], object]) -> None:
        """Nobody waits for the answer."""
        carry_out()


def _is_put(operation: Mapping[str, Any], name: str) -> bool:
    put = operation.get("request_put")
    return put is not None and _ends_with(put["key"], name)


def _ends_with(key: str, name: str) -> bool:
    return b64decode(key).endswith(b"/" + name.encode())
