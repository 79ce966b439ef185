"""Visits all states of a scope. In each, the last block must be on a majority, and every replica can attach again.

Time stands still, and the waits that matter are zero, so what follows a wait may happen at any step.
"""

import gc
from contextlib import ExitStack
from heapq import heappop, heappush
from itertools import count
from typing import NamedTuple
from unittest.mock import patch

from quarkparsec.replication import lifecycle, stream
from quarkparsec.replication.moves import mover
from quarkparsec.root.failover import shard_failover
from tests.serializability.violation import require
from tests.simulation.exploring.cluster import NAMES, PLACES, Cluster
from tests.simulation.exploring.interning import forget_all, intern
from tests.simulation.exploring.master import Master
from tests.simulation.exploring.slave import MASTER, Slave

WAITS = (
    (shard_failover, "LEADER_GRACE_MS"),
    (shard_failover, "FIRST_LEADER_GRACE_MS"),
    (shard_failover, "CALM_MS"),
    (lifecycle, "REPLICA_RETRY_MS"),
    (mover, "MOVE_RETRY_MS"),
    (stream, "RESEND_MS"),
)

HEALING_STEPS_MAX = 500
"""A cluster without further faults is whole after so many steps, if the possible ones take turns."""


class Scope(NamedTuple):
    """What may happen to a cluster that is whole and idle at first."""

    scripts: tuple
    """The events of each happen in their order, at any time. An event yields the steps that it can be now."""
    reaches: str
    """A block number, a leader and a group, as in "1 ann: ann bob cat". Some run must get there after all events."""
    slaves: int = 3
    replicas: int = 3
    slow: str = ""
    """A slave whose secondary takes no step until the faults are over."""
    kept_writes: int = stream.KEPT_WRITES_MAX
    has_late_messages: bool = False
    """Whether a message between replicas can arrive at any later time, any number of times."""
    has_late_answers: bool = False
    """Whether what the replicas tell the master can be outdated when it arrives."""
    has_transfers: bool = False


def explore(scope, *, heals=True):
    """The number of states. Raises Violation, with the steps that lead there. Without `heals`, only for safety."""
    with ExitStack() as stack:
        stack.callback(forget_all)
        stack.callback(gc.enable)
        gc.disable()
        for module, name in WAITS:
            stack.enter_context(patch.object(module, name, 0))
        stack.enter_context(patch.object(stream, "KEPT_WRITES_MAX", scope.kept_writes))
        return _Search(scope, heals).run()


class _Search:
    def __init__(self, scope, heals):
        self._heals = heals
        self._scope, self._queue, self._numbers = scope, [], count()
        self._seen = {}
        """For each state and place in the scripts, the largest sets of messages with which it was reached."""
        self._healing, self._reached = set(), set()
        self._bits, self._inboxes, self._arrivals = {}, dict.fromkeys(NAMES, 0), {}
        self._path = None

    def run(self):
        scope, names = self._scope, NAMES[: self._scope.slaves]
        first = (), intern(Master(names, scope.replicas)), *[intern(Slave(it)) for it in names]
        self._add(self._heal(first), (0,) * len(scope.scripts), 0)
        try:
            while self._queue:
                *_, state, places, messages, path = heappop(self._queue)
                if messages in self._seen[state, places]:
                    self._expand(state, places, messages, path)
        except Exception as error:
            error.add_note("\n".join(map(str, _steps_of(self._path))))
            raise
        assert scope.reaches in self._reached, f"the scope only reaches {sorted(self._reached)}"
        return len(self._seen)

    def _expand(self, state, places, messages, path):
        scope, cluster = self._scope, Cluster(self._scope, state)
        self._path = path
        if self._heals:
            self._heal(state)
        steps = [
            (it, places)
            for it in cluster.steps(exchanges=not scope.has_late_messages, slow=scope.slow)
        ]
        for name in NAMES[: scope.slaves] if messages else ():
            steps += [
                (it, places)
                for it in self._deliveries(state[PLACES[name]], messages & self._inboxes[name])
            ]
        for number, (script, place) in enumerate(zip(scope.scripts, places, strict=True)):
            if place < len(script):
                later = (*places[:number], place + 1, *places[number + 1 :])
                steps += [(it, later) for it in script[place](cluster)]
        if places == tuple(map(len, scope.scripts)):
            head, group = cluster[MASTER].root.head, cluster[MASTER].group
            self._reached.add(f"{head.number} {group.leader}: {' '.join(group.replicas)}")
        for step, later in steps:
            self._path, changed = (step, path), Cluster(scope, state)
            after = changed.after(step)
            sent = self._mask(changed.sent) if scope.has_late_messages else 0
            if after != state or sent & ~messages:  # so a request that was refused comes again
                self._add(after, later, messages | sent)

    def _add(self, state, places, messages):
        """More messages can do all that fewer can. So states with many come first, and cover the others."""
        known = self._seen.setdefault((state, places), [])
        if not known:
            Cluster(self._scope, state).check()
        if not any(each | messages == each for each in known):
            known[:] = [*(each for each in known if each | messages != messages), messages]
            order = -messages.bit_count(), next(self._numbers)
            heappush(self._queue, (order, state, places, messages, self._path))

    def _mask(self, sent):
        mask = 0
        for each in sent:
            bit = self._bits.setdefault(each, 1 << len(self._bits))
            self._inboxes[each[0]] |= bit
            mask |= bit
        return mask

    def _deliveries(self, slave, inbox):
        """The steps in which a slave gets a message that it doesn't ignore."""
        if (slave, inbox) not in self._arrivals:
            self._arrivals[slave, inbox] = [
                ("do", name, "hear", letter)
                for (name, letter), bit in self._bits.items()
                if bit & inbox and slave.after("hear", letter) != (slave, [])
            ]
        return self._arrivals[slave, inbox]

    def _heal(self, state):
        """Lose all messages, and go on without faults to a state that is whole, or known to lead to one."""
        passed, turn = [], {}
        while (
            state not in self._healing and not (cluster := Cluster(self._scope, state)).is_whole()
        ):
            require(len(passed) < HEALING_STEPS_MAX, "a replica can't attach again")
            passed.append(state)
            step = min(cluster.steps(exchanges=True), key=lambda it: turn.get(it, 0))
            if len(passed) == HEALING_STEPS_MAX // 2:
                step = ("time_out",)
            state, turn[step] = cluster.after(step), len(passed)
        self._healing.update(passed)
        return state


def _steps_of(path):
    return [] if path is None else [*_steps_of(path[1]), path[0]]
