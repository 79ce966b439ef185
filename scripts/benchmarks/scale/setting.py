"""The parameters and the results of a run of the model."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple


class Setting(NamedTuple):
    """A cluster with a shard and a gateway for each slave, and its load."""

    load: str
    slaves: int
    users: int
    backlog: int
    """The pending transactions of all shards together. `users` is a total, too."""
    warm: int
    """The epochs before those that count."""
    epochs: int
    round_trip_ms: float
    is_scaled: bool = True
    """Whether its cores are reference cores, and not this machine's."""
    min_epoch_ms: int | None = None
    """For a dapp's chain, instead of the default of `new-genesis`."""
    joining: int = 0
    """Further slaves, which start after the counted epochs. The autopilot may make a shard for each."""
    replicas: int = 1
    """The copies of each shard. With several, the master also waits as if its log were in etcd."""
    is_hurried: bool = True
    """Whether the run takes the shortcuts of `warming`."""


class Stage(NamedTuple):
    """A time in which a growing cluster had the same leaders."""

    since_s: float
    """The time since the further slaves were started."""
    shards: int
    per_s: float
    spread: int = 0
    """The contracts that the node had begun to spread by its end."""


class Modelled(NamedTuple):
    """The results of the counted epochs."""

    per_s: float
    wait_ms: float
    runs: float
    """The mean number of executions of a committed transaction."""
    busy: dict[str, list[float]]
    """By kind of process, the share of the time for which each has worked."""
    blocks: list[int]
    """The transactions of every block, also of those that don't count."""
    has_repeated: bool
    """Whether any user has sent a second transaction."""
    metrics: dict[str, float]
    """What the node's counters and histograms have gained, summed over processes and shards."""
    last_block: int = 0
    """The number of the last block that counts."""
    cpu_s: float = 0
    """The real CPU time of the run."""
    stages: Sequence[Stage] = ()
    """If further slaves have joined: the time before, and then each one in which every shard had its own slave."""
    waiting: str = ""
    """The autopilot's reason for not splitting again, if it didn't use all slaves."""
    spread: int = 0
    """The contracts that the node has spread by itself."""

    @property
    def slaves_cpu_us(self) -> float:
        """The time of all slaves for a transaction."""
        return 1e6 * sum(self.busy["slave"]) / self.per_s


PREFETCHED_BLOCKS: Final = 3
"""The producer's last blocks don't count for the follower. While it executes them, it has nothing left to fetch."""


class CaughtUp(NamedTuple):
    """The results of a follower's import of the counted blocks."""

    per_s: float
    busy: dict[str, list[float]]
    """By kind of process, the share of the time for which each of the follower's has worked."""
    serving_us: dict[str, float]
    """By kind of process, the producer's time for each transaction that it has served."""
