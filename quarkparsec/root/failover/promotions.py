"""Leader election state machine: how the leading master gives shards other leaders. step(now, event) → effects.

1. *Failover.* The replicas of an absent shard, or of one whose leader is ineligible, are polled, and the best
   one is promoted (`shard_failover`). Each shard has its own inquiry, so none waits for another.
2. A change closes all replicas of the shard, which makes slow slaves slower. So a leader on an eligible slave isn't
   replaced for answering late, but only once it is stuck (`failure_detector`). If it has stopped, it is replaced
   sooner, provided that the others are a quorum without it.
3. *Leader transfer.* While all shards have been stable, the first replica of a group leads again, one shard at a
   time. The shard is held until that replica has caught up. Moves come first, because only one shard can be held.

The root machine checks each promotion against its head, so an outdated answer does no harm.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import WakeAt
from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.failover.shard_failover import (
    FailureDetector,
    is_close,
    misplaced,
    next_leader,
    with_unable_leaders,
)
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.shard_tracker import Hold
from quarkparsec.root.survival import majority
from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import ShardId
from quarkparsec.wire.replication import ReplicaState

FAILOVER_POLL_MS: Final = 100
"""How often the master looks for shards without a leader."""

REPLICA_RESPONSE_MS: Final = 1_000
"""How long an inquiry waits for all replicas. A later answer counts in the next one."""

TRANSFER_MS: Final = 5_000
"""A shard is held for at most this long for a leader transfer. That usually takes 0.1 seconds."""

TRANSFER_POLL_MS: Final = 10
"""How often the master checks, during a leader transfer, whether the shard is held and the new leader has caught
up."""

# --- effects, besides `WakeAt`


class AskReplica(NamedTuple):
    """Send `ReadReplica`, and answer with `ReplicaAnswered` whatever happens."""

    shard_id: ShardId
    slave: str
    term: int
    at_ms: int


class RootStepped(NamedTuple):
    """The root machine has taken a step. Carry out its effects."""

    effects: list[Any]


class ReplicaPromoted(NamedTuple):
    """The topology with a new leader is being written."""

    shard_id: ShardId
    slave: str
    instead_of: str
    """The leader that has failed; "" after a leader transfer."""


class TransferFailed(NamedTuple):
    """A leader transfer to `slave` has failed, so the shard keeps its leader for now."""

    shard_id: ShardId
    slave: str
    reason: str


Effect = AskReplica | RootStepped | ReplicaPromoted | TransferFailed | WakeAt

# --- events


class FailoverTick(NamedTuple):
    """The periodic tick: the first event, and the answer to `WakeAt`."""

    is_moving: bool = False
    """Whether a move is under way."""


class ReplicaAnswered(NamedTuple):
    """The answer to `question`. `state` is None if the replica isn't open, or its slave can't be reached."""

    question: AskReplica
    state: ReplicaState | None


Event = FailoverTick | ReplicaAnswered


@dataclass(slots=True)
class _Inquiry:
    """One poll of a shard's replicas."""

    group: ShardGroup
    deposes: bool
    """Whether the shard still takes part in the epochs, but with an ineligible leader."""
    ends_ms: int
    silent: set[str]
    """The slaves that haven't answered yet. Invariant: silent and replicas are disjoint."""
    replicas: dict[str, ReplicaState] = field(default_factory=dict)


@dataclass(slots=True)
class _Transfer:
    """A leader transfer in progress, to `slave`, in the group's `term`."""

    shard_id: ShardId
    slave: str
    term: int
    question: AskReplica | None
    """The question that the replica hasn't answered yet."""
    held_until_ms: int | None = None
    """The deadline of the shard's hold; None until the hold is requested."""


class Promotions:
    """The changes of leaders that one leading master has under way."""

    def __init__(self, now_ms: int, root: RootMachine, eligibility: Eligibility) -> None:
        self._root: Final = root
        self._eligibility: Final = eligibility
        self._detector: Final = FailureDetector(now_ms, root.shards)
        self._inquiries: Final[dict[ShardId, _Inquiry]] = {}
        self._transfer: _Transfer | None = None
        self._next_to_transfer = 0
        """The shard at which the search for the next transfer starts. It rotates, so that a replica that can't lead
        blocks no other transfer."""
        self._now_ms = now_ms
        self._effects: list[Effect] = []

    def step(self, now_ms: int, event: Event) -> list[Effect]:
        """Handle one event."""
        self._now_ms = now_ms
        match event:
            case FailoverTick():
                self._inquire()
                self._advance_transfer(is_moving=event.is_moving)
                pause_ms = FAILOVER_POLL_MS if self._transfer is None else TRANSFER_POLL_MS
                self._effects.append(WakeAt(now_ms + pause_ms))
            case ReplicaAnswered() if self._transfer and event.question == self._transfer.question:
                self._on_transferee_state(self._transfer, event.state)
            case ReplicaAnswered():
                self._on_replica_state(*event)
        taken, self._effects = self._effects, []
        return taken

    # --- failover

    def _inquire(self) -> None:
        """Conclude the inquiries (polls of a shard's replicas) that have timed out. Start one for each replicated
        shard that has been absent beyond its grace period, or whose leader is ineligible."""
        shards, groups, able = self._root.shards, self._root.topology.groups, self._able
        for shard_id, inquiry in list(self._inquiries.items()):
            if self._now_ms >= inquiry.ends_ms:
                self._conclude(shard_id)
        absent = self._detector.tick(self._now_ms, shards)
        unable = [
            shard_id for shard_id in with_unable_leaders(groups, able) if shards[shard_id].joined
        ]
        for shard_id in (*absent, *unable):
            group, deposes = groups[shard_id], shards[shard_id].joined
            if shard_id in self._inquiries or len(group.replicas) == 1:
                continue
            # Ineligible slaves may be slow, and while a shard still makes blocks, its replicas' answers are soon
            # outdated. So only the eligible ones are polled then.
            slaves = [name for name in group.replicas if name in able or not deposes]
            ends_ms = self._now_ms + REPLICA_RESPONSE_MS
            self._inquiries[shard_id] = _Inquiry(group, deposes, ends_ms, set(slaves))
            for slave in slaves:
                self._ask(shard_id, slave)

    def _on_replica_state(self, question: AskReplica, state: ReplicaState | None) -> None:
        """Record a replica's answer, and conclude the inquiry if it was the last one."""
        inquiry = self._inquiries.get(question.shard_id)
        is_timeout = state is None and self._now_ms >= question.at_ms + REPLICA_RESPONSE_MS
        if inquiry is None or inquiry.group.term != question.term or is_timeout:
            return
        if state is not None and question.slave in inquiry.silent:
            inquiry.replicas[question.slave] = state
        inquiry.silent.discard(question.slave)
        if not inquiry.silent:
            self._conclude(question.shard_id)

    def _conclude(self, shard_id: ShardId) -> None:
        """End the poll of the replicas of `shard_id`, and promote the best one, if that is better than the leader. If
        the root machine refuses, another poll follows."""
        inquiry = self._inquiries.pop(shard_id)
        group, replicas = inquiry.group, inquiry.replicas
        if group != self._root.topology.groups[shard_id] or self._root.shards[shard_id].is_held:
            return
        if len({group.leader, *replicas}) >= majority(len(group.replicas)):
            self._detector.note_quorum(self._now_ms, shard_id)
        latency_ms = self._eligibility.quorum_latency_ms(group)
        is_stuck = self._detector.is_stuck(self._now_ms, shard_id, latency_ms)
        if not is_stuck and self._keeps_leader(inquiry):
            return
        block_hash, are_linked = (
            self._root.head.summaries[shard_id].block_hash,
            self._eligibility.are_linked,
        )
        slave = next_leader(
            group, block_hash, replicas, self._able, are_linked=are_linked, is_stuck=is_stuck
        )
        if slave and self._try(self._root.lead, shard_id, slave, replicas[slave], inquiry.deposes):
            self._detector.promote(self._now_ms, shard_id)
            self._effects.append(ReplicaPromoted(shard_id, slave, group.leader))

    def _keeps_leader(self, inquiry: _Inquiry) -> bool:
        """Return whether the leader of the polled group keeps its role although it hasn't reported its state (rule
        2). An eligible leader does, unless its replica has stopped and a majority has answered without it."""
        group = inquiry.group
        if group.leader in inquiry.replicas or group.leader not in self._able:
            return False
        has_stopped = not (inquiry.deposes or group.leader in inquiry.silent)
        return not (has_stopped and len(inquiry.replicas) >= majority(len(group.replicas)))

    # --- leader transfer

    def _advance_transfer(self, *, is_moving: bool) -> None:
        """Start, advance or cancel the leader transfer."""
        transfer, is_calm = self._transfer, self._detector.is_calm(self._now_ms)
        if transfer is None:
            if is_calm and not is_moving:
                self._transfer = self._next_transfer()
        elif self._is_overtaken(transfer):
            self._transfer = None
        elif transfer.held_until_ms is not None:
            self._await_last_block(transfer, is_late=self._now_ms >= transfer.held_until_ms)
        elif is_moving or not is_calm:
            self._transfer = None
        elif transfer.question is None:
            transfer.held_until_ms = self._now_ms + TRANSFER_MS
            if not self._try(self._root.hold, transfer.shard_id):
                self._transfer = None

    def _next_transfer(self) -> _Transfer | None:
        """Choose the next shard whose preferred replica doesn't lead, request that replica's state, and return the
        new transfer. Return None if there is no such shard."""
        groups = self._root.topology.groups
        preferred = self._eligibility.preferred(self._now_ms, groups)
        found = misplaced(groups, preferred, self._next_to_transfer)
        if found is None:
            return None
        question = self._ask(*found)
        self._next_to_transfer = question.shard_id + 1
        return _Transfer(*found, question.term, question)

    def _is_overtaken(self, transfer: _Transfer) -> bool:
        """Return whether a failover has changed the shard's leader since `transfer` began. That ends the transfer's
        hold, so a later hold may belong to a move, and must not be released."""
        term = self._root.topology.groups[transfer.shard_id].term
        return term != transfer.term or self._root.shards[transfer.shard_id].hold is Hold.MOVED

    def _await_last_block(self, transfer: _Transfer, *, is_late: bool) -> None:
        """Poll the new leader's state while the shard is held. Cancel `transfer` if it `is_late`, or the shard has
        dropped out."""
        shard = self._root.shards[transfer.shard_id]
        if is_late or not (shard.joined or shard.is_held):
            reason = "the leader transfer took too long" if is_late else shard.absence
            self._effects.append(TransferFailed(transfer.shard_id, transfer.slave, reason))
            self._try(self._root.release, transfer.shard_id)
            self._postpone_transfer()
        elif shard.is_held and transfer.question is None:
            transfer.question = self._ask(transfer.shard_id, transfer.slave)

    def _on_transferee_state(self, transfer: _Transfer, state: ReplicaState | None) -> None:
        """Handle the target replica's `state`: postpone the transfer if it lags, or promote it once it has caught
        up with the held shard."""
        shard_id, slave, transfer.question = transfer.shard_id, transfer.slave, None
        # The target must have applied the last block, and not only sealed it. Otherwise, the replicas that have
        # applied it couldn't follow the target.
        is_caught_up = state is not None and state.epoch >= (
            self._root.shards[shard_id].applied or 0
        )
        if transfer.held_until_ms is None:
            # The replica is being copied, or is catching up.
            if not is_close(state, self._root.head.number):
                self._postpone_transfer()
        elif is_caught_up and self._try(self._root.lead, shard_id, slave, state):
            self._effects.append(ReplicaPromoted(shard_id, slave, ""))
            self._effects.append(WakeAt(self._now_ms + FAILOVER_POLL_MS))
            self._transfer = None

    def _postpone_transfer(self) -> None:
        self._transfer = None
        self._detector.disturb(self._now_ms)

    # --- internals

    @property
    def _able(self) -> frozenset[str]:
        return self._eligibility.able(self._root.topology.groups)

    def _ask(self, shard_id: ShardId, slave: str) -> AskReplica:
        question = AskReplica(
            shard_id, slave, self._root.topology.groups[shard_id].term, self._now_ms
        )
        self._effects.append(question)
        return question

    def _try(self, request: Callable[..., list[Any]], *arguments: Any) -> bool:
        """Call `request` on the root machine. Return False if it is rejected."""
        try:
            self._effects.append(RootStepped(request(self._now_ms, *arguments)))
        except Rejected:
            return False
        return True
