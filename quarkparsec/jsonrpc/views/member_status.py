"""Member status in JSON: the part of the cluster's view that comes from the leading master."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.node import SlaveStatus
from quarkparsec.wire.member_status import ProcessView, ReplicaView, Starving


def processes_view(processes: Iterable[ProcessView]) -> list[dict[str, Any]]:
    """All processes that the leading master knows of, the members of etcd included."""
    return [
        {
            "kind": each.kind,
            "name": each.name,
            "leads": each.leads,
            "lag": quantity(each.lag),
            "awaySince": _moment(each.away_since_s),
            "release": each.release or None,
        }
        for each in processes
    ]


def replicas_view(
    replicas: Iterable[SlaveStatus], seen: Iterable[ReplicaView]
) -> list[dict[str, Any]]:
    """A shard's replicas, in the order of the topology. The leading master may not have `seen` all of them yet."""
    by_slave = {each.slave: each for each in seen}
    return [_replica_view(each, by_slave.get(each.name)) for each in replicas]


def starving_view(starving: Starving | None) -> dict[str, str] | None:
    """A transaction that could run, and how long it has waited."""
    if starving is None:
        return None
    return {
        "transactionHash": data(starving.transaction_hash),
        "seconds": quantity(starving.waited_s),
    }


def _replica_view(slave: SlaveStatus, seen: ReplicaView | None) -> dict[str, Any]:
    return {
        "name": slave.name,
        "connected": slave.is_connected,
        "state": None if seen is None else seen.stage.value,
        "lag": quantity(0 if seen is None else seen.lag),
        "since": None if seen is None else _moment(seen.since_s),
        "reason": (seen and seen.words) or None,
    }


def _moment(seconds: int | None) -> str | None:
    """Seconds since 1970, as in the timestamp of a block."""
    return None if seconds is None else quantity(seconds)
