"""The replicas of a slave whose leaders are on other slaves."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Final, Protocol

from cluster.disk.shard_folders import ShardFolders
from cluster.slave.backup_shard import BackupShard
from cluster.slave.replica import Replica
from cluster.slave.shard_copy import SendRequest
from quarkparsec.chain.genesis import Genesis
from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import ShardId
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.member_status import ReplicaReport, ReplicaStage
from quarkparsec.wire.replication import FromLeader


class Peers(Protocol):
    """The other slaves."""

    async def request(self, name: str, query: Message) -> Message:
        """Ask another slave. Raises Unavailable."""

    def tell(self, name: str, message: Message) -> None:
        """Send another slave a notice. It is dropped while the slave is away."""

    def unreachable(self) -> tuple[str, ...]:
        """The slaves without a connection."""


class Replicas:
    """All backup replicas of one slave."""

    def __init__(
        self,
        genesis: Genesis,
        folders: ShardFolders,
        peers: Peers,
        request_master: SendRequest,
        half_created: Callable[[ShardId], None],
        copied: Callable[[], None],
    ) -> None:
        """`half_created` is called when a split has made the database of a new half. `copied` is called when a
        replica was copied. Its shard may have been split before, and then nothing here makes the new half.
        """
        self._half_created: Final = half_created
        self._copied: Final = copied
        self._genesis: Final = genesis
        self._folders: Final = folders
        self._peers: Final = peers
        self._ask_master: Final = request_master
        self._replicas: Final[dict[ShardId, Replica]] = {}

    def terms(self) -> dict[ShardId, int]:
        """The shards that are followed here, with the terms of their leaders."""
        return {shard_id: replica.term for shard_id, replica in self._replicas.items()}

    def report(self, shard_id: ShardId) -> ReplicaReport:
        """What a replica does."""
        replica = self._replicas.get(shard_id)
        opening = ReplicaReport(shard_id, ReplicaStage.OPENING, 0)
        return opening if replica is None else replica.report()

    def shard(self, shard_id: ShardId) -> BackupShard | None:
        """The open database of a replica. None if there is none, or it is catching up."""
        replica = self._replicas.get(shard_id)
        return None if replica is None else replica.shard

    def open(self) -> list[BackupShard]:
        """The open databases."""
        return [each.shard for each in self._replicas.values() if each.shard is not None]

    def keep(self, shard_id: ShardId, group: ShardGroup) -> None:
        """Follow the leader of a group, unless that is under way."""
        if shard_id not in self._replicas:
            self._replicas[shard_id] = Replica(
                self._genesis,
                shard_id,
                group.term,
                self._folders,
                partial(self._peers.request, group.leader),
                self._ask_master,
                partial(self._peers.tell, group.leader),
                self._half_created,
                self._copied,
            )

    def hear(self, message: FromLeader) -> None:
        """Take a leader's message."""
        shard = self.shard(message.shard_id)
        if shard is not None:
            shard.driver.step(message)

    def end(self, shard_id: ShardId) -> Coroutine[Any, Any, None]:
        """Close a replica. Its database stays on the disk."""
        return self._replicas.pop(shard_id).end()

    def close(self) -> None:
        """Close all replicas."""
        for replica in self._replicas.values():
            replica.stop()
