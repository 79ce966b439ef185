"""Primary-secondary replication of txpools, by one rule:

    A slave keeps a transaction until the present leader of its shard tells it to forget it.

A leader collects what the other slaves have before it shows its pool, copies its pool to the replicas, and says
"forget" once a transaction has left the pool, or is safe without that slave. A crash, a stop, a failover, a move and
a split only change who leads. docs/specification/txpools.md has the argument.

The driver calls a method for each event, and then sends `requests`.
"""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.errors import Elsewhere, Unavailable
from quarkparsec.replication.txpools import session as sessions
from quarkparsec.replication.txpools.crash_guard import BANNED, CrashGuard
from quarkparsec.replication.txpools.holdings import Holdings, LedShard, readmit
from quarkparsec.replication.txpools.session import SyncSession, by_own_clock, take_bans
from quarkparsec.root.survival import majority
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology
from quarkparsec.shard.txpool.stranded import copy_of
from quarkparsec.types import Hash32, Recipient, ShardId
from quarkparsec.wire.replication import Ban, Listed, OpenSync, Synced, SyncPools, TransactionCopy

CONNECTING_MS: Final = 2_000
"""For so long after its start, a slave doesn't take another one for lost because there is no connection yet."""

FILL_STEPS_MAX: Final = 500
"""Transactions that are decoded or admitted without a pause: about 25 ms. Full pools at once would silence a new
leader for seconds, so that it would be replaced, and the next one, too."""


class SyncRequest(NamedTuple):
    """An order to ask a slave, and to call `answered`."""

    slave: str
    message: OpenSync | SyncPools
    saves_first: bool = False
    """Whether the journal must be up to date before, because the slave will forget transactions that still wait."""


class PoolVersion(NamedTuple):
    """All that a shard's pool has admitted until some moment."""

    shard_id: ShardId
    shard_count: int
    version: int


class _Served(NamedTuple):
    """A slave's end of its session with a leader."""

    number: int
    unlisted: list[Listed]
    untold_bans: list[Hash32]

    @property
    def has_news(self) -> bool:
        return bool(self.unlisted or self.untold_bans)


class _Filling(NamedTuple):
    """A pool that is getting its copies."""

    shard: LedShard
    steps: Iterator[None]


class WaitingMachine:
    """The waiting transactions of one slave, as the leader of some shards, and for the leaders of the others."""

    def __init__(
        self, name: str, led: Mapping[ShardId, LedShard], now_ms: int, incarnation: int
    ) -> None:
        """`led`: the open shards. Sessions are numbered from `incarnation` on, beyond those of earlier processes."""
        self._name: Final = name
        self._led: Final = led
        self._started_ms: Final = now_ms
        self._last_session = incarnation
        self.holdings: Final = Holdings(led)
        self.topology = Topology(0, (), ())
        """The latest one, from the master or from a leader."""
        self._groups: dict[ShardId, ShardGroup] = {}
        """The groups of the shards that this slave leads."""
        self._places: dict[str, SlavePlace] = {}
        self._reachable: Collection[str] = ()
        self._due: list[str] = []
        """The slaves with which a session may be opened now. After a failure, that waits for the next tick."""
        self._sessions: Final[dict[str, SyncSession]] = {}
        self._served: Final[dict[str, _Served]] = {}
        self._version = 0
        """Rises whenever this slave gets transactions of its own shards."""
        self._shown: dict[ShardId, LedShard] = {}
        self._filling: Final[dict[ShardId, _Filling]] = {}
        self._saved: set[Hash32] = set()
        """Transactions from the journal whose shard has had no other leader since."""
        self.guard: Final = CrashGuard()

    # --- what requests wait for

    def is_complete(self, shard_id: ShardId) -> bool:
        """Whether an open shard's pool has all that earlier pools have accepted. Only then may it be used."""
        return shard_id in self._shown and self._shown[shard_id] is self._led.get(shard_id)

    def is_safe(self, admitted: PoolVersion) -> bool:
        """Whether transactions outlive this host. Raises Elsewhere if this slave can't see to that any more."""
        shard_id, shard_count, version = admitted
        count = self.topology.shard_count
        halves = [ShardId(each) for each in range(shard_id % count, count, shard_count)]
        if not all(each in self._groups for each in halves):
            raise Elsewhere(f"another slave leads shard {shard_id}")
        return all(self._is_copied(each, version) for each in halves)

    @property
    def is_settled(self) -> bool:
        """Whether no connected slave has anything that had left this one's pools at the last `clear`."""
        return all(
            (each := self._sessions.get(slave)) and each.is_swept and not each.surplus
            for slave in (self._reachable if self._groups else ())
        ) and not any(
            isinstance(each.asked, SyncPools) and each.asked.forget
            for each in self._sessions.values()
        )

    @property
    def is_filling(self) -> bool:
        """Whether `go_on_filling` should be called, after whatever else is due."""
        return bool(self._filling)

    # --- events of this slave

    def load(self, saved: Collection[TransactionCopy]) -> None:
        """Begin with what the journal has."""
        self.holdings.keep(saved)
        self._saved = {each.hash for each in saved}

    def follow(self, topology: Topology) -> None:
        """Adopt a topology if it is newer. A leader whose shards or groups have changed loses its sessions."""
        before = self.topology
        if topology.version <= before.version:
            return
        self.topology, self._groups = topology, _groups_of(topology, self._name)
        self._places = {each.name: each for each in topology.slaves}
        self.holdings.divide(topology.shard_count)
        for leader in list(self._served):
            if not _leads_the_same(leader, before, topology):
                del self._served[leader]
        if not _leads_the_same(self._name, before, topology):
            self._sessions.clear()
            self._filling.clear()
        self._shown = {each: old for each, old in self._shown.items() if self._leads(each, old)}
        for shard_id, some in self.holdings.copies.items():
            if self._saved and shard_id not in self._groups:
                self._saved -= some.keys()

    def tick(self, now_ms: int, reachable: Collection[str]) -> None:
        """Call this a few times a second, after `follow`, and when a shard has opened or joined."""
        self._reachable, self._due = reachable, list(reachable) if self._groups else []
        for slave, session in list(self._sessions.items()):
            session.is_swept = False
            if slave not in reachable:
                del self._sessions[slave]
        self._fill_pools(now_ms)

    def go_on_filling(self, now_ms: int) -> None:
        """Give the pools some more of their copies."""
        left = FILL_STEPS_MAX
        for shard_id, (shard, steps) in list(self._filling.items()):
            if self._led.get(shard_id) is shard and self._may_fill(now_ms, shard_id, shard):
                left -= len([*islice(steps, left)])
                if not left:
                    return
            self._filling.pop(shard_id, None)

    def admitted(self, shard_id: ShardId, hashes: Iterable[Hash32]) -> PoolVersion:
        """A pool has admitted these transactions. Its verdicts may be given out once the result `is_safe`."""
        shard = self._led[shard_id]
        if len(self._groups[shard_id].replicas) > 1:
            self._spread(map(copy_of, filter(None, map(shard.pool.find, hashes))))
        return PoolVersion(shard_id, shard.shard_count, self._version)

    def keep(self, copies: Iterable[TransactionCopy]) -> None:
        """Take transactions whose pool has ended, or has given them up in a split."""
        holdings = self.holdings
        new = [
            each for each in copies if each.hash not in holdings.copies[holdings.shard_of(each)]
        ]
        holdings.keep(new)
        self._spread(new)
        for each in new:
            shard_id = holdings.shard_of(each)
            if (served := self._served.get(self.topology.holder(shard_id))) is not None:
                served.unlisted.append((shard_id, each.hash, each.arrived_ms))

    def ban(self, now_ms: int, bans: Iterable[Ban]) -> None:
        """Drop transactions from the pools, and tell the other slaves. Copies end when their pool refuses them."""
        if not (new := self.guard.ban(now_ms, bans)):
            return
        for session in self._sessions.values():
            session.untold_bans.extend(new)
        for served in self._served.values():
            served.untold_bans.extend(new)
        for shard in self._led.values():
            for item in [item for item in shard.pool if self.guard.is_banned(item.hash)]:
                shard.pool.drop(item.hash)
                shard.pool.refusals.note(item, BANNED)

    def clear(self, sender: Recipient | None) -> int:
        """Drop what waits in this slave's shards, of one sender or of all. Returns their number."""
        self._filling.clear()
        count = 0
        for shard_id in self._groups:
            some, shard = self.holdings.copies[shard_id], self._led.get(shard_id)
            for each in [each for each in some.values() if sender in (None, each.sender)]:
                del some[each.hash]
                count += shard is None or shard.pool.find(each.hash) is None
        for session in self._sessions.values():
            session.is_swept = False
        return count + sum(shard.pool.clear(sender) for shard in self._led.values())

    # --- as a leader

    def requests(self, now_ms: int, *, can_save: bool = True) -> list[SyncRequest]:
        """Return what to ask other slaves now. Unless the journal `can_save`, they keep all that still waits."""
        requests = [
            self._open(now_ms, slave) for slave in self._due if slave not in self._sessions
        ]
        self._due = []
        quickest = {
            min(self._confirming(each), key=lambda it: it.delay_ms(now_ms), default=None)
            for each in {group.replicas for group in self._groups.values()}
        }
        for slave, session in self._sessions.items():
            surplus = session.surplus if can_save else ()
            safe = [each for each in surplus if self._is_copied(each, session.heard_at)]
            message = session.request(now_ms, self._version, safe, is_awaited=session in quickest)
            if message is not None:
                requests.append(SyncRequest(slave, message, saves_first=bool(safe)))
        return requests

    def answered(self, now_ms: int, request: SyncRequest, answer: Synced | None) -> None:
        """A request has ended; with None if it has failed."""
        session = self._sessions.get(request.slave)
        if session is None or session.asked is not request.message:
            return
        if answer is None:
            del self._sessions[request.slave]
            return
        is_news = not session.is_collected or session.wanted != [] or answer.listed != []
        self.ban(now_ms, answer.bans)
        session.hear(now_ms, answer)
        if is_news:
            self.holdings.keep(copies := by_own_clock(answer.wanted, now_ms - answer.now_ms))
            self._spread(copies)
            session.heard_at = self._version
            self._fill_pools(now_ms)

    def sync_wanted(self, slave: str) -> None:
        """A slave has more to list, or has lost its session."""
        if (session := self._sessions.get(slave)) is not None:
            session.must_ask = True

    def _open(self, now_ms: int, slave: str) -> SyncRequest:
        replicated = [each for each, group in self._groups.items() if slave in group.replicas]
        opening = OpenSync(self.topology.encode())
        self._sessions[slave] = SyncSession(now_ms, self.holdings, self.guard, replicated, opening)
        return SyncRequest(slave, opening)

    def _spread(self, copies: Iterable[TransactionCopy]) -> None:
        self._version += 1
        by_shard = defaultdict[ShardId, dict[Hash32, TransactionCopy]](dict)
        for each in copies:
            by_shard[self.holdings.shard_of(each)][each.hash] = each
        for shard_id, some in by_shard.items():
            for session in self._sessions.values():
                session.add(shard_id, some)

    def _is_copied(self, shard_id: ShardId, version: int) -> bool:
        replicas = self._groups[shard_id].replicas
        return len(replicas) == 1 or any(
            each.confirmed >= version for each in self._confirming(replicas)
        )

    def _confirming(self, replicas: Sequence[str]) -> list[SyncSession]:
        """Return the sessions with those of `replicas` whose confirmation counts."""
        return [self._sessions[each] for each in self._apart(replicas) if each in self._sessions]

    def _apart(self, replicas: Sequence[str]) -> list[str]:
        """The replicas in other zones, if the shard survives this one. Otherwise those on other hosts.

        Those on this host count while they commit blocks alone.
        """
        own, needed = self._places[self._name], majority(len(replicas))
        far = [each for each in replicas if self._places[each].host != own.host]
        outside = [each for each in far if not own.zone or self._places[each].zone != own.zone]
        if len(outside) >= needed:
            return outside
        if len(replicas) - len(far) < needed or any(each in self._reachable for each in far):
            return far
        return [each for each in replicas if each != self._name]

    def _leads(self, shard_id: ShardId, shard: LedShard) -> bool:
        return shard_id in self._groups and self._groups[shard_id].term == shard.term

    def _fill_pools(self, now_ms: int) -> None:
        for shard_id, shard in self._led.items():
            begun = self._filling.get(shard_id)
            if not (begun and begun.shard is shard) and self._may_fill(now_ms, shard_id, shard):
                self._filling[shard_id] = _Filling(shard, self._fill(now_ms, shard_id, shard))
        self.go_on_filling(now_ms)

    def _may_fill(self, now_ms: int, shard_id: ShardId, shard: LedShard) -> bool:
        """A pool gets its copies, but not a part of them: later nonces alone might be too many to queue."""
        if not self.is_complete(shard_id):
            return self._may_show(now_ms, shard_id, shard)
        return (
            bool(self.holdings.copies[shard_id])
            and not any(each.wanted for each in self._sessions.values())
            and shard.shard_count == self.topology.shard_count
        )

    def _fill(self, now_ms: int, shard_id: ShardId, shard: LedShard) -> Iterator[None]:
        """The steps that give a pool its copies, and those that come meanwhile. The last one shows it."""
        copies, offered = self.holdings.copies[shard_id], set[Hash32]()
        has_joined = shard.has_joined
        with contextlib.suppress(Unavailable):  # the shard has stopped, or the guard isn't ready
            while new := copies.keys() - offered:
                offered |= new
                yield from readmit(now_ms, shard, self._renewed(shard_id, shard), self.guard)
            self._shown[shard_id] = shard
            if has_joined:  # until then, it may refuse what its last block has paid for
                self._saved -= copies.keys()
                copies.clear()

    def _may_show(self, now_ms: int, shard_id: ShardId, shard: LedShard) -> bool:
        heard = {self._name, *(name for name, each in self._sessions.items() if each.is_collected)}
        if not (
            self._leads(shard_id, shard)
            and shard.shard_count == self.topology.shard_count
            and heard.issuperset(self._reachable)
        ):
            return False
        replicas = self._groups[shard_id].replicas
        return len(replicas) == 1 or (
            shard.has_joined
            and len(heard.intersection(replicas)) >= majority(len(replicas))
            and (heard.issuperset(self._places) or now_ms - self._started_ms >= CONNECTING_MS)
        )

    def _renewed(self, shard_id: ShardId, shard: LedShard) -> list[TransactionCopy]:
        """A shard's copies. If it has stood still, saved ones get a new lifetime, as in geth.

        With replicas, that needs a lifetime that has ended while none of them ran.
        """
        copies = self.holdings.copies[shard_id]
        saved = [each for each in copies.values() if each.hash in self._saved]
        for session in filter(None, map(self._sessions.get, self._groups[shard_id].replicas)):
            until_ms = (
                min(session.started_ms, self._started_ms) - shard.pool.limits.pool_lifetime_ms
            )
            saved = [each for each in saved if each.arrived_ms < until_ms]
        renewed = {each.hash: replace(each, arrived_ms=self._started_ms) for each in saved}
        self._spread(renewed.values())
        return list((copies | renewed).values())

    # --- for other leaders

    def serve(self, now_ms: int, leader: str, request: OpenSync | SyncPools) -> Synced:
        """Answer a leader. Raises Elsewhere if it isn't the present one, or if its session is over."""
        holdings, wanted = self.holdings, list[TransactionCopy]()
        if isinstance(request, OpenSync):
            self._begin_serving(leader, Topology.decode(request.topology))
        elif leader not in self._served or self._served[leader].number != request.session:
            raise Elsewhere(f"{self._name} has no such session with {leader}")
        else:
            self.ban(now_ms, request.bans)
            holdings.keep(by_own_clock(request.keep, now_ms - request.now_ms))
            for shard_id, transaction_hash in request.forget:
                holdings.copies[shard_id].pop(transaction_hash, None)
            wanted += filter(None, (holdings.find(*each) for each in request.wanted))
        number, unlisted, untold_bans = served = self._served[leader]
        listed = unlisted[: sessions.HASHES_MAX]
        del unlisted[: len(listed)]
        # What a leader is told of, it doesn't send.
        listed = [each for each in listed if holdings.find(*each[:2]) is not None]
        bans = take_bans(now_ms, self.guard, untold_bans)
        return Synced(number, now_ms, self._started_ms, listed, served.has_news, wanted, bans)

    def leaders_to_remind(self) -> list[str]:
        """The leaders that should be sent `SyncWanted` at a tick."""
        others = (each for each in dict.fromkeys(self.topology.holders) if each != self._name)
        return [each for each in others if each not in self._served or self._served[each].has_news]

    def _begin_serving(self, leader: str, topology: Topology) -> None:
        self.follow(topology)
        if not _leads_the_same(leader, topology, self.topology):
            raise Elsewhere(f"{self._name} knows a later topology than {leader}")
        self._last_session += 1
        unlisted = [
            (shard_id, each.hash, each.arrived_ms)
            for shard_id in topology.shards_of(leader)
            for each in self.holdings.of(shard_id).values()
        ]
        self._served[leader] = _Served(self._last_session, unlisted, self.guard.banned)


def _groups_of(topology: Topology, leader: str) -> dict[ShardId, ShardGroup]:
    return {each: topology.groups[each] for each in topology.shards_of(leader)}


def _leads_the_same(leader: str, one: Topology, other: Topology) -> bool:
    is_split = one.shard_count != other.shard_count
    return not is_split and _groups_of(one, leader) == _groups_of(other, leader)
