"""A producer and a follower from one seed. Each mishap befalls their clocks once, in any order.

Last, an operator confirms a wrong clock. The chain is then ahead for good, and must still go on and lose nothing.
"""

from random import Random

from quarkparsec.chain.signed import SignedBlock
from quarkparsec.root.retention import Retention
from tests.serializability.violation import require
from tests.simulation.clocks.checker import TimeChecker
from tests.simulation.clocks.hosts import Host, IdleCluster
from tests.simulation.scenery import genesis_of

YEAR_2026_MS = 1_767_225_600_000
HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
YEAR_MS = 365 * DAY_MS
JUMPS_MS = (300_000, HOUR_MS, 20 * DAY_MS, YEAR_MS, 40 * YEAR_MS)


class ClockWorld:
    """One run."""

    heartbeat_s = 10
    retention = Retention(32, 1_200)

    def __init__(self, seed):
        self.random, self.true_ms = Random(seed), YEAR_2026_MS
        self._checker = TimeChecker(self)
        self.found(genesis_of(1, 50, 1_000 * self.heartbeat_s))

    def found(self, genesis):
        """Make both clusters, which aren't started yet."""
        self.genesis = genesis
        self.producer, self.follower = IdleCluster(self), IdleCluster(self, ("producer",))
        self._clusters = self.producer, self.follower

    def run(self):
        for cluster in self._clusters:
            cluster.start()
        self._pass(self.retention.seconds + 60)
        self._checker.check_pruned()
        mishaps = [
            self._jump_ahead,
            self._jump_back,
            self._jump_and_restart,
            self._jump_on_the_follower,
            self._creep,
            self._suspend,
            self._pause,
            self._start_with_a_wrong_clock,
            self._fail_over,
            self._freeze,
        ]
        for mishap in self.random.sample(mishaps, len(mishaps)):
            mishap()
            self.producer.host.error_ms = self.follower.host.error_ms = 0
            self._pass(60)
            self._checker.check_calm()
        self._pass(self.retention.seconds + 60)
        self._checker.check_pruned()
        self._confirm_a_wrong_clock()

    def _pass(self, seconds):
        end_ms = self.true_ms + 1_000 * seconds
        while self.true_ms < end_ms:
            self.true_ms += self.random.randint(2_000, 5_000)
            for cluster in self._clusters:
                cluster.look()
            self.pass_blocks_on()
            self._checker.look()

    def pass_blocks_on(self):
        head, machine = self.producer.chain.head_number(), self.follower.machine
        first = machine.importer.tip(machine.head).number + 1
        blocks = [self.producer.chain.require(each) for each in range(first, head + 1)]
        if blocks:
            batch = [SignedBlock(each, (), None) for each in blocks]
            self.follower.ask(machine.importer.add, machine.head, batch, head)

    def _jump(self, cluster, sign):
        cluster.host.error_ms = sign * self.random.choice(JUMPS_MS)
        self._pass(self.random.choice((5, 30, 120)))

    # --- mishaps

    def _jump_ahead(self):
        self._jump(self.producer, 1)

    def _jump_back(self):
        self.producer.host.error_ms = -self.random.choice(JUMPS_MS)
        self._pass(60)

    def _jump_and_restart(self):
        self.producer.host.error_ms = self.random.choice((HOUR_MS, 20 * DAY_MS))
        self._pass(20)
        self.producer.start()
        self._pass(30)

    def _jump_on_the_follower(self):
        self._jump(self.follower, self.random.choice((1, -1)))

    def _creep(self):
        """Each step alone would be followed."""
        for _ in range(10):
            self.producer.host.error_ms += 20_000
            self._pass(3)

    def _suspend(self):
        asleep_ms = self.random.choice(JUMPS_MS[:4])
        self.true_ms += asleep_ms
        for cluster in self._clusters:
            cluster.host.asleep_ms += asleep_ms

    def _pause(self):
        self.true_ms += self.random.choice((HOUR_MS, 20 * DAY_MS, 150 * DAY_MS))
        for cluster in self._clusters:
            cluster.host = Host(self)
            cluster.start()

    def _start_with_a_wrong_clock(self):
        for error_ms in (YEAR_MS, -self.random.choice(JUMPS_MS)):
            self.producer.host = Host(self)
            self.producer.host.error_ms = error_ms
            self.producer.start()
            self._pass(60)

    def _fail_over(self):
        for error_ms in (self.random.choice((HOUR_MS, 20 * DAY_MS)), -HOUR_MS, 0):
            host = Host(self)
            host.error_ms = error_ms
            self.producer.fail_over(host)
            self._pass(30)

    def _freeze(self):
        """Both are virtual machines that miss some time, and get it from NTP. Only the producer needs an operator."""
        missed_ms = self.random.choice(JUMPS_MS[:4])
        self.true_ms += missed_ms
        for cluster in self._clusters:
            cluster.host.booted_ms += missed_ms
        self._pass(30)
        self.producer.confirm()

    def _confirm_a_wrong_clock(self):
        producer, follower = self._clusters
        producer.host.error_ms, self._checker.is_producer_misled = YEAR_MS, True
        producer.look()
        producer.confirm()
        self._pass(30)
        producer.host.error_ms = 0
        producer.start()
        self._pass(120)
        require(follower.warning and producer.warning, "a wrong clock gives no warning")
        self._checker.is_follower_misled = True
        follower.confirm()
        self._pass(60)
        for cluster in self._clusters:
            cluster.start()
        self._pass(300)
        require(follower.chain.head() == producer.chain.head(), "the follower needs an operator")
