"""The real autopilot, movers and health tracker, among slaves that only report, so that a day takes seconds.

Blocks are counts, a copy takes a time by its size, and a failover takes one tick.
"""

from collections import Counter, defaultdict
from random import Random
from typing import NamedTuple

from quarkparsec.primitives.effects import Tick
from quarkparsec.replication.moves import states
from quarkparsec.replication.moves.movers import Movers
from quarkparsec.replication.placement.autopilot import Autopilot, Situation, Split
from quarkparsec.replication.placement.planner import Shrink
from quarkparsec.root.health import NOBODY, HealthTracker, ProcessId, Site
from quarkparsec.root.load.minute import LastMinute
from quarkparsec.root.states import Held, Rearranged
from quarkparsec.root.topology import first_topology
from quarkparsec.wire import moves
from quarkparsec.wire.autopilot import AutopilotSettings
from quarkparsec.wire.health import (
    Condition,
    ReplicaReport,
    ReplicaStage,
    SlaveReport,
    Upkeep,
)
from quarkparsec.wire.load import CoreUse, Tally

TICK_S = 10
MB = 2**20
COPIED_PER_S = 50 * MB
POOL = bytes(range(20))
MASTER = ProcessId("master", "master")


class Load(NamedTuple):
    """What users send. Without `is_backlog`, blocks take it all."""

    is_backlog: bool = False
    hot_shard: int | None = None
    """A shard with five times the others' work."""
    hot_pool: bool = False
    one_sender: bool = False


class World:
    tick_s = TICK_S

    def __init__(self, slaves, shards, replicas=3, max_shards=0, seed=0):
        self.chance, self.now_s = Random(seed), 0
        self.topology, self.replicas = first_topology(slaves, shards, replicas), replicas
        self.sizes = [self.chance.randint(1, 600) * MB for _ in range(shards)]
        self.disks = defaultdict(lambda: 100_000 * MB)
        self.down, self.broken, self.load = set(), set(), Load()
        """The hosts that are off, and the slaves to which every copy fails."""
        self.stuck = set()
        """The slaves that report on their copies, but never get further."""
        self.never_leading = set()
        """The slaves to which every leader transfer fails."""
        self.bad_disks = set()
        """The slaves that are connected, but whose disks refuse writes."""
        self.detached = {}
        """The replicas that are being copied, each with a function from the time to its progress."""
        self.idle_cores = 1
        self.steps = []
        self.copies = {}
        """By slave: the move whose copy it makes, and the bytes that have arrived."""
        self.fetched = []
        """The shard and the slave of each copy that was ordered."""
        self._term = 0
        self._defaults = AutopilotSettings(True, max_shards)
        self._elect(NOBODY, None)

    @property
    def view(self):
        return self.autopilot.view(self.topology, self.mover.copies)

    @property
    def present(self):
        return [each.name for each in self.topology.slaves if each.host not in self.down]

    def change_master(self):
        self._elect(self.health.latest, self.view)

    def join(self, *slaves):
        for slave in slaves:
            self.rearrange(self.topology.joined(slave))

    def run(self, seconds, tick_s=None):
        """Returns the steps that have begun meanwhile."""
        first, end_s = len(self.steps), self.now_s + seconds
        while self.now_s < end_s:
            self.now_s += self.tick_s if self.mover.under_way else tick_s or self.tick_s
            self._tick()
        return self.steps[first:]

    def rearrange(self, topology):
        self.topology = topology
        self._tell(Rearranged(topology))

    def begin(self, step):
        self.steps.append(step)
        if isinstance(step, Split):
            self.sizes = [each // 2 for each in self.sizes] * 2
            self.rearrange(self.topology.divided())
        elif isinstance(step, Shrink):
            self.rearrange(self.topology.alone(step.shard_id))
        elif step.move.shard_id in self.topology.followed_by(step.move.slave):
            self.rearrange(self.topology.preferring(*step.move[:2]))
        else:
            self._carry_out(self.mover.begin(self._now_ms, step.move, is_alone=False))
            return
        self.autopilot.ended(self._now_ms, self.now_s, step)

    @property
    def _now_ms(self):
        return 1_000 * self.now_s

    def _elect(self, status, view):
        self.minute = LastMinute(0)
        self.autopilot = Autopilot(self._now_ms, self._defaults, self.minute, view)
        self.health = HealthTracker(self._now_ms, status)
        self._term += 1
        self.mover = Movers(self._term, self.topology, self._lacking_room)
        self.mover.resume(self._now_ms, view.copies if view else ())
        for copy in view.copies if view else ():
            if copy.reason and copy.shard_id in self.mover.moves:
                self.autopilot.resume(copy)

    def _lacking_room(self, shard_id):
        return self.autopilot.lacking_room(self.topology, shard_id)

    def _other_sites(self):
        return {MASTER: Site()}

    def _tick(self):
        present = self.present
        for name in sorted(self.mover.fleet.connected ^ {*present}):
            self._tell(states.SlaveUp(name) if name in present else states.SlaveDown(name))
            self.health.lose(ProcessId("slave", name))
        self._copy()
        for shard_id, group in enumerate(self.topology.groups):
            willing = [name for name in group.replicas if name not in self.never_leading]
            working = (name for name in willing if self._works(shard_id, name, present))
            if (first := next(working, group.leader)) != group.leader:
                self.rearrange(self.topology.led(shard_id, first))
        self._report(present, self._commit())
        sites = {
            ProcessId("slave", it.name): Site(it.host, it.zone) for it in self.topology.slaves
        }
        status = self.health.tick(
            self._now_ms, self.now_s, sites | self._other_sites(), self.topology.groups
        )
        changes = [move.change for move in self.mover.moves.values()]
        self.situation = Situation(
            self.topology,
            status,
            {*present},
            self.replicas,
            not {*present}.issuperset(self.topology.holders),
            bool(self.mover.under_way),
            moves=changes,
            delay=self.mover.delay(self._now_ms),
        )
        if step := self.autopilot.poll(self._now_ms, self.now_s, self.situation):
            self.begin(step)

    def _works(self, shard_id, name, present):
        return (
            name in present
            and name not in self.bad_disks
            and (shard_id, name) not in self.detached
        )

    def _commit(self):
        count, load = self.topology.shard_count, self.load
        counts = {
            it: self.chance.randint(90, 110) * (5 if it == load.hot_shard else 1)
            for it in range(count)
        }
        slot = POOL + bytes(32) if load.hot_pool else b""
        tallies = {
            it: [Tally(POOL, slot, 0 if slot else it, calls, 300 * calls)]
            for it, calls in counts.items()
        }
        self.minute.add(self._now_ms, tallies)
        self.minute.committed(sum(counts.values()))
        self.autopilot.committed(counts)
        return counts

    def _report(self, present, counts):
        replicas, used = defaultdict(list), Counter()
        hosts = {each.name: each.host for each in self.topology.slaves}
        for shard_id, group in enumerate(self.topology.groups):
            half = counts[shard_id] * 10 if self.load.is_backlog else counts[shard_id] // 2
            load = {
                "size_bytes": self.sizes[shard_id],
                "waiting": (half, 0 if self.load.one_sender else half),
            }
            for name in group.replicas:
                stage = ReplicaStage.LEADING if name == group.leader else ReplicaStage.FOLLOWING
                report = ReplicaReport(shard_id, stage, 0, **load)
                if progress := self.detached.get((shard_id, name)):
                    report = ReplicaReport(
                        shard_id, ReplicaStage.COPYING, 0, progress=progress(self.now_s)
                    )
                replicas[name].append(report)
                used[hosts[name]] += self.sizes[shard_id]
        for name in present:
            free, cores = (
                self.disks[hosts[name]] - used[hosts[name]],
                CoreUse(0.1, self.idle_cores),
            )
            self.autopilot.record_report(
                name, SlaveReport(replicas[name], Condition(), None, cores)
            )
            fault = f"the disk of {name} refuses writes" if name in self.bad_disks else ""
            self.health.record_maintenance_report(name, Upkeep(free, disk_fault=fault))
            self.health.record_replicas(name, 0, replicas[name])

    def _copy(self):
        for name, (order, copied) in list(self.copies.items()):
            if name not in self.present:
                del self.copies[name]
                continue
            size = self.sizes[order.shard_id]
            copied += 0 if name in self.stuck else self.tick_s * COPIED_PER_S
            self.copies[name], about = (order, copied), (order.shard_id, order.move)
            report = moves.CopyProgress(
                *about, moves.MoveStage.COPYING, copied // 100, copied, size
            )
            if name in self.broken:
                report = moves.MoveFailed(*about, "the disk is broken")
            elif copied >= size:
                report = moves.CopyCaughtUp(*about)
            self._tell(states.Reported(name, report))
        self._tell(Tick())
        for step in list(self.autopilot.running):
            if step.move.shard_id not in self.mover.moves:
                reasons = {status.move.shard_id: status.reason for status in self.mover.statuses}
                self.autopilot.ended(self._now_ms, self.now_s, step, reasons[step.move.shard_id])

    def _tell(self, event):
        self._carry_out(self.mover.step(self._now_ms, event))

    def _carry_out(self, effects):
        for effect in effects:
            match effect:
                case states.SendOrder(name, moves.FetchShard(shard_id) as order):
                    self.copies[name] = order, 0
                    self.fetched.append((shard_id, name))
                case states.SendOrder(name, moves.EndMove(move=move)):
                    if name in self.copies and self.copies[name][0].move == move:
                        del self.copies[name]
                case states.Dismiss(name):
                    self.rearrange(self.topology.left(name))
                case states.HoldShard(shard_id):
                    self._tell(Held(shard_id, bytes(32)))
                case states.SendOrder(name, moves.CompleteCopy(shard_id, move)):
                    del self.copies[name]
                    self._tell(states.Reported(name, moves.Arrived(shard_id, move)))
                case states.Rearrange(move):
                    self.rearrange(self.topology.moved(move))
