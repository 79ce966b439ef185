"""Divides a machine's cores among the slaves and the gateway processes of a new cluster.

The division is the fastest for wallets, whose requests need a little more CPU time in the gateways than in the
slaves. So each kind gets about half. But a slave needs a shard, and the slave with the most shards limits the speed.
Slaves may therefore get two thirds of the cores. Gateways still get half then, and the two kinds share some: wallets
leave slaves partly idle, and batches do the same to gateways. The master needs little, and gets no core of its own.
"""

import math
from collections.abc import Iterator
from typing import Final, NamedTuple

from cluster.configuration.cluster_file import GATEWAY_PROCESSES_MAX, ClusterConfig
from cluster.local.directory.shape import SLAVES
from cluster.local.sizing.break_even import BREAK_EVEN_CORES
from quarkparsec.codec.plurals import counted

SLAVES_MAX: Final = 64
"""The slaves of a new cluster on one machine. Each slave has a connection to every other one."""

USUAL_SHARDS: Final = 4
"""The shards of a new chain, on a machine on which shards pay."""

SMALL_MACHINE_CORES: Final = 2
"""With so many cores or fewer, a cluster has the smallest layout: two slaves, and one gateway process."""

GATEWAY_SHARE: Final = 0.55
"""The gateways' part of the CPU time that a wallet's transaction needs, with its reads and its estimate."""

GATEWAYS_PER_SLAVE_MAX: Final = 2
"""Two gateway processes serve all the wallets of one busy slave. Further ones would take only memory."""


class Choice(NamedTuple):
    """The processes of a new cluster."""

    slaves: int
    gateways: int
    """The number of gateway processes behind the first client port."""


def choose(cores: int, shards: int, replicas: int = 1, slaves: int | None = None) -> Choice:
    """Return the numbers of slaves and gateway processes for `cores`. `slaves` is the user's choice, if any."""
    if slaves is None:
        slaves = max(replicas, _fastest_slave_count(cores, shards))
    return Choice(slaves, _gateway_count(cores, slaves, replicas))


def shards_for(cores: int) -> int:
    """Return the largest number of shards for which `cores` allow one slave each."""
    counts = (1 << power for power in range(SLAVES_MAX.bit_length()))
    return max(shards for shards in counts if _fastest_slave_count(cores, shards) == shards)


def describe(config: ClusterConfig, cores: int, shards: int) -> Iterator[str]:
    """Yield the lines that describe a new cluster's processes, with advice if it has too few shards for its cores."""
    slaves = counted(len(config.slaves), "slave")
    gateways = counted(len(config.gateway_names), "gateway")
    yield (
        f"A new cluster: {slaves} and {gateways}, on {counted(cores, 'core')}. "
        f"--slaves and --gateways set their numbers."
    )
    enough = shards_for(cores)
    if _do_shards_pay(cores) and shards < enough:
        how = (
            "the producer's operator can run quarkparsec reshard"
            if config.follow
            else f"start a new chain with --shards {enough}, or run quarkparsec reshard and quarkparsec run-slave"
        )
        yield f"With {counted(shards, 'shard')}, some of these cores stay idle. For more, {how}."


def default_shards(cores: int) -> int:
    """Return the shards of a new chain on a machine with `cores`. Too few can be mended, but too many can't."""
    return USUAL_SHARDS if _do_shards_pay(cores) else 1


def small_machine_notes(shards: int, cores: int) -> Iterator[str]:
    """Yield a note if `cores` are too few for several shards to be clearly faster than one."""
    if BREAK_EVEN_CORES is None or _do_shards_pay(cores):
        return
    advice = (
        "If the chain will run on so few, --shards 1 is about as fast or faster"
        if shards > 1
        else f"If the chain will get more, or several machines, choose --shards {USUAL_SHARDS}"
    )
    yield (
        f"Note: shards pay from about {BREAK_EVEN_CORES} cores on, and this machine has {cores}. {advice}; "
        "quarkparsec reshard doubles the shards later"
    )


def _do_shards_pay(cores: int) -> bool:
    return cores >= (BREAK_EVEN_CORES or math.inf)


def _gateway_count(cores: int, slaves: int, replicas: int = 1) -> int:
    # Each further replica brings a gateway of its own, a master and an etcd member.
    theirs = max(cores - slaves, cores // 2) // replicas
    return max(1, min(theirs, GATEWAYS_PER_SLAVE_MAX * slaves, GATEWAY_PROCESSES_MAX))


def _fastest_slave_count(cores: int, shards: int) -> int:
    """Return the fewest slaves that give the highest rate from wallets, and with that the highest from batches."""

    def rates(slaves: int) -> tuple[float, float]:
        of_slaves = shards / math.ceil(shards / slaves) / (1 - GATEWAY_SHARE)
        return min(of_slaves, _gateway_count(cores, slaves) / GATEWAY_SHARE), of_slaves

    most = min(shards, SLAVES_MAX, max(SLAVES, 2 * cores // 3))
    return max(range(min(shards, SLAVES), most + 1), key=rates)
