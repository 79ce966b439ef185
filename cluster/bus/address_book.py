"""The masters, gateways and etcd members, as cluster.json has them now.

Hosts come and go, and the launchers write that into their cluster.json (cluster/master/consensus/roster.py). Running
processes take only from the changed file which of these there are, and where. Slaves are in the topology.
"""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Final, Protocol

from cluster.configuration.cluster_file import ClusterConfig, load_config
from cluster.disk.watched import version_of
from quarkparsec.errors import QuarkparsecError


class AddressBook:
    """The hosts that one configuration file names. Any thread may ask."""

    def __init__(self, path: Path) -> None:
        self._path: Final = path
        self._read: tuple[object, ClusterConfig | None] = (None, None)
        """The version of the file that was read last, and the last valid contents."""

    def config(self) -> ClusterConfig | None:
        """The last valid contents of the file."""
        with contextlib.suppress(OSError, QuarkparsecError):  # a mistake in the file stops nothing
            version = version_of([self._path])
            if version != self._read[0]:
                self._read = version, self._read[1]
                self._read = version, load_config(self._path)
        return self._read[1]

    def host(self, name: str, before: str) -> str:
        """Where a process is now; `before` if the file doesn't say."""
        config = self.config()
        return before if config is None else hosts_of(config).get(name, before)


class Place(Protocol):
    """Where a process listens."""

    @property
    def host(self) -> str: ...

    @property
    def port(self) -> int: ...


class PresentPlace:
    """A `Place` that follows its process to another host."""

    def __init__(self, book: AddressBook, name: str, first: Place) -> None:
        self.name: Final = name
        self.port: Final = first.port
        self._book: Final = book
        self._first_host: Final = first.host

    @property
    def host(self) -> str:
        return self._book.host(self.name, self._first_host)


def hosts_of(config: ClusterConfig) -> dict[str, str]:
    """The host of each master, slave, gateway and etcd member, by its name. Vacant ones have none."""
    found = {one.name: one.host for one in (*config.masters, *config.slaves, *config.gateways)}
    if config.etcd is not None:
        members = zip(config.etcd.names, config.etcd.endpoints, strict=True)
        found |= {name: endpoint.host for name, endpoint in members}
    return {name: host for name, host in found.items() if name not in (config.vacant or ())}
