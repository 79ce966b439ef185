"""Address book: the current hosts of the masters, gateways and etcd members, reloaded from cluster.json.

When hosts join or leave, the launchers update their cluster.json (cluster/master/consensus/roster.py). Running
processes reload only the list of these processes and their addresses. Slaves are in the topology.
"""

import contextlib
from pathlib import Path
from typing import Final, Protocol

from cluster.configuration.cluster_file import ClusterConfig, load_config
from cluster.disk.watched import version_of
from quarkparsec.errors import QuarkparsecError


class AddressBook:
    """The hosts that one configuration file names. Thread-safe."""

    def __init__(self, path: Path) -> None:
        self._path: Final = path
        self._read: tuple[object, ClusterConfig | None] = (None, None)
        """The version of the file that was read last, and the last valid contents."""

    def config(self) -> ClusterConfig | None:
        """Return the file's last valid contents, reloading it if it has changed. None if it has never been valid."""
        with contextlib.suppress(OSError, QuarkparsecError):  # a mistake in the file stops nothing
            version = version_of([self._path])
            if version != self._read[0]:
                self._read = version, self._read[1]
                self._read = version, load_config(self._path)
        return self._read[1]

    def host(self, name: str, before: str) -> str:
        """Return the current host of the process `name`, or `before` if the file doesn't list it."""
        config = self.config()
        return before if config is None else hosts_of(config).get(name, before)


class Place(Protocol):
    """Where a process listens."""

    @property
    def host(self) -> str: ...

    @property
    def port(self) -> int: ...


class CurrentPlace:
    """A `Place` whose host is looked up on each use, because the process may move."""

    def __init__(self, book: AddressBook, name: str, first: Place) -> None:
        self.name: Final = name
        self.port: Final = first.port
        self._book: Final = book
        self._first_host: Final = first.host

    @property
    def host(self) -> str:
        return self._book.host(self.name, self._first_host)


def hosts_of(config: ClusterConfig) -> dict[str, str]:
    """Return the host of each master, slave, gateway and etcd member, by name. Vacant ones are left out."""
    found = {
        process.name: process.host
        for process in (*config.masters, *config.slaves, *config.gateways)
    }
    if config.etcd is not None:
        members = zip(config.etcd.names, config.etcd.endpoints, strict=True)
        found |= {name: endpoint.host for name, endpoint in members}
    return {name: host for name, host in found.items() if name not in (config.vacant or ())}
