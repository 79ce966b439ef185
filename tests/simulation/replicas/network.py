"""The network between masters and replicas. It decides who gets a message, and who may take it."""

from typing import TYPE_CHECKING, Any, Final

import msgspec

from quarkparsec.replication.leader import Leader, SecondaryReported
from quarkparsec.replication.secondary import Secondary
from quarkparsec.replication.stream import ToReplica
from quarkparsec.wire.epoch import FromMaster, FromShard
from quarkparsec.wire.lanes import LaneMessages
from quarkparsec.wire.replication import FromLeader, StreamReport
from tests.simulation.network import Network
from tests.simulation.process import Process
from tests.simulation.replicas.master import Master
from tests.simulation.replicas.replica import Replica

if TYPE_CHECKING:
    from tests.simulation.replicas.world import ReplicatedWorld

_DECODER: Final = msgspec.msgpack.Decoder(
    FromMaster | FromShard | LaneMessages | FromLeader | StreamReport
)


class ReplicaNetwork(Network):
    """Carries all messages of one run."""

    _world: ReplicatedWorld

    def __init__(self, world: ReplicatedWorld) -> None:
        super().__init__(world)
        self._reorders: Final = world.chance.random() < 0.25
        self._last_ms: Final[dict[tuple[str, str], int]] = {}
        """When the last message from one replica to another arrives."""

    def to_replica(self, leader: Replica, order: ToReplica) -> None:
        """Send a message to another replica of a shard."""
        receiver = self._world.slaves[order.slave].replicas.get(leader.shard_id)
        if receiver is not None:
            self.carry(leader, receiver, order.message)

    def is_connected(self, one: str, other: str) -> bool:
        """Whether two processes take their connection for open."""
        ends_ms = (self._broken_links.get(link, 0) for link in ((one, other), (other, one)))
        return max(ends_ms) <= self._world.now_ms

    def answers(self, one: str, other: str) -> bool:
        """Whether a request between two processes gets its answer, if their connection is open."""
        return True

    def _arrival_ms(self, sender: Process, receiver: Process) -> int:
        """Between replicas, messages can be lost or late, and in most runs they keep their order, as on the bus."""
        arrives_ms = super()._arrival_ms(sender, receiver)
        are_replicas = isinstance(sender, Replica) and isinstance(receiver, Replica)
        if not are_replicas or (self._reorders and self._world.faults.late):
            return arrives_ms
        link = sender.name, receiver.name
        self._last_ms[link] = max(arrives_ms, self._last_ms.get(link, 0))
        return self._last_ms[link]

    def _receiver(self, sender: Process, message: Any) -> Process | None:
        slaves = self._world.slaves
        if isinstance(sender, Master):
            assert sender.machine is not None
            holder = slaves[sender.machine.topology.holder(message.shard_id)]
            return holder.replicas.get(message.shard_id)
        assert isinstance(sender, Replica)
        if isinstance(message, StreamReport):
            assert sender.group is not None
            return slaves[sender.group.leader].replicas.get(message.shard_id)
        if isinstance(message, LaneMessages):
            known = sender.slave.topology
            if message.shard_id >= known.shard_count:
                return None
            return slaves[known.holder(message.shard_id)].replicas.get(message.shard_id)
        return sender.slave.master

    def _event(self, sender: Process, receiver: Process, encoded: bytes) -> Any:
        message = _DECODER.decode(encoded)
        if isinstance(receiver, Master):
            assert isinstance(sender, Replica)
            return message if receiver.hears(sender.slave, message.shard_id) else None
        assert isinstance(receiver, Replica)
        if isinstance(message, StreamReport):
            assert isinstance(sender, Replica)
            is_leader = isinstance(receiver.runner, Leader)
            return SecondaryReported(sender.slave.name, message) if is_leader else None
        if isinstance(message, FromLeader):
            return message if isinstance(receiver.runner, Secondary) else None
        is_heard = isinstance(message, LaneMessages) or receiver.slave.master is sender
        return message if is_heard and receiver.leads else None
