"""Starts the cluster of a run as a user would, with its followers. Or else anvil."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from pathlib import Path
from typing import NamedTuple

from benchmarks.anvil.program import find_anvil, install_anvil, running_anvil
from benchmarks.distant.hosts import HOSTS, running_hosts
from benchmarks.distant.namespaces import Network
from benchmarks.growth.setting import Setting, Shape
from benchmarks.local_cluster import Node, running_cluster


class Nodes(NamedTuple):
    """The running nodes of a run."""

    entries: Sequence[Node]
    """The producer's ports for clients, each with the processes of its host."""
    followers: Sequence[Node] = ()
    far_apart: Callable[[], AbstractContextManager[None]] = nullcontext
    """Delays the packets between the hosts, during a `with` block."""

    @property
    def processes(self) -> Mapping[str, int]:
        """The producer's processes. Their names are the same on all hosts only if their jobs are."""
        return {
            f"{name}@{number}": pid
            for number, host in enumerate(self.entries)
            for name, pid in host.processes.items()
        }


def network_of(shape: Shape) -> AbstractContextManager[Network | None]:
    """Return the network of distant hosts, if `shape` has any. Clients must be started within it."""
    return nullcontext() if shape.round_trip_ms is None else Network(HOSTS)


@contextmanager
def running_nodes(
    setting: Setting, genesis: bytes, code: Path, network: Network | None
) -> Iterator[Nodes]:
    """Run the nodes of `setting` from the folder `code`. Raises Unavailable."""
    shape = setting.shape
    if setting.is_anvil:
        with running_anvil(find_anvil() or install_anvil(), genesis) as anvil:
            yield Nodes([anvil])
    elif network is not None:
        true_ms = (shape.round_trip_ms or 0) * (setting.factor or 1)
        with running_hosts(network, genesis, shape.slaves // HOSTS, code) as hosts:
            yield Nodes(hosts, far_apart=lambda: network.delayed(true_ms))
    else:
        with ExitStack() as running:

            def start(*flags: str) -> Node:
                flags += ("--gateways", str(shape.gateways), "--replicas", str(shape.replicas))
                cluster = running_cluster(None, shape.slaves, *flags, genesis=genesis, code=code)
                return running.enter_context(cluster)

            producer = start()
            followers = [start("--follow", producer.url) for _ in range(shape.followers)]
            yield Nodes([producer], followers)
