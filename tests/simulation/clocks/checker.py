"""What a producer and its follower promise about time. The checker knows the true time, which no master does."""

from tests.serializability.violation import require

AHEAD_S_MAX = 35
"""A producer follows a step of 30 seconds, and a little more as time passes."""
DRIFT_S = 60


class TimeChecker:
    """Looks at one world after each of its steps."""

    def __init__(self, world):
        self._world = world
        self.made_s = {0: 0}
        """The true time of each block."""
        self.is_producer_misled = self.is_follower_misled = False
        """Whether an operator has confirmed a time that is wrong."""
        self._last = None

    def look(self):
        world = self._world
        producer, true_s = world.producer, world.true_ms // 1_000
        head = producer.chain.head().header
        if head.number not in self.made_s:
            self.made_s[head.number] = true_s
            self._check_new(head.timestamp, true_s)
        shown_s = world.follower.chain.head().header.timestamp
        is_in_time = shown_s <= true_s + DRIFT_S or self.is_follower_misled
        require(is_in_time, "a follower shows a block from the future")
        for cluster in (producer, world.follower):
            self._check_kept(cluster, true_s)
            is_wrong = abs(cluster.host.error_ms) > 2_000 * DRIFT_S and not self.is_producer_misled
            require(cluster.warning or not is_wrong, "a wrong clock gives no warning")

    def check_calm(self):
        """All clocks have been right for a while."""
        world = self._world
        head = world.producer.chain.head()
        late_s = world.true_ms // 1_000 - head.header.timestamp
        is_well = late_s <= 2 * world.heartbeat_s and not world.producer.warning
        require(
            is_well, f"the producer needs an operator: {late_s} s late, {world.producer.warning}"
        )
        is_well = world.follower.chain.head() == head and not world.follower.warning
        require(is_well, f"the follower needs an operator: {world.follower.warning}")

    def check_pruned(self):
        """Both clusters have run for longer than the window."""
        world = self._world
        for cluster in (world.producer, world.follower):
            age_s = world.true_ms // 1_000 - self.made_s[cluster.chain.first_kept()]
            require(age_s <= 1.2 * world.retention.seconds, "old blocks stay")

    def _check_new(self, time_s, true_s):
        producer = self._world.producer
        is_in_time = time_s <= true_s + AHEAD_S_MAX or self.is_producer_misled
        require(is_in_time, "a block is from the future")
        last, self._last = self._last, (producer.starts, producer.host.now_ms // 1_000, time_s)
        if last is not None and last[0] == producer.starts:
            passed_s = self._last[1] - last[1]
            require(time_s - last[2] >= 0.8 * passed_s - 2, "the chain's time stands still")

    def _check_kept(self, cluster, true_s):
        """A step that was followed may cost its length, and a start a hundredth of the window."""
        if first := cluster.chain.first_kept():
            age_s = true_s - self.made_s[first - 1]
            is_old = age_s >= 0.99 * self._world.retention.seconds - AHEAD_S_MAX
            require(is_old, f"a young block is pruned: {age_s} s old")
