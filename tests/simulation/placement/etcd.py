"""etcd's membership, with the refusals of the real one."""

from dataclasses import dataclass

from quarkparsec.root.survival import majority
from tests.simulation.checker import require


class Refused(Exception):
    pass


@dataclass
class Entry:
    id: int
    has_vote: bool
    has_started: bool = False


class Etcd:
    def __init__(self, hosts, *, is_strict):
        self._is_strict = is_strict
        self._last_id = 0  # tests copy the cluster, and itertools.count can't be copied
        self.entries = {host: Entry(self._new_id(), True, True) for host in hosts}
        self.data = {host: entry.id for host, entry in self.entries.items()}
        """The member whose data each host has on its disk; 0 if it is outdated."""
        self.running = set(hosts)
        self.cut_off = set()
        """The hosts whose ports for etcd let nobody in."""
        self.lagging = set()
        """The hosts whose learners answer at their ports, but never catch up."""
        self.irremovable = set()

    def _new_id(self):
        self._last_id += 1
        return self._last_id

    @property
    def voters(self):
        return [host for host, entry in self.entries.items() if entry.has_vote]

    def works(self, host):
        entry = self.entries.get(host)
        is_reached = host in self.running and host not in self.cut_off
        return is_reached and entry is not None and self.data.get(host) == entry.id

    def has_quorum(self, without=()):
        working = sum(self.works(host) for host in self.voters if host not in without)
        return working >= majority(len(self.voters))

    def add_learner(self, host):
        if host in self.entries or len(self.voters) < len(self.entries):
            raise Refused("too many learner members in cluster")
        if self._is_strict and not all(map(self.works, self.voters)):
            raise Refused("unhealthy cluster")
        self.entries[host] = Entry(self._new_id(), False)

    def start(self, host):
        """The empty process of an added member copies the data, even if its host lets nobody in."""
        self.entries[host].has_started, self.data[host] = True, self.entries[host].id

    def promote(self, host):
        is_in_sync = self.data.get(host) == self.entries[host].id and host not in self.lagging
        if not is_in_sync or host not in self.running:
            raise Refused("can only promote a learner member which is in sync with leader")
        self.entries[host].has_vote = True

    def remove(self, host):
        if host in self.irremovable:
            raise Refused("request timed out")
        del self.entries[host]
        require(self.has_quorum(), "a removal takes etcd's majority")
