"""Planted bugs of masters, leaders and secondaries. The simulator must find each of them."""

from collections.abc import Callable, Collection
from typing import Any, Final

from cluster.master.consensus import etcd_log
from cluster.master.consensus.etcd_client import was_created
from cluster.master.consensus.etcd_log import Claim, EtcdLog
from quarkparsec.chain.genesis import Genesis
from quarkparsec.primitives.store import Reader, Store, WriteBatch
from quarkparsec.replication import leader
from quarkparsec.replication.leader import Leader
from quarkparsec.root import machine as root_machine
from quarkparsec.root.failover import promotions
from quarkparsec.root.log_replayer import LogReplayer, RootLog
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.root_log import FIRST, LAST, LEADER, Position
from quarkparsec.root.topology import ShardGroup, Topology
from quarkparsec.shard import shard_chain
from quarkparsec.shard.blocks.splitting import collect
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.types import Hash32, ShardId
from tests.simulation.sabotage_lanes import Patch

_follow_log: Final = LogReplayer.__init__
_read_head: Final = RootMachine.__init__
_commit_batch: Final = shard_chain.commit_batch
_open_machine: Final = ShardMachine.__init__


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


def _anybody(
    group: ShardGroup, _: Hash32, replicas: Collection[str], *__: Any, **___: Any
) -> str | None:
    return next((name for name in sorted(replicas) if name != group.leader), None)


def _counts_from_one(
    self: ShardMachine, genesis: Genesis, shard_id: ShardId, store: Store, state: Any, _: int = 0
) -> None:
    _open_machine(self, genesis, shard_id, store, state)


def _deletes_more(reader: Reader, *arguments: Any) -> WriteBatch:
    return collect(reader) | _commit_batch(reader, *arguments)


_always: Final[Callable[..., bool]] = lambda *_: True  # noqa: E731

_UNCHECKED: Final = Patch(leader, "invariant", lambda *_: None)
"""The checkers must find a leader's bugs themselves."""

REPLICA_PATCHES: Final = {
    "a master reads the head before it owns the leader key": [
        Patch(LogReplayer, "__init__", _follows_and_remembers),
        Patch(RootMachine, "__init__", _reads_what_it_remembers),
    ],
    "a master writes without the fence": Patch(etcd_log, "was_created", _is_never_fenced),
    "a master begins the log again": Patch(EtcdLog, "begin", _begins_whatever_there_is),
    "a replica without the last block is promoted": [
        Patch(promotions, "next_leader", _anybody),
        Patch(root_machine, "has_block", _always),
    ],
    "a slow leader counts as lost": Patch(
        promotions.Promotions, "_keeps_leader", lambda *_: False
    ),
    "a leader counts itself only": [Patch(Leader, "_is_safe", _always), _UNCHECKED],
    "a secondary attaches to a leader of an older topology": Patch(
        Topology, "is_older", lambda *_: False
    ),
    "a leader that has lost its disk begins its old stream again": [
        Patch(ShardMachine, "__init__", _counts_from_one),
        _UNCHECKED,
    ],
    "replicas delete different garbage": Patch(shard_chain, "commit_batch", _deletes_more),
}
