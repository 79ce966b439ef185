"""Divides a machine's cores among the slaves and the gateway processes of a new cluster.

Two thirds are for slaves, but a slave needs a shard, and the slave with the most shards sets the pace. Gateway
processes get the other cores, up to one for each slave. The master needs little, and gets no core of its own.
"""

from __future__ import annotations

import math
import sysconfig
from collections.abc import Iterator
from typing import Final, NamedTuple

from cluster.configuration.cluster_file import GATEWAY_PROCESSES_MAX, ClusterConfig
from cluster.local.directory.shape import SLAVES
from cluster.local.sizing.break_even import BREAK_EVEN_CORES
from quarkparsec.codec.plurals import counted

SLAVES_MAX: Final = 64
"""The slaves of a new cluster on one machine. Each slave has a connection to every other one."""

SMALL_MACHINE_CORES: Final = 2
"""With so many cores or fewer, a cluster has the smallest layout: two slaves, and a gateway inside the master."""


class Choice(NamedTuple):
    """The processes of a new cluster."""

    slaves: int
    gateways: int
    """Behind the first port for clients."""


def choose(cores: int, shards: int, replicas: int = 1, slaves: int | None = None) -> Choice:
    """The processes for so many cores. `slaves`: what the user has asked for, if anything."""
    if slaves is None:
        shards_of_each = math.ceil(shards / _room_for_slaves(cores))
        slaves = max(replicas, math.ceil(shards / shards_of_each))
    # Each further replica brings a gateway of its own, a master and an etcd member.
    left = (cores - slaves) // replicas
    return Choice(slaves, max(1, min(left, slaves, GATEWAY_PROCESSES_MAX)))


def shards_for(cores: int) -> int:
    """The most shards for which so many cores have room for a slave each."""
    return 1 << (_room_for_slaves(cores).bit_length() - 1)


def cores_for(slaves: int) -> int:
    """The fewest cores of which so many slaves take no more than their two thirds."""
    return math.ceil(3 * slaves / 2)


def describe(config: ClusterConfig, cores: int, shards: int) -> Iterator[str]:
    """The lines that tell what a new cluster has got, and how to get more if it has too few shards for its cores."""
    slaves = counted(len(config.slaves), "slave")
    gateways = counted(len(config.gateway_names), "gateway")
    yield (
        f"A new cluster: {slaves} and {gateways}, on {counted(cores, 'core')}. "
        f"--slaves and --gateways set their numbers."
    )
    enough = shards_for(cores)
    if cores > SMALL_MACHINE_CORES and shards < enough:
        how = (
            "the producer's operator can run quarkparsec reshard"
            if config.follow
            else f"start a new chain with --shards {enough}, or run quarkparsec reshard and quarkparsec run-slave"
        )
        yield f"With {counted(shards, 'shard')}, some of these cores stay idle. For more, {how}."


def small_machine_notes(shards: int, cores: int) -> Iterator[str]:
    """The line that tells whoever makes a chain that its shards won't pay on so many cores, if they won't."""
    if shards > 1 and cores < (BREAK_EVEN_CORES or 0):
        yield (
            f"Note: shards pay from about {BREAK_EVEN_CORES} cores on, and this machine has {cores}. If the chain "
            "will run on so few, --shards 1 is often faster; quarkparsec reshard doubles the shards later"
        )


def _room_for_slaves(cores: int) -> int:
    return min(max(SLAVES, 2 * cores // 3), SLAVES_MAX)


# Whether this Python was compiled with profile-guided optimisation (PGO), which makes the node faster.
#
# scripts/environment.py also runs this file in other interpreters, so it imports only the standard library.


def is_optimised() -> bool:
    """What the record of the interpreter's build says."""
    if sysconfig.get_config_var("Py_DEBUG"):
        return False
    # Debian and Ubuntu optimise their executable, but install the record of another build, the shared library's.
    is_debians = "deb_system" in sysconfig.get_scheme_names()
    return is_debians or "--enable-optimizations" in str(sysconfig.get_config_var("CONFIG_ARGS"))
