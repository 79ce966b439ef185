"""What a slave does for a dormant shard: it keeps the master's news, and lets the shard catch up for clients.

News travels over a connection, so it arrives in order or not at all. If it is lost, the connection has broken, and
the master notices a new one some time later.
"""

from quarkparsec.root.states import LinkUp
from quarkparsec.shard.head_log import HeadLog
from quarkparsec.shard.machine import ShardMachine

RECONNECT_MS_MAX = 2_000


class Dormancy:
    """The head log of one process, until that crashes."""

    def __init__(self, world, process):
        self._world, self._process = world, process
        self._log, self._arrival_ms = HeadLog(), 0

    @property
    def complete_until(self):
        """The last root block up to which the running shard has all its blocks."""
        machine = self._process.machine
        return self._log.epoch_of(machine) if self._is_alone else machine.root_head.epoch

    def catch_up(self):
        if self._is_alone and (commit := self._log.commit_for(self._process.machine)):
            self._process.step(commit)

    def send(self, master, news):
        world, process = self._world, self._process
        if not self._is_alone:
            return
        if world.network.is_lost(master.host, process.host):
            at_ms = world.now_ms + world.random.randint(1, RECONNECT_MS_MAX)
            master.at(at_ms, master.step, LinkUp(process.machine.shard_id))
            return
        at_ms = world.now_ms + world.random.randint(1, world.faults.delay_ms_max)
        self._arrival_ms = max(self._arrival_ms, at_ms)
        process.at(self._arrival_ms, self._arrive, news)

    @property
    def _is_alone(self):
        """Whether the process runs a shard that has no other replica."""
        return isinstance(self._process.runner, ShardMachine)

    def _arrive(self, news):
        self._log.take(news)
        if self._world.random.random() < self._world.reads:
            self.catch_up()
