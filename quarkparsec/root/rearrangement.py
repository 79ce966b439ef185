"""Topology changes that operators request: more shards, other slaves, a shard on another slave.

There is one change at a time: no shard moves while the shards are being split, and the other way round.

*A split* is requested here and happens in the next root block that commits (`blocks`). The topology with the new
halves is written in the same write batch. Until that write begins, the request can be withdrawn.

*A move* of a shard begins with a *hold*. As soon as no epoch is open, the shard stops taking part, so its last block
stays the last. Once its data has been copied, the new topology is written. That write is the move, and it ends the
hold: the shard is invited at its new place. Until that write, a hold can be released without a trace. Holds live in
memory, so a restarted master has forgotten them.

*A new leader* takes over while a shard is absent or held (`failover`). Again, the write of the topology decides.

Each change of the topology is announced once it is durable.
"""

from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import WriteBatch
from quarkparsec.root.blocks import check_split
from quarkparsec.root.shard_tracker import NO_JOIN_ATTEMPT, Hold, ShardTracker, TrackedShard
from quarkparsec.root.states import Held, Rearranged
from quarkparsec.root.store import topology_batch
from quarkparsec.root.topology import Move, SlavePlace, Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.autopilot import AutopilotSettings


class Rearrangement:
    """The topology, and the changes that are under way."""

    def __init__(self, topology: Topology, shards: ShardTracker, effects: Effects[Any]) -> None:
        self.topology = topology
        """The last durable topology."""
        self.splits = False
        """Whether the next root block will split the shards."""
        self._latest = topology
        """The last topology, durable or being written. Invariant: _latest.version >= topology.version."""
        self._writing: Final[dict[int, Topology]] = {}
        """The topologies that are being written, by token."""
        self._moved: Final[dict[int, TrackedShard]] = {}
        """By write token, the shard whose hold ends once that write is durable. An earlier write for the same shard
        must not end the hold."""
        self._shards: Final = shards
        self._effects: Final = effects

    # --- a split

    def reshard(self, head: RootBlock, shard_count: int) -> None:
        """Split the shards with the next root block. Raises Rejected."""
        self._check_nothing_is_under_way()
        check_split(head, shard_count)
        away = self._shards.away
        if away:
            raise Rejected(f"shards {list(away)} are unavailable; try again when they have joined")
        self.splits = True

    def withdraw_split(self) -> None:
        """Forget the requested split, unless the root block that makes it is being written."""
        if self._latest.shard_count == self.topology.shard_count:
            self.splits = False

    def divide(self, batch: WriteBatch) -> int:
        """Persist `batch`, which has the root block that splits the shards, together with the doubled topology.
        Return the write's token."""
        return self._write(self._latest.divided(), batch)

    # --- slaves

    def add_slave(self, slave: SlavePlace) -> None:
        """Add a slave to the cluster. Raises Rejected."""
        self._write(self._latest.joined(slave))

    def readdress(self, slave: SlavePlace) -> None:
        """Record the new address of a slave. Raises Rejected."""
        self._write(self._latest.readdressed(slave))

    def remove_slave(self, name: str) -> None:
        """Remove a slave that holds no shards. Raises Rejected."""
        self._write(self._latest.left(name))

    def set_autopilot(self, settings: AutopilotSettings) -> None:
        """Record the autopilot's settings."""
        self._write(self._latest.with_autopilot(settings))

    # --- a move

    def hold(self, shard_id: ShardId) -> None:
        """Request a pause of `shard_id`, so that it can be moved. `take_holds` takes it out of the epochs. Raises
        Rejected."""
        self._check_nothing_is_under_way()
        shard = self._shard(shard_id)
        if not shard.joined:
            raise Rejected(f"shard {shard_id} is unavailable")
        shard.hold = Hold.WANTED

    def take_holds(self, head: RootBlock) -> None:
        """Take the shards with a requested hold out of the epochs, once they have applied `head`, and announce `Held`
        for each. Call this only between two epochs."""
        for shard in self._shards.awake:
            if shard.hold is Hold.WANTED and shard.is_caught_up(head.number):
                shard.hold, shard.joined = Hold.TAKEN, False
                shard.absence = "it is moving to another slave"
                last = head.summaries[shard.shard_id].block_hash
                self._effects.announce(Held(shard.shard_id, last))

    def release(self, now_ms: int, shard_id: ShardId) -> None:
        """Cancel the hold of `shard_id`, and let it rejoin on the same slave. Raises Rejected if it has moved
        already."""
        shard = self._shard(shard_id)
        if shard.hold is Hold.MOVED:
            raise Rejected(f"shard {shard_id} has already moved")
        was_held = shard.is_held
        shard.end_hold(now_ms)
        if was_held:
            self._shards.invite(now_ms, shard)

    def move(self, move: Move) -> None:
        """Assign a held shard to another slave. Raises Rejected."""
        topology = self._latest.moved(move)
        shard = self._shard(move.shard_id)
        if shard.hold is not Hold.TAKEN:
            raise Rejected(f"shard {move.shard_id} isn't paused for a move")
        shard.hold = Hold.MOVED
        self._moved[self._write(topology)] = shard

    # --- a new leader

    def lead(self, shard_id: ShardId, slave: str) -> None:
        """Write a topology in which the replica on `slave` leads `shard_id`. The shard stays held until that is
        durable. Raises Rejected, also if the shard is still joined."""
        topology = self._latest.led(shard_id, slave)
        shard = self._shard(shard_id)
        if shard.joined or shard.hold is Hold.MOVED:
            raise Rejected(f"shard {shard_id} is still active")
        shard.hold = Hold.MOVED
        self._moved[self._write(topology)] = shard

    def prefer(self, shard_id: ShardId, slave: str) -> None:
        """Record `slave` as the preferred leader of `shard_id`. The master transfers the leadership when it can.
        Raises Rejected."""
        self._write(self._latest.preferring(shard_id, slave))

    @property
    def under_way(self) -> str:
        """The split or move that keeps other changes waiting, in words; "" if there is none."""
        if self.splits:
            return "the shards are being split"
        held = (shard.shard_id for shard in self._shards if shard.hold is not Hold.NONE)
        return next((f"shard {shard_id} is being moved" for shard_id in held), "")

    def remove_secondaries(self, shard_id: ShardId) -> None:
        """Remove all replicas of a shard except the leader's. Raises Rejected."""
        self._check_nothing_is_under_way()
        if not self._shard(shard_id).has_all_blocks:
            raise Rejected(
                f"the leader of shard {shard_id} hasn't shown that it has the last block"
            )
        self._write(self._latest.alone(shard_id))

    # --- writing

    def written(self, now_ms: int, token: int) -> None:
        """Record that the write `token` is durable. A topology in it takes effect now."""
        topology = self._writing.pop(token, None)
        if topology is None:
            return
        before, self.topology = self.topology, topology
        self._effects.announce(Rearranged(topology))
        if topology.shard_count != before.shard_count:
            self.splits = False
        if (shard := self._moved.pop(token, None)) is not None:
            was, group = before.groups[shard.shard_id], topology.groups[shard.shard_id]
            self._settle(now_ms, shard, has_new_leader=group.term != was.term)

    def _settle(self, now_ms: int, shard: TrackedShard, *, has_new_leader: bool) -> None:
        """End the hold of `shard`, and invite it to join. With `has_new_leader`, forget its last join attempt,
        because a new leader numbers its attempts afresh."""
        shard.end_hold(now_ms)
        if has_new_leader:
            shard.begin_join_attempt(NO_JOIN_ATTEMPT)
        self._shards.invite(now_ms, shard)

    def _write(self, topology: Topology, batch: WriteBatch | None = None) -> int:
        token = self._effects.persist((batch or {}) | topology_batch(topology), sync=True)
        self._latest = self._writing[token] = topology
        return token

    def _check_nothing_is_under_way(self) -> None:
        if under_way := self.under_way:
            raise Rejected(under_way)

    def _shard(self, shard_id: ShardId) -> TrackedShard:
        if not 0 <= shard_id < len(self._shards):
            raise Rejected(
                f"there is no shard {shard_id}; the cluster has {len(self._shards)} shards"
            )
        return self._shards[shard_id]
