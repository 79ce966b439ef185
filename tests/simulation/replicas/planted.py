"""Planted bugs of masters, leaders and backup replicas. The simulator must find each of them."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any, Final, NamedTuple

from cluster.master import etcd_log
from cluster.master.etcd import was_created
from cluster.master.etcd_log import Claim, EtcdLog
from quarkparsec.chain.genesis import Genesis
from quarkparsec.replication import backup_replica
from quarkparsec.replication.leader import Leader
from quarkparsec.root import machine as root_machine
from quarkparsec.root.log_replayer import LogReplayer, RootLog
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.root_log import FIRST, LAST, LEADER, Position
from quarkparsec.root.topology import ShardGroup, Topology
from quarkparsec.shard import shard_chain
from quarkparsec.shard.blocks.pruning import collect
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.store import Reader, Store, WriteBatch
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.replication import Reached
from tests.simulation.faults import Faults
from tests.simulation.replicas import master
from tests.simulation.sabotage_lanes import Patch
from tests.simulation.traffic import Splits

_follow_log: Final = LogReplayer.__init__
_read_head: Final = RootMachine.__init__
_commit_batch: Final = shard_chain.commit_batch
_open_machine: Final = ShardMachine.__init__


LATE: Final = Faults(late=0.9)
"""For bugs that need an old transaction of the log."""


REMOTE: Final = Faults(loss=0.2, delay_ms_max=20, crash=0.01, power_cut=1.0, disk_ms_max=100)
"""For bugs that need a replica that lags behind."""


class Planted(NamedTuple):
    """A bug, and the first seed to try."""

    seed: int
    patches: tuple[Patch, ...]
    faults: Faults | None = None
    """Without them, the seed draws its own."""
    splits: Splits | None = None


_seen: Final[dict[int, Reader]] = {}
"""What a master's database had when it began to follow the log, by the database's id."""


def _follows_and_remembers(
    self: LogReplayer, genesis: Genesis, name: str, database: Store, log: RootLog, **rest: Any
) -> None:
    _seen[id(database)] = database.snapshot()
    _follow_log(self, genesis, name, database, log, **rest)


def _reads_what_it_remembers(self: RootMachine, genesis: Genesis, store: Any) -> None:
    _read_head(self, genesis, _seen[id(store._database)])  # type: ignore[arg-type]


def _is_never_fenced(key: str, revision: int) -> dict[str, Any]:
    return was_created(key + "?", 0) if key.endswith(LEADER) else was_created(key, revision)


def _begins_whatever_there_is(
    self: EtcdLog, claim: Claim, _: Position | None, position: Position
) -> None:
    text = position.encode()
    changes = [self._delete_all("entries/"), self._put(FIRST, text), self._put(LAST, text)]
    self._commit(claim, [], changes)


def _anybody(group: ShardGroup, _: Hash32, replicas: Collection[str], **__: bool) -> str | None:
    return next((name for name in replicas if name != group.leader), None)


def _counts_from_one(
    self: ShardMachine, genesis: Genesis, shard_id: ShardId, store: Store, state: Any, _: int = 0
) -> None:
    _open_machine(self, genesis, shard_id, store, state)


def _deletes_more(reader: Reader, *arguments: Any) -> WriteBatch:
    return collect(reader) | _commit_batch(reader, *arguments)


_always: Final[Callable[..., bool]] = lambda *_: True  # noqa: E731

PLANTED: Final = {
    "a master reads the head before it owns the leader key": Planted(
        3,
        (
            Patch(LogReplayer, "__init__", _follows_and_remembers),
            Patch(RootMachine, "__init__", _reads_what_it_remembers),
        ),
    ),
    "a master writes without the fence": Planted(
        0, (Patch(etcd_log, "was_created", _is_never_fenced),), LATE
    ),
    "a master begins the log again": Planted(
        3, (Patch(EtcdLog, "begin", _begins_whatever_there_is),), LATE
    ),
    "a replica without the last block is appointed": Planted(
        28,
        (Patch(master, "next_leader", _anybody), Patch(root_machine, "has_block", _always)),
        REMOTE,
    ),
    "a leader counts itself only": Planted(2, (Patch(Leader, "_is_safe", _always),)),
    "a backup replica attaches to a leader of an older topology": Planted(
        3, (Patch(Topology, "is_older", lambda *_: False),), LATE
    ),
    "a backup replica forgets its place": Planted(
        0, (Patch(backup_replica, "read_reached", lambda _: Reached(None, 0)),)
    ),
    "a leader that has lost its disk begins its old stream again": Planted(
        10_550, (Patch(ShardMachine, "__init__", _counts_from_one),)
    ),
    "replicas delete different garbage": Planted(
        18, (Patch(shard_chain, "commit_batch", _deletes_more),), None, Splits(1, 1)
    ),
}
