"""Machines with one planted bug each. The checkers must find every one."""

from collections.abc import Iterable
from typing import Any

from msgspec.structs import replace

from quarkparsec.primitives.effects import Persist, Persisted
from quarkparsec.root import machine as root
from quarkparsec.root import states as root_states
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.orders import commit_order
from quarkparsec.shard import events as shard_events
from quarkparsec.shard import machine as shard
from quarkparsec.shard import states as shard_states
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.shard_chain import RootHead
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.lanes import LaneMessages


class Root(RootMachine):
    """A root machine with moves that can be overridden: the real table refers to functions, not methods."""

    def step(self, now_ms: int, event: Any) -> list[root_states.Effect]:
        self._now_ms = now_ms
        if isinstance(event, Persisted):
            self._tickets.written(event.token)
            self._rearrangement.written(now_ms, event.token)
        move = root.TRANSITIONS[type(event)].get(type(self._state))
        if move is not None:
            self._state = getattr(self, move.__name__)(self._state, event)
        return self._end_step()


class Shard(ShardMachine):
    """A shard machine with moves that can be overridden, like `Root`."""

    def step(self, now_ms: int, event: Any) -> list[shard_events.Effect]:
        self._now_ms = now_ms
        move = shard.TRANSITIONS[type(event)].get(type(self._state))
        if move is not None:
            self._state = getattr(self, move.__name__)(self._state, event)
        return self._effects.take()


class CommitsBeforePersisting(Root):
    """Tells the shards to commit while the root block is still being written."""

    def _store_if_sealed(self, now: root_states.AwaitingSeals) -> root_states.State:
        after = super()._store_if_sealed(now)
        if isinstance(after, root_states.WritingRootBlock):
            before, self._head = self._head, after.block
            for placed in self._shards:
                order = commit_order(self._head, self.term, placed.shard_id)
                self._effects.send(order)
            self._head = before
        return after


class NeverSyncsRootBlocks(Root):
    """Writes root blocks without syncing them."""

    def _end_step(self) -> list[root_states.Effect]:
        return [_unsynced(effect) for effect in super()._end_step()]


class WelcomesTooEarly(Root):
    """Welcomes a shard while the block that the shard reports may still be committed."""

    def _join(self, now: root_states.State, event: wire.Join) -> root_states.State:
        shard = self._shards[event.shard_id]
        if event.join_attempt > shard.join_attempt:
            shard.begin_join_attempt(event.join_attempt)
        self._shards.include(shard, self.last_block.number)
        self._orders.welcome(self._now_ms, shard, event)
        return now


class ContinuesWithoutResponses(Root):
    """Closes the epoch when one participant hasn't answered yet."""

    def _store_if_sealed(self, now: root_states.AwaitingSeals) -> root_states.State:
        if len(now.summaries) == len(now.plan.participants) - 1:
            now = now._replace(plan=now.plan._replace(participants=tuple(sorted(now.summaries))))
        return super()._store_if_sealed(now)


class FollowsTheClockBackwards(Root):
    """Uses the wall clock for timestamps, even when it was set back."""

    def _open(
        self, now: root_states.AwaitingLane, shards: Iterable[ShardId]
    ) -> root_states.AwaitingLane:
        clock_ms = self.clock.status(self._now_ms).clock_ms
        plan = now.plan._replace(timestamp=clock_ms // 1_000)
        return super()._open(now._replace(plan=plan), shards)


class ShowsSealedBlocks(Shard):
    """Shows a block's receipts as soon as the block is sealed."""

    def _on_record_stored(self, storing: shard_states.Storing, event: Any) -> shard_states.State:
        after = super()._on_record_stored(storing, event)
        if isinstance(after, shard_states.InDoubt):
            built = after.built
            announce = shard_events.BlockCommitted(
                built.block, built.receipts, built.invalid, built.tickets
            )
            self._effects.announce(announce)
        return after


class NeverSyncsSealedBlocks(Shard):
    """Reports a block as sealed while its record is only in memory."""

    def step(self, now_ms: int, event: Any) -> list[shard_events.Effect]:
        return [_unsynced(effect) for effect in super().step(now_ms, event)]


class SkipsReplay(Shard):
    """After a crash, assumes that the state of a committed block is on disk."""

    def _on_welcome(
        self, joining: shard_states.Joining, event: wire.Welcome
    ) -> shard_states.State:
        if joining.record is None or joining.built is not None:
            return super()._on_welcome(joining, event)
        if event.join_attempt != joining.join_attempt:
            return joining
        return self._commit(RootHead.of(event), tuple(map(Hash32, event.root_hashes)), None)


class AcceptsOldWelcomes(Shard):
    """Accepts a Welcome that answers an earlier join attempt."""

    def _on_welcome(
        self, joining: shard_states.Joining, event: wire.Welcome
    ) -> shard_states.State:
        return super()._on_welcome(joining, replace(event, join_attempt=joining.join_attempt))


class LosesMoney(Shard):
    """Doesn't credit the fees."""

    def _seal(
        self, now: shard_states.AtBarrier | shard_states.Crossing, event: wire.Seal
    ) -> shard_states.State:
        return super()._seal(now, replace(event, fees=to_amount(0)))


class AcceptsOtherRounds(Shard):
    """Accepts messages that other shards sent in an earlier round."""

    def _on_lane_messages(
        self, now: shard_states.AtBarrier | shard_states.Crossing, event: LaneMessages
    ) -> shard_states.State:
        return super()._on_lane_messages(now, replace(event, round=now.open_round.round))


class ForgetsSkippedHashes(Shard):
    """After being dormant, stores only the hash of the head."""

    def _commit(
        self, head: RootHead, hashes: tuple[Hash32, ...], built: Any
    ) -> shard_states.State:
        is_idle = isinstance(self.state, shard_states.Idle)
        return super()._commit(head, hashes[-1:] if is_idle else hashes, built)


class EnlistsNobody(RootMachine):
    """Leaves a shard out that is first asked in the middle of a lane."""

    def step(self, now_ms: int, event: Any) -> list[root_states.Effect]:
        return [] if isinstance(event, wire.Enlist) else super().step(now_ms, event)


def _unsynced(effect: Any) -> Any:
    return effect._replace(sync=False) if isinstance(effect, Persist) else effect
