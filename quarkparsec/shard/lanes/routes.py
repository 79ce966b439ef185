"""Routing: a call runs where there is time, and calls that change the same hot slot meet in one shard.

The sender's shard predicts what a call changes (`predictor`), and looks that up in the epoch's routes, which the
master has chosen by the measured load (`root.load`):

    the call                                        runs in
    changes a hot slot                              the shard in which that slot's calls meet
    is of a busy contract in a bottleneck           its sender's shard
    anything else                                   its home: the shard of its main contract

Work that needs several meeting places runs in that of the hottest slot of all, where one batch borrows for all of it.

A route is a guess, and blocks contain nothing of it. A wrong one only means more borrowing. A call goes back to its
*usual* key, that of its contract, if it needs a turn or an absent shard, or gives its key to a new contract.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import pairwise
from typing import Final, NamedTuple

from quarkparsec.chain.transaction import Transaction
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.frame_keys import can_route
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.predictor import Predictor
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.types import RECIPIENT_BYTES, Recipient, ShardId, ShardKey, home_key

HOPS_MAX: Final = 4
"""How often the shard may change between one sender's calls of a round. Each change waits for a whole batch. So the
calls of a sender with more, such as a relayer, all run in one shard."""


class Route(NamedTuple):
    """Where a call should run."""

    key: ShardKey
    sought: Recipient | None = None
    """The main contract, if that key is only the contract's home, which knows the true one."""
    is_hot: bool = False


class Router:
    """The routes of one shard in one round."""

    def __init__(self, work: Worklist, lane_router: LaneRouter, predictor: Predictor) -> None:
        self._work: Final = work
        self._shard: Final = work.draft.state.shard
        self._routes: Final = work.routes
        self._lane_router: Final = lane_router
        self._predictor: Final = predictor
        self._hot: Final = {key[:RECIPIENT_BYTES] for key in work.routes.meetings}
        """The accounts that have hot slots."""
        self._places: Final = set(work.routes.meetings.values())
        self._hot_senders: Final[set[Recipient]] = set()

    def route(self, call: Transaction, usual_key: ShardKey) -> Route:
        """Where a call should run, as far as this shard can predict."""
        leaves = self.leaves(call, usual_key)
        # If all hot slots meet in the usual shard, it doesn't matter whether the call has one.
        is_settled = not leaves and self._places == {self._lane_router.shard_of_key(usual_key)}
        forecast = self._predictor.forecast(call, self._shard, () if is_settled else self._hot)
        if forecast is None:
            return Route(usual_key)
        if (meeting := self._meeting(forecast.changed)) is not None:
            return Route(ShardKey(meeting), is_hot=True)
        if leaves and forecast.is_whole:
            return Route(call.origin_key)
        if (main := forecast.main) is None:
            return Route(usual_key)
        key = self._predictor.place_of(main, self._shard)
        return Route(home_key(main), main) if key is None else Route(key)

    def leaves(self, call: Transaction, usual_key: ShardKey) -> bool:
        """Whether the calls of a call's contract run in their senders' shards, unless they change a hot slot."""
        leaves = self._routes.leaving.get(call.to or b"")
        if leaves is None:
            return self._lane_router.shard_of_key(usual_key) in self._routes.crowded
        return leaves

    def routed(self, candidate: Candidate) -> Candidate:
        """A waiting call on its route of this round."""
        if candidate.needs_turn or (
            candidate.usual_key is None and not self._predictor.has_patterns
        ):
            return candidate
        key, sought, is_hot = self.route(candidate.transaction, candidate.lasting_key)
        if is_hot:
            self._hot_senders.add(candidate.transaction.sender)
        return self._sent_to(candidate, key, sought)

    def gather(self) -> None:
        """Give one shard to all deferred calls of each sender that would change its shard too often."""
        destination_of, context = self._lane_router.destination_of, self._work.draft.context
        for sender, queue in self._work.deferred.items():
            if len(queue) <= HOPS_MAX + 1:
                continue
            free = {
                index: each
                for index, each in enumerate(queue)
                if each.runs_code
                and each.usual_key != each.frame_key
                and not each.wants_turn
                and can_route(each.transaction, context)
            }
            places = map(destination_of, free.values())
            if sum([one != other for one, other in pairwise(places)]) > HOPS_MAX:
                is_hot = sender in self._hot_senders
                key = ShardKey(self._hottest()) if is_hot else home_key(sender)
                for index, each in free.items():
                    queue[index] = self._sent_to(each, key)

    def _meeting(self, changed: Iterable[bytes]) -> ShardId | None:
        meetings = self._routes.meetings
        places = {meetings[key] for key in changed if key in meetings}
        return self._hottest() if len(places) > 1 else next(iter(places), None)

    def _hottest(self) -> ShardId:
        return next(iter(self._routes.meetings.values()))

    def _sent_to(
        self, candidate: Candidate, key: ShardKey, sought: Recipient | None = None
    ) -> Candidate:
        router = self._lane_router
        destination = router.shard_of_key(key)
        if destination == router.destination_of(candidate) or destination not in router.present:
            return candidate if sought is None else candidate.seeking(sought)
        is_usual = destination == router.shard_of_key(candidate.lasting_key)
        return candidate.routed(candidate.lasting_key if is_usual else key, sought)
