"""Topologies on several hosts, in short."""

from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology


def on_hosts(*counts, zones=""):
    """Slaves a0, a1, … on host a, b0, … on host b, and so on. Each letter of `zones` is a host's zone."""
    return tuple(
        SlavePlace(f"{host}{each}", host, each, zones[at : at + 1])
        for at, (host, count) in enumerate(zip("abcdefgh", counts, strict=False))
        for each in range(count)
    )


def placed(slaves, *groups):
    return Topology(1, slaves, tuple(ShardGroup(1, each[0], tuple(each)) for each in groups))
