"""The addresses of masters and of etcd's members, as cluster.json has them now.

A host that takes the place of a lost one has another address, and the launchers write that into their cluster.json
(cluster/hosts/addresses.py). Running processes take only these addresses from the changed file. Those of slaves are
in the topology.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from pathlib import Path
from typing import Final, Protocol

from cluster.configuration.cluster_file import ClusterConfig, load_config
from cluster.disk.watched import version_of
from quarkparsec.errors import QuarkparsecError


class AddressBook:
    """The hosts that one configuration file names. Any thread may ask."""

    def __init__(self, path: Path) -> None:
        self._path: Final = path
        self._read: tuple[object, Mapping[str, str]] = (None, {})
        """The version of the file that was read last, and the hosts of the last valid one."""

    def host(self, name: str, before: str) -> str:
        """Where a process is now; `before` if the file doesn't say."""
        with contextlib.suppress(OSError, QuarkparsecError):  # a mistake in the file stops nothing
            version = version_of([self._path])
            if version != self._read[0]:
                self._read = version, self._read[1]
                self._read = version, hosts_of(load_config(self._path))
        return self._read[1].get(name, before)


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
    """The host of each master, slave, gateway and member of etcd, by its name."""
    found = {one.name: one.host for one in (*config.masters, *config.slaves, *config.gateways)}
    if config.etcd is not None:
        members = zip(config.etcd.names, config.etcd.endpoints, strict=True)
        found |= {name: endpoint.host for name, endpoint in members}
    return found
