"""An accepted transaction survives one host after the other. Each part of the argument for that is needed."""

import inspect
import sys
import textwrap

import pytest

from quarkparsec.replication.txpools import replicator, store
from quarkparsec.replication.txpools.crash_guard import CRASHES_MAX
from quarkparsec.replication.txpools.replicator import TxpoolReplicator
from quarkparsec.replication.txpools.session import SyncSession
from tests import plants
from tests.settings import amount
from tests.simulation.waiting.poison import PoisonedWorld
from tests.simulation.waiting.world import LAYOUTS, World

LOST, EARLY = "an accepted transaction is lost", "a hash is returned too early"
ONE_COPY = "the second copy isn't made again"

BUGS = {
    "answers before the copy": (
        TxpoolReplicator,
        "_is_copied",
        "session.match_version >= version",
        "True",
        EARLY,
    ),
    "counts its own host": (
        TxpoolReplicator,
        "_in_other_failure_domain",
        "self._places[name].host != own.host",
        "name != self._name",
        EARLY,
    ),
    "confirms a part": (SyncSession, "request", "not any(self._unsent.values())", "True", EARLY),
    "serves a former leader": (
        TxpoolReplicator,
        "_begin_serving",
        "self.follow(topology)\n    if not _leads_the_same(leader, topology, self.topology):",
        "if topology.shard_count != self.topology.shard_count:",
        LOST,
    ),
    "collects from a majority only": (
        TxpoolReplicator,
        "_has_collected",
        "collected.issuperset(self._reachable)",
        "True",
        LOST,
    ),
    "shows its pool before it has joined": (
        TxpoolReplicator,
        "_has_collected",
        "shard.has_joined",
        "True",
        "a pending nonce goes back",
    ),
    "hides its restart": (
        TxpoolReplicator,
        "sync_wanted",
        "must_poll = True",
        "must_poll |= False",
        "a copy stays for ever",
    ),
    "copies only new transactions": (
        SyncSession,
        "__init__",
        "store.of(shard_id)",
        "{}",
        ONE_COPY,
    ),
    "clears only its own pool": (
        TxpoolReplicator,
        "clear",
        "session.is_reconciled = False",
        "pass",
        "a cleared transaction is back",
    ),
    "renews every lifetime": (
        store,
        "_readmit_one",
        "stranded.hash, stranded.arrived_ms",
        "stranded.hash, now_ms",
        "an expired transaction is back",
    ),
    "prefers the first copy": (
        store,
        "_readmit_one",
        "is_superseded(stranded, pool)",
        "pool.with_nonce(stranded.candidate.transaction.sender, stranded.candidate.transaction.nonce)",
        "lost to the one that it replaced",
    ),
}
"""A function, a piece of its source, what stands there instead, and the symptom."""

SEEDS = {
    "counts its own host": 3,
    "collects from a majority only": 5,
    "shows its pool before it has joined": 1,
    "hides its restart": 1,
    "copies only new transactions": 3,
}
"""The first seed to try, where 0 takes long or has another symptom."""


BACK = "a banned transaction is back"

GUARD_BUGS = {
    "runs a call before its record": (
        replicator,
        "readmit",
        "> guard.recorded",
        "< 0",
        "a transaction goes on crashing slaves",
    ),
    "ignores the bans of a secondary": (TxpoolReplicator, "answered", "answer.bans", "()", BACK),
    "leaves a banned call in its pool": (
        TxpoolReplicator,
        "ban",
        "shard.pool.drop(item.hash)",
        "pass",
        BACK,
    ),
    "readmits a banned copy": (
        store,
        "_readmit_one",
        "admit(shard, [stranded.candidate], guard)",
        "shard.admit([stranded.candidate])",
        BACK,
    ),
}


def plant(monkeypatch, owner, name, right, wrong):
    function = getattr(owner, name)
    source, made = textwrap.dedent(inspect.getsource(function)), {}
    assert source.count(right) == 1
    exec(source.replace(right, wrong), vars(sys.modules[function.__module__]), made)  # noqa: S102
    monkeypatch.setattr(owner, name, made[name])


@pytest.mark.parametrize("seed", range(amount("SIMULATION_SEEDS", len(LAYOUTS))))
def test_accepted_transactions_stay_and_dropped_ones_stay_away(seed):
    assert World(seed).run().accepted_count > 50


@pytest.mark.parametrize("bug", BUGS)
def test_a_planted_bug_is_found(monkeypatch, bug):
    *change, symptom = BUGS[bug]
    plant(monkeypatch, *change)
    plants.expect(
        plants.Symptom(symptom), lambda seed: World(seed).run(), range(SEEDS.get(bug, 0), 50)
    )


@pytest.mark.parametrize("seed", range(amount("SIMULATION_SEEDS", len(LAYOUTS))))
def test_a_call_that_kills_each_leader_in_turn_is_banned_everywhere(seed):
    assert max(PoisonedWorld(seed).run().crashes.values()) == CRASHES_MAX


@pytest.mark.parametrize("bug", GUARD_BUGS)
def test_a_planted_bug_of_the_crash_guard_is_found(monkeypatch, bug):
    *change, symptom = GUARD_BUGS[bug]
    plant(monkeypatch, *change)
    plants.expect(plants.Symptom(symptom), lambda seed: PoisonedWorld(seed).run(), range(50))
