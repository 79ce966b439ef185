"""A further cluster of a simulation, with a master, shards and a network of its own. Its processes crash, too."""

from functools import partial
from random import Random

from quarkparsec.primitives.effects import STOPPED
from quarkparsec.root.states import LinkDown, LinkUp
from quarkparsec.shard.events import SplitDatabase, SplitPool
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.states import Settling, Splitting
from tests.serializability.violation import require
from tests.simulation.clusters.node import Node
from tests.simulation.disk import Disk
from tests.simulation.faults import Faults
from tests.simulation.halves import SplitDriver
from tests.simulation.harness import VirtualClock, boot_shard, first_disks
from tests.simulation.network import Network
from tests.simulation.process import Process
from tests.simulation.world import World


class Cluster:
    """To its processes, this is the world. The clock, the faults and the random numbers are those of `simulation`."""

    reads = World.reads

    def __init__(self, simulation, name, sources, trusted=None, disks=None):
        """`disks`: the master's and the shards', unless it begins at genesis."""
        self._simulation = simulation
        self.network, self._split_driver = Network(self), SplitDriver(self)
        self.node = Node(simulation, self, name, sources, trusted)
        root, shards = disks or first_disks(simulation.genesis)
        self.master = Process(self, f"{name} master", Disk(root), self.node.boot)
        self.shards = {}
        self._restart_soon(self.master)
        for shard_id, store in enumerate(shards):
            self.add_shard(shard_id, Disk(store))

    def __getattr__(self, name):
        return getattr(self._simulation, name)

    def at(self, at_ms, act):
        """What happens here doesn't shorten the phase with faults."""
        self._simulation.watch(at_ms, act)

    def add_shard(self, shard_id, disk):
        boot = partial(boot_shard, self._simulation.genesis, shard_id)
        self.shards[shard_id] = Process(self, f"{self.node.name} shard {shard_id}", disk, boot)
        self._restart_soon(self.shards[shard_id])

    def has_applied(self, block):
        """Whether the master and all shards are at a root block. Asking lets dormant ones catch up."""
        for process in self.shards.values():
            process.dormancy.catch_up()
        machines = [process.machine for process in self.shards.values()]
        return (
            len(machines) == block.shard_count
            and all(machines)
            and all(each.root_head.root_hash == block.hash for each in machines)
            and not any(isinstance(each.state, Splitting | Settling) for each in machines)
        )

    def step(self, process, event):
        if process.runner is None:
            return
        if self.random.random() >= self.faults.crash:
            process.step(event)
            return
        process.crash(power_cut=self.random.random() < self.faults.power_cut)
        self._restart_soon(process, self.random.choice((1, 20, 2_000)))
        self._notify_master(process, LinkDown)

    def disk_delay_ms(self, _):
        return self.random.randint(0, self.faults.disk_ms_max)

    def stopwatch(self):
        return STOPPED

    def announced(self, process, effect):
        if isinstance(effect, SplitDatabase):
            self._split_driver.divide(process, effect)
        elif isinstance(effect, SplitPool):
            self._split_driver.split_pool(process, effect)
        else:
            self.node.announced(effect)

    def stepped(self, process):
        """A shard shows only what its root chain has."""
        machine = process.machine
        if isinstance(machine, ShardMachine) and machine.root_head.epoch:
            summary = self.node.chain.require(machine.root_head.epoch).summaries[machine.shard_id]
            require(
                machine.shard_state.root == summary.shard_header().state_root,
                "a follower's state is another",
            )

    def _restart_soon(self, process, within_ms=50):
        def restart():
            process.start()
            self._notify_master(process, LinkUp)

        self.at(self.now_ms + self.random.randint(1, within_ms), restart)

    def _notify_master(self, process, kind):
        master = self.master.machine
        for shard_id, each in self.shards.items():
            if (
                each is process
                and master
                and shard_id < len(master.shards)
                and self.faults.links_tell
            ):
                self.master.step(kind(shard_id))


class NetworkSimulation(VirtualClock):
    """The clock, faults and network that several clusters share. Their sources are each other, or scripts."""

    has_liar = True

    def __init__(self, genesis, seed=0, faults=None):
        super().__init__()
        self.genesis, self.random, self.faults = genesis, Random(seed), faults or Faults()
        self.nodes, self.network = {}, Network(self)
        self.shown_blocks = []

    def watch(self, at_ms, act):
        """Schedule `act` for the time `at_ms`. Unlike in `World`, no events are counted, so this is `at`."""
        self.at(at_ms, act)

    def shown(self, _, block):
        self.shown_blocks.append(block)

    def run(self, holds, limit_ms=120_000):
        """Until `holds`, which must happen within the time."""
        deadline_ms = self.now_ms + limit_ms
        while not holds():
            require(self.now_ms <= deadline_ms, f"no liveness: {self._complaints()}")
            self._next()

    def run_for(self, duration_ms):
        end_ms = self.now_ms + duration_ms
        self.run(lambda: self.now_ms >= end_ms)

    def _complaints(self):
        return {
            name: node.complaints[-1:]
            for name, node in self.nodes.items()
            if isinstance(node, Node)
        }
