"""One run of the benchmark: its load, its processes, and how many clients keep them busy."""

import math
from enum import StrEnum
from typing import Final, NamedTuple

from benchmarks.distant.hosts import HOSTS
from benchmarks.ordinary.deployed import DeployedTraffic, traffic_of
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS, Load, Traffic
from cluster.local.sizing.choice import USUAL_SHARDS, choose, shards_for
from quarkparsec.limits import OSAKA_BLOCK_GAS_MAX

FREE_PACE_MS: Final = 100
"""With blocks so often, and with the most gas that Osaka allows, a shard has more gas than a core can use."""
WALLETS_PER_SLAVE: Final = 400
WALLETS_MAX: Final = 2_000
"""A wallet has a connection, and a port takes 2,048."""
REQUESTS_PER_GATEWAY: Final = {"batches": 4, "single": 32}
"""The requests in flight that keep a gateway busy, by style."""


class Style(StrEnum):
    """How the transactions arrive."""

    BATCHES = "batches"
    SINGLE = "single"
    WALLETS = "wallets"


class Shape(NamedTuple):
    """The processes of a cluster."""

    slaves: int
    shards: int
    gateways: int
    cores: int | None = None
    """The cores that all its processes share. With None, every process has one."""
    replicas: int = 1
    followers: int = 0
    """Further clusters of this shape, which follow the first."""
    round_trip_ms: int | None = None
    """If this is given, the slaves are divided among three hosts that are so far apart."""

    @property
    def processes(self) -> int:
        """The processes that can be busy at once, with those of the followers."""
        # Beside one gateway, the master needs little. Standby masters and etcd together need less than a core.
        own = self.slaves + self.gateways + (self.gateways > 1) + (self.replicas > 1)
        return min(own, self.cores or own) * (1 + self.followers)


ONE_SHARD: Final = Shape(slaves=1, shards=1, gateways=1)


def shape_of_slaves(slaves: int, gateways: int | None = None) -> Shape:
    """Return a cluster with a shard for each slave if there can be so many, and by default half as many gateways."""
    shards = 1 << (slaves - 1).bit_length()
    return Shape(slaves, shards, gateways or math.ceil(slaves / 2))


def shape_of_cores(cores: int) -> Shape:
    """Return the cluster that the launcher chooses for `cores`, with the usual shards or as many as it advises."""
    shards = max(USUAL_SHARDS, shards_for(cores))
    slaves, gateways = choose(cores, shards)
    return Shape(slaves, shards, gateways, cores)


def on_distant_hosts(shape: Shape, round_trip_ms: int) -> Shape:
    """Return `shape` on three hosts, each with a gateway, a replica of every shard, and equally many slaves."""
    slaves = HOSTS * math.ceil(shape.slaves / HOSTS)
    return shape._replace(
        slaves=slaves, gateways=HOSTS, replicas=HOSTS, round_trip_ms=round_trip_ms
    )


class Setting(NamedTuple):
    """Everything that decides what a run measures."""

    name: str
    """The name of the load."""
    style: Style
    shape: Shape = ONE_SHARD
    is_anvil: bool = False
    """Whether anvil takes the place of one shard."""
    factor: int | None = None
    """By how much time is slowed. With None, by as much as this machine needs."""
    seconds: float = 4
    """The time that is counted, after the rate has settled."""
    min_epoch_ms: int | None = FREE_PACE_MS
    gas_limit: int | None = OSAKA_BLOCK_GAS_MAX
    """With None, the pace and the gas limit are those of `new-genesis`."""
    commit: str | None = None
    """The commit whose node runs. With None, the present code."""
    backlog: int | None = None
    """The transactions that wait for a block, or the wallets. With None, enough to keep the slaves busy."""

    @property
    def load(self) -> Load:
        return LOADS[self.name]

    @property
    def waiting(self) -> int:
        """The most transactions that wait for a block. A wallet has at most one."""
        if self.backlog is None and self.style is Style.WALLETS:
            return min(WALLETS_MAX, WALLETS_PER_SLAVE * self.shape.slaves)
        return self.backlog or self.load.backlog_for(self.shape.shards)

    @property
    def processes(self) -> int:
        """The node's processes that can be busy at once. In earlier releases, wallets' estimates add sandboxes."""
        has_sandboxes = self.style is Style.WALLETS and not self.shape.cores and bool(self.commit)
        return self.shape.processes + has_sandboxes * min(6, self.shape.slaves // 2)

    @property
    def senders(self) -> int:
        """The client processes. In true time, one makes the small requests that two gateways can answer."""
        is_light = self.style is Style.BATCHES or self.factor != 1
        return 1 if is_light else math.ceil(self.shape.gateways / 2)

    def traffic(self) -> Traffic | DeployedTraffic:
        """Return the load's transactions, which are the same for every style. Users have about one waiting."""
        count = self.backlog or self.load.backlog_for(self.shape.shards)
        users = addresses(self.load.users or count)
        return traffic_of(self.load, self.shape.shards, users, self.min_epoch_ms, self.gas_limit)
