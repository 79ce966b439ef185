"""Health probes for etcd: whether each member commits writes, and which other members it reaches.

A member reports its status even while it is cut off, or its disk hangs. So each one must also commit a probe: the
deletion of a key that never exists. That passes through Raft and the member's disk, but adds nothing to the history.

If the member that leads is behind a lossy link, it is told to let the one on this master's host lead.
"""

import asyncio
import logging
from collections.abc import Callable, Mapping, Sequence, Set
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any, Final

from cluster.configuration.cluster_file import Endpoint
from cluster.limits import REPORT_MS
from cluster.master.consensus.etcd_client import SLOWEST_ANSWER_S, Access, Etcd, delete
from cluster.runtime.driver import now_ms
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.root.health import HealthTracker, ProcessId

PROBE_TIMEOUT_MS: Final = 6_000
"""Enough for a write on the slowest disks with which etcd keeps a leader."""

PROBE_PAUSE_FACTOR: Final = 4
"""After a slow probe, the next one waits so many times as long. On slow disks, writes that come together take
etcd's followers more syncs than its leader, which then misses their answers, and steps down."""

LINKS_INTERVAL_MS: Final = 10_000
"""How often a member's peer connections are read. They are a few lines in 150 KB of metrics."""

log = logging.getLogger("master")


class _Member:
    """One member, with a client and a thread of its own, because the client blocks."""

    def __init__(self, name: str, place: Endpoint, access: Access) -> None:
        self.process = ProcessId("etcd", name)
        """The member's name in the status. A member that is moving here has another name until the old one is
        removed.
        """
        self.place: Final = place
        # During retries, the member's last report would stand, and a stopped member would count as working.
        self.etcd: Final = Etcd(access.only([place])._replace(waits_for_restart=False))
        self.id = ""
        self.leads = False
        self.commits = False
        """Whether it has committed the last probe."""
        self.probe_ms = 0
        """How long the last probe took; 0 if it failed."""
        self.unreachable: tuple[str, ...] = ()
        self.are_links_known = False
        self.next_links_check_ms = now_ms() + 2 * REPORT_MS
        self._thread: Final = ThreadPoolExecutor(1, name)

    async def in_thread[Result](
        self, request: Callable[..., Result], *arguments: object
    ) -> Result:
        return await asyncio.get_running_loop().run_in_executor(self._thread, request, *arguments)

    def probe(self, changes: Sequence[dict[str, Any]]) -> None:
        """Commit a probe. A late one isn't sent again, because no other member may take it. Raises Unavailable."""
        began_ms, self.probe_ms = now_ms(), 0
        self.etcd.expect(SLOWEST_ANSWER_S)
        self.etcd.commit((), changes, (), PROBE_TIMEOUT_MS)
        self.probe_ms = now_ms() - began_ms

    def close(self) -> None:
        self._thread.submit(self.etcd.close)
        self._thread.shutdown(wait=False)


class EtcdHealth:
    """Probes the etcd members, and reports the results to the leading master's `HealthTracker`."""

    def __init__(self, tracker: HealthTracker, access: Access, host: str, prefix: str) -> None:
        """`host` is that of this master. `prefix` is the beginning of the keys that it may write."""
        self.avoided: Set[str] = frozenset()
        """The hosts on which etcd's leader shouldn't be."""
        self._tracker: Final = tracker
        self._host: Final = host
        self._probe: Final = [delete(f"{prefix}probe", f"{prefix}probe~")]
        self._access: Final = access
        self._members: Final[dict[_Member, asyncio.Task[None]]] = {}

    def follow(self, places: Mapping[str, Endpoint]) -> None:
        """Probe the members at `places` from now on, and no others."""
        names = {place: name for name, place in places.items()}
        changed = [
            member for member in self._members if names.get(member.place) != member.process.name
        ]
        for member in changed:
            self._tracker.lose(member.process)
        for member in changed:
            if member.place not in names:
                self._members.pop(member).cancel()
                continue
            member.process = ProcessId("etcd", names[member.place])
            if member.commits:
                self._report(member)
        for place in names.keys() - {member.place for member in self._members}:
            member = _Member(names[place], place, self._access)
            self._members[member] = asyncio.create_task(self._watch(member))

    def works_on(self, host: str) -> bool:
        """Return whether a member on `host` has committed its last probe, and is known to reach all others that
        have."""
        return any(
            member.commits and member.are_links_known and not member.unreachable
            for member in self._members
            if member.place.host == host
        )

    def close(self) -> None:
        """Stop probing."""
        for task in self._members.values():
            task.cancel()

    async def _watch(self, member: _Member) -> None:
        try:
            while True:
                try:
                    await self._probe_member(member)
                except Rejected, Unavailable:
                    member.commits, member.probe_ms = False, 0
                    self._tracker.lose(member.process)
                await asyncio.sleep(max(REPORT_MS, PROBE_PAUSE_FACTOR * member.probe_ms) / 1000)
        finally:
            member.close()

    async def _probe_member(self, member: _Member) -> None:
        """Probe `member` once, and report the result. Raises Rejected or Unavailable if even its status can't be
        read.
        """
        member.id, member.leads = await member.in_thread(member.etcd.identify)
        if member.leads and member.place.host in self.avoided - {self._host}:
            await self._take_lead_from(member)
        try:
            await member.in_thread(member.probe, self._probe)
        except Unavailable:
            member.commits, member.unreachable = False, ()
        else:
            member.commits = True
            await self._check_links(member)
        self._report(member)

    def _report(self, member: _Member) -> None:
        behind_at = None if member.commits else 0
        self._tracker.record_process(member.process, leads=member.leads, behind_at=behind_at)
        self._tracker.record_links(member.process.name, member.unreachable, (), "etcd")

    async def _check_links(self, member: _Member) -> None:
        """Update which other members `member` can't reach, if that is due.

        Two members without a link between them commit through the leader, but would be no majority without it.
        """
        others = [
            other
            for other in self._members
            if other.commits and other.place.host != member.place.host
        ]
        if not (member.unreachable or (others and now_ms() >= member.next_links_check_ms)):
            member.are_links_known |= len(self._members) == 1
            return
        member.next_links_check_ms = now_ms() + LINKS_INTERVAL_MS
        peers = await member.in_thread(member.etcd.active_peers)
        missed = [] if peers is None else [other for other in others if other.id not in peers]
        member.unreachable = tuple(other.process.name for other in missed)
        member.are_links_known = True

    async def _take_lead_from(self, leader: _Member) -> None:
        own = [member for member in self._members if member.id and member.place.host == self._host]
        if not own:
            return
        with suppress(Rejected, Unavailable):  # the next probe retries
            await leader.in_thread(leader.etcd.move_leader, own[0].id)
            log.info(
                "etcd's leader was behind a lossy link, so the member on this host leads it now"
            )
