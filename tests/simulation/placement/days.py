"""Seeded days of changing load, with hosts that reboot, are lost, return and join. A checker watches every step."""

from collections import Counter
from random import Random

from quarkparsec.replication.placement.autopilot import Split
from tests.replication.moves.topologies import on_hosts
from tests.simulation.checker import require
from tests.simulation.placement.world import Load, World

MAX_SHARDS = 16
PERIOD_S = 3 * 3_600
"""Something happens once in this time."""
CALM_S = 420
"""After so long without a step, the cluster has settled, unless the load still shifts its leaders."""


class Days(World):
    def __init__(self, seed):
        chance = Random(seed)
        sizes = [chance.randint(1, 2) for _ in range(7)]
        slaves = on_hosts(*sizes, zones=chance.choice(["", "xyzxyzx"]))
        first = sum(sizes[:4])
        self._spare, self._left, self._since_s = slaves[first:], set(), {}
        super().__init__(slaves[:first], chance.choice([2, 4, 16]), 3, MAX_SHARDS, seed)
        self.load = Load(is_backlog=True, hot_pool=True)  # while most slaves are still idle

    def live(self, days):
        self.run(CALM_S)
        events = [self._change_load] * 6 + [
            self._reboot,
            self._reboot,
            self._lose_or_return,
            self._add,
        ]
        for _ in range(days * 86_400 // PERIOD_S):
            end_s = self.now_s + PERIOD_S
            self.chance.choice(events)()
            while self.run(CALM_S):
                require(self.now_s < end_s, "the cluster doesn't settle")
            self._check_settled()
            self.run(end_s - self.now_s, 200 if self.load.is_backlog else 1_200)

    def begin(self, step):
        if isinstance(step, Split):
            divides = not (self.load.hot_pool or self.load.one_sender)
            require(self.load.is_backlog and divides, "a split doesn't help")
            require(self.topology.shard_count < len(self.present), "a split has no slave to use")
            require(step.shard_count <= MAX_SHARDS, "a split passes the maximum")
            self._left.clear()
        elif (host := step.source[0]) in self.down:
            require(self.now_s >= self._since_s[host] + 300, "a host is replaced during a reboot")
        super().begin(step)

    def rearrange(self, topology):
        for shard_id, (old, new) in enumerate(
            zip(self.topology.groups, topology.groups, strict=False)
        ):
            pairs = zip(self._after_a_loss(old), self._after_a_loss(new), strict=True)
            require(
                all(before <= after for before, after in pairs),
                "a move lowers what a shard survives",
            )
            for kind, count in ("leader", 1), ("replica", 3):
                before, after = (
                    {(shard_id, kind, it) for it in one.replicas[:count]} for one in (old, new)
                )
                require(not (after - before) & self._left, "a shard moves back and forth")
                self._left |= before - after
        super().rearrange(topology)

    def _after_a_loss(self, group):
        """The replicas that are left without the worst host, and without the worst zone."""
        slaves = [self.topology.slave(it) for it in group.replicas if it[0] not in self.down]
        for places in [it.host for it in slaves], [it.zone or it.host for it in slaves]:
            yield len(places) - max(Counter(places).values())

    def _change_load(self):
        flip = self.chance.random
        hot_shard = self.chance.choice([None, 0, 1, 2, 3])
        self.load = Load(flip() < 0.7, hot_shard, flip() < 0.3, flip() < 0.15)

    def _switch_off(self):
        host = self.chance.choice(self.present)[0]
        self.down.add(host)
        self._since_s[host] = self.now_s
        if self.chance.random() < 0.3:
            self.change_master()
        return host

    def _reboot(self):
        host = self._switch_off()
        self.run(self.chance.randrange(10, 280))
        self.down.remove(host)

    def _lose_or_return(self):
        self._left.clear()
        if self.down:
            self.down.clear()
        else:
            self._switch_off()

    def _add(self):
        if new := [each for each in self._spare if each.host == self._spare[0].host]:
            self._spare = self._spare[len(new) :]
            self._left.clear()
            self.join(*new)

    def _check_settled(self):
        slaves = [self.topology.slave(each) for each in self.present]
        zones = {each.zone or each.host for each in slaves}
        for group in self.topology.groups:
            own = [each for each in slaves if each.name in group.replicas]
            require(len({each.host for each in own}) == 3, "a shard lacks a replica")
            apart = len({each.zone or each.host for each in own})
            require(apart == min(3, len(zones)), "replicas share a zone")
        if self.topology.shard_count >= len(slaves):
            require(all(map(self.topology.held_by, self.present)), "a slave stays empty")
        elif self.load.is_backlog:
            require(self.load.hot_pool or self.load.one_sender, "slaves stay idle under a backlog")
