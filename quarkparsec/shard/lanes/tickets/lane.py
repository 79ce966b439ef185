"""One shard's part in lane 2, in which transactions lock and borrow state of other shards under *tickets*.

The lane connects the submitter, the batcher, the escalation and the participant. Each step takes messages from other
shards and returns messages for them. Messages from the shard to itself stay inside the step. There is no concurrency.

The lane has ended here when all submissions are answered. The shard still executes and lends for other shards until
the next lane opens.
"""

from collections import deque
from collections.abc import Iterable
from typing import Any, Final

from quarkparsec.broker.broker import Broker
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.batcher import Batcher
from quarkparsec.shard.lanes.tickets.decider import Decider
from quarkparsec.shard.lanes.tickets.escalation import LockEscalation
from quarkparsec.shard.lanes.tickets.participant import Participant
from quarkparsec.shard.lanes.tickets.submitter import Submitter
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.state.paging import PageWords
from quarkparsec.types import Lane, ShardId
from quarkparsec.wire import lanes
from quarkparsec.wire.epoch import Tickets
from quarkparsec.wire.lanes import LaneItem, Outgoing


class TicketLane:
    """The roles of one shard in lane 2, and the messages between them."""

    number: Final = Lane.TICKETS
    ordered: Final = ()
    """Always empty: a transaction gets its place only when it is executed."""

    def __init__(
        self,
        work: Worklist,
        lane_router: LaneRouter,
        tickets: Tickets,
        lane_ms: int,
        time: BlockTime,
        caches: LaneCaches,
        page_words: PageWords,
    ) -> None:
        """`lane_ms` says for how long batches may begin, and wait for their locks."""
        self._here: Final = lane_router.shard_id
        broker = self._broker = Broker(tickets, work.tickets, caches.round_trips)
        participant = self._participant = Participant(work.draft, page_words)
        decider = Decider(work, participant, lane_router, time, caches, broker.youngest_number)
        self._batcher: Final = Batcher(
            work, lane_router, broker, participant.locks, decider, time, caches, lane_ms
        )
        self._escalation: Final = LockEscalation(
            work, lane_router, broker, participant.locks, decider, time, lane_ms
        )
        self._submitter: Final = Submitter(work, lane_router, lane_ms, caches)
        self._now_ms = 0
        self.take_number: Final = broker.youngest_number
        self.skip_to: Final = participant.locks.skip_to

    @property
    def has_ended(self) -> bool:
        """Whether the transactions of this shard's senders are all decided."""
        return self._submitter.is_idle and self._broker.is_idle

    @property
    def is_paused(self) -> bool:
        """Whether a batch has only stopped to let messages in, so that the next step is due at once."""
        return self._batcher.is_paused

    @property
    def progress(self) -> int:
        """A number that grows while this shard's tickets get the answers that they wait for."""
        return self._broker.answers

    @property
    def wake_ms(self) -> int | None:
        """When the next step is due at the latest; None if the lane only waits for messages."""
        now_ms = self._now_ms
        due = self._broker.wake_ms(now_ms), self._batcher.wake_ms(now_ms), self._submitter.wake_ms
        return min((at_ms for at_ms in due if at_ms is not None), default=None)

    def step(self, now_ms: int, items: Iterable[tuple[ShardId, LaneItem]]) -> list[Outgoing]:
        """Pass other shards' `items` to this shard's roles, and advance those until all wait or pause. Return the
        messages for other shards.
        """
        self._now_ms = now_ms
        self._batcher.start(now_ms)
        inbox, outbox = deque(items), list[Outgoing]()
        self._route(self._submitter.submit(now_ms), inbox, outbox)
        while True:
            while inbox:
                # A message may lend or change accounts here, so no execution leg may stay open (`decider`).
                self._batcher.end_leg()
                self._route(self._receive(*inbox.popleft()), inbox, outbox)
            self._route(self._broker.wake(now_ms) + self._submitter.submit(now_ms), inbox, outbox)
            if not inbox:
                self._route(self._escalation.advance(now_ms), inbox, outbox)
            if not inbox:
                self._route(self._batcher.advance(now_ms), inbox, outbox)
            if not inbox:
                return outbox

    def end_turn(self) -> None:
        """Abort the coroutine of a lock escalation, if there is one, because the round is dropped."""
        self._escalation.end_run()

    def _route(
        self,
        messages: list[Outgoing],
        inbox: deque[tuple[ShardId, LaneItem]],
        outbox: list[Outgoing],
    ) -> None:
        """Append the `messages` for this shard itself to `inbox`, and all others to `outbox`."""
        for message in messages:
            (inbox if message[0] == self._here else outbox).append(message)

    def _receive(self, source: ShardId, item: Any) -> list[Outgoing]:
        match item:
            case lanes.TryLock() | lanes.Prepare() | lanes.CommitTicket() | lanes.Rollback():
                self._batcher.has_borrowers |= source != self._here
                return self._participant.receive(source, item)
            case lanes.Submit():
                receiver = self._escalation if item.is_turn else self._batcher
                return receiver.receive(self._now_ms, source, item)
            case lanes.Fetch():
                return self._participant.fetch(source, item)
            case lanes.SubmitResponse():
                self._submitter.receive(source, item)
                return []
        return self._broker.receive(self._now_ms, source, item)
