"""One host's copy of the roster (cluster/master/consensus/roster.py), with which it keeps its cluster.json up to
date."""

import asyncio
from collections.abc import AsyncIterator
from typing import Final

from rich.console import Console

from cluster.bus.address_book import hosts_of
from cluster.bus.identity import load_identity
from cluster.configuration.cluster_file import ClusterConfig, load_config, save_config
from cluster.limits import REPORT_MS
from cluster.local.directory.layout import DataDirectory
from cluster.master.consensus.roster import Roster, RosterStore
from quarkparsec.errors import QuarkparsecError


class RosterFollower:
    """A host's cached copy of the roster. Not thread-safe."""

    def __init__(self, directory: DataDirectory) -> None:
        """Raises InvalidInput."""
        self._directory: Final = directory
        self.identity: Final = load_identity(directory.config)
        self._store: Final = RosterStore(self.identity, tries_all_hosts=True)
        self.roster = Roster()
        """The roster as last read or written."""
        self.is_read = False
        """Whether any read has succeeded."""

    @property
    def config(self) -> ClusterConfig:
        """This host's cluster.json with the cached roster applied. Raises QuarkparsecError."""
        return self._updated(load_config(self._directory.config))

    @property
    def used_names(self) -> list[str]:
        """The names that processes have, or have had on a retired host."""
        removed = (name for change in self.roster.changes for name in change.removed)
        return [*hosts_of(self.config), *removed]

    def read(self) -> None:
        """Read the roster. Raises QuarkparsecError, OSError."""
        self.roster, self.is_read = self._store.read(), True

    def write(self, roster: Roster) -> None:
        """Replace the roster that was read last. Raises Unavailable if it has changed since, and OSError."""
        self._store.write(self.roster, roster)
        self.roster = roster

    def save(self) -> None:
        """Apply the cached roster to cluster.json. Raises QuarkparsecError, OSError."""
        before = load_config(self._directory.config)
        if (after := self._updated(before)) != before:
            save_config(self._directory.config, after)

    def refresh(self) -> None:
        """Bring cluster.json up to date. Raises QuarkparsecError, OSError."""
        self.read()
        self.save()

    async def follow(self, console: Console, known: ClusterConfig) -> AsyncIterator[ClusterConfig]:
        """Yield the configuration after each read, and print what differs from the `known` one. The caller saves."""
        while True:
            await asyncio.sleep(REPORT_MS / 1000)
            before = known
            try:
                await asyncio.to_thread(self.read)
                known = self.config
            except QuarkparsecError, OSError:  # the masters say what is wrong
                continue
            for line in self._describe_changes(before, known):
                console.print(line, markup=False, highlight=False)
            yield known

    def _updated(self, config: ClusterConfig) -> ClusterConfig:
        return self.roster.applied_to(config) if self.is_read else config

    def _describe_changes(self, before: ClusterConfig, now: ClusterConfig) -> list[str]:
        """Return the console lines that describe the changes of hosts from `before` to `now`."""
        first, last = before.host_changes or 0, now.host_changes or 0
        changes = [change for change in self.roster.changes if first < change.number <= last]
        lines = [f"{gateway.host} has joined" for change in changes for gateway in change.gateways]
        lines += [f"{change.retired} has retired" for change in changes if change.retired]
        if now.learner and now.learner != before.learner:
            lines.append(f"{now.learner.name} is moving to {now.learner.host}")
        old, new = hosts_of(before), hosts_of(now)
        joined = {
            process.name for change in changes for process in (*change.slaves, *change.gateways)
        }
        movable = {*self.roster.history, *(master.name for master in now.masters)}
        movable |= {*now.etcd.names} if now.etcd else set()
        moved = {
            name: host
            for name, host in new.items()
            if name in movable - joined and host != old.get(name)
        }
        for host in sorted({*moved.values()}):
            names = ", ".join(name for name in moved if moved[name] == host)
            lines.append(f"{host} has taken over {names}")
        return lines
