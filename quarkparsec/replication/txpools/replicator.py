"""Primary-secondary replication of txpools, by one rule:

    A slave keeps a transaction until the present leader of its shard tells it to forget it.

A leader collects the other slaves' copies before it serves its txpool, and replicates that txpool to the replicas. It
lets a slave forget a transaction once that has left the txpool, or is safe without that slave. A crash, a stop, a
failover, a move and a split only change who leads. docs/internals/specification/txpools.md has the argument.

The driver calls a method for each event, and then sends `requests`.
"""

import contextlib
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.errors import Elsewhere, Unavailable
from quarkparsec.replication.txpools import session as sessions
from quarkparsec.replication.txpools.crash_guard import BANNED, CrashGuard
from quarkparsec.replication.txpools.session import SyncSession, by_own_clock, take_bans
from quarkparsec.replication.txpools.store import LedShard, TxpoolStore, readmit
from quarkparsec.root.survival import majority
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology
from quarkparsec.shard.txpool.stranded import copy_of
from quarkparsec.types import Hash32, Recipient, ShardId
from quarkparsec.wire.replication import Ban, Listed, OpenSync, Synced, SyncPools, TransactionCopy

CONNECTING_MS: Final = 2_000
"""For so long after its start, a slave waits for the other slaves to connect before it serves a replicated txpool."""

FILL_STEPS_MAX: Final = 500
"""The transactions that are decoded or admitted without yielding: about 25 ms. Refilling full txpools at once would
block a new leader for seconds, so that it would be replaced, and its successor, too.
"""


class SyncRequest(NamedTuple):
    """Effect: send `message` to `slave`, and pass the response to `answered`."""

    slave: str
    message: OpenSync | SyncPools
    saves_first: bool = False
    """Whether the journal must be saved first, because the slave will forget transactions that are still pending."""


class PoolVersion(NamedTuple):
    """A point in the replicator's history. It stands for all that the shard's txpool had admitted until then."""

    shard_id: ShardId
    shard_count: int
    version: int


class _ServedSession(NamedTuple):
    """A slave's end of its session with a leader."""

    number: int
    """The session's number, which each request of the leader must carry."""
    unlisted: list[Listed]
    """The transactions of the leader's shards that haven't been listed to it yet."""
    unsent_bans: list[Hash32]

    @property
    def has_news(self) -> bool:
        return bool(self.unlisted or self.unsent_bans)


class _Filling(NamedTuple):
    """A txpool that is being refilled from the copies, with the remaining steps."""

    shard: LedShard
    steps: Iterator[None]


class TxpoolReplicator:
    """The state machine that replicates one slave's txpools, and keeps copies for the leaders of other shards."""

    def __init__(
        self, name: str, led: Mapping[ShardId, LedShard], now_ms: int, incarnation: int
    ) -> None:
        """`led`: the open shards that this slave leads.

        Sessions are numbered from `incarnation` + 1, which must exceed all session numbers of earlier processes.
        """
        self._name: Final = name
        self._led: Final = led
        self._started_ms: Final = now_ms
        self._last_session = incarnation
        self.store: Final = TxpoolStore(led)
        self.topology = Topology(0, (), ())
        """The latest topology, from the master or from a leader."""
        self._groups: dict[ShardId, ShardGroup] = {}
        """The groups of the shards that this slave leads."""
        self._places: dict[str, SlavePlace] = {}
        self._reachable: Collection[str] = ()
        self._due: list[str] = []
        """The slaves with which a session may be opened now. After a failure, that waits for the next tick."""
        self._sessions: Final[dict[str, SyncSession]] = {}
        """This slave's sessions as a leader, by the other slave."""
        self._served: Final[dict[str, _ServedSession]] = {}
        """The sessions that other leaders have with this slave, by leader."""
        self._version = 0
        """A logical clock, which rises whenever transactions are queued for replication. Sessions confirm its values.
        """
        self._complete: dict[ShardId, LedShard] = {}
        """The shards whose txpools have been refilled, and may be used. An entry counts only for that very
        `LedShard`.
        """
        self._filling: Final[dict[ShardId, _Filling]] = {}
        self._saved: set[Hash32] = set()
        """The transactions from the journal whose shards have had no other leader since it was loaded."""
        self.guard: Final = CrashGuard()

    # --- what requests wait for

    def is_complete(self, shard_id: ShardId) -> bool:
        """Return whether the txpool of `shard_id` has been refilled with earlier leaders' transactions, and may be
        used."""
        return shard_id in self._complete and self._complete[shard_id] is self._led.get(shard_id)

    def is_safe(self, admitted: PoolVersion) -> bool:
        """Return whether the transactions up to `admitted` have a copy on another replica, if the shard has others.

        Raises Elsewhere if this slave no longer leads the shard, or one of its halves after a split.
        """
        shard_id, shard_count, version = admitted
        count = self.topology.shard_count
        halves = [ShardId(half) for half in range(shard_id % count, count, shard_count)]
        if not all(half in self._groups for half in halves):
            raise Elsewhere(f"another slave leads shard {shard_id}")
        return all(self._is_copied(half, version) for half in halves)

    @property
    def is_settled(self) -> bool:
        """Whether all connected slaves have deleted their copies of what the last `clear` dropped."""
        return all(
            (session := self._sessions.get(slave))
            and session.is_reconciled
            and not session.surplus
            for slave in (self._reachable if self._groups else ())
        ) and not any(
            isinstance(session.in_flight, SyncPools) and session.in_flight.forget
            for session in self._sessions.values()
        )

    @property
    def is_filling(self) -> bool:
        """Whether a txpool is being refilled. The driver then calls `continue_filling` after any other work."""
        return bool(self._filling)

    # --- events of this slave

    def load(self, saved: Collection[TransactionCopy]) -> None:
        """Initialize the copies with the transactions from the journal."""
        self.store.keep(saved)
        self._saved = {copy.hash for copy in saved}

    def follow(self, topology: Topology) -> None:
        """Adopt `topology` if it is newer. The sessions of leaders whose shards or groups changed are ended."""
        before = self.topology
        if topology.version <= before.version:
            return
        self.topology, self._groups = topology, _groups_of(topology, self._name)
        self._places = {slave.name: slave for slave in topology.slaves}
        self.store.reshard(topology.shard_count)
        for leader in list(self._served):
            if not _leads_the_same(leader, before, topology):
                del self._served[leader]
        if not _leads_the_same(self._name, before, topology):
            self._sessions.clear()
            self._filling.clear()
        self._complete = {
            shard_id: old for shard_id, old in self._complete.items() if self._leads(shard_id, old)
        }
        for shard_id, copies_of_shard in self.store.copies.items():
            if self._saved and shard_id not in self._groups:
                self._saved -= copies_of_shard.keys()

    def tick(self, now_ms: int, reachable: Collection[str]) -> None:
        """Update the `reachable` slaves, schedule a reconciliation of each session, and refill the txpools that are
        ready.

        Call this a few times a second, after `follow`, and when a shard has opened or joined.
        """
        self._reachable, self._due = reachable, list(reachable) if self._groups else []
        for slave, session in list(self._sessions.items()):
            session.is_reconciled = False
            if slave not in reachable:
                del self._sessions[slave]
        self._fill_pools(now_ms)

    def continue_filling(self, now_ms: int) -> None:
        """Run up to `FILL_STEPS_MAX` steps of the refills that are in progress."""
        left = FILL_STEPS_MAX
        for shard_id, (shard, steps) in list(self._filling.items()):
            if self._led.get(shard_id) is shard and self._may_fill(now_ms, shard_id, shard):
                left -= len([*islice(steps, left)])
                if not left:
                    return
            self._filling.pop(shard_id, None)

    def admitted(self, shard_id: ShardId, hashes: Iterable[Hash32]) -> PoolVersion:
        """Queue newly admitted transactions for replication. Clients may be answered once the result `is_safe`."""
        shard = self._led[shard_id]
        if len(self._groups[shard_id].replicas) > 1:
            self._replicate(map(copy_of, filter(None, map(shard.pool.find, hashes))))
        return PoolVersion(shard_id, shard.shard_count, self._version)

    def keep(self, copies: Iterable[TransactionCopy]) -> None:
        """Store and replicate `copies` of transactions whose txpool was closed, or that a split gave to another
        shard.

        If their shard's leader has a session with this slave, they are also listed for it to fetch.
        """
        store = self.store
        new = [copy for copy in copies if copy.hash not in store.copies[store.shard_of(copy)]]
        store.keep(new)
        self._replicate(new)
        for copy in new:
            shard_id = store.shard_of(copy)
            if (served := self._served.get(self.topology.holder(shard_id))) is not None:
                served.unlisted.append((shard_id, copy.hash, copy.arrived_ms))

    def ban(self, now_ms: int, bans: Iterable[Ban]) -> None:
        """Drop banned transactions from the txpools, and queue the `bans` for the other slaves.

        A copy stays until the txpool of its shard has refused it.
        """
        if not (new := self.guard.ban(now_ms, bans)):
            return
        for session in self._sessions.values():
            session.unsent_bans.extend(new)
        for served in self._served.values():
            served.unsent_bans.extend(new)
        for shard in self._led.values():
            for item in [item for item in shard.pool if self.guard.is_banned(item.hash)]:
                shard.pool.drop(item.hash)
                shard.pool.refusals.note(item, BANNED)

    def clear(self, sender: Recipient | None) -> int:
        """Drop the transactions of `sender`, or all if None, from the shards that this slave leads. Returns their
        number.
        """
        self._filling.clear()
        count = 0
        for shard_id in self._groups:
            copies, shard = self.store.copies[shard_id], self._led.get(shard_id)
            for copy in [copy for copy in copies.values() if sender in (None, copy.sender)]:
                del copies[copy.hash]
                count += shard is None or shard.pool.find(copy.hash) is None
        for session in self._sessions.values():
            session.is_reconciled = False
        return count + sum(shard.pool.clear(sender) for shard in self._led.values())

    # --- as a leader

    def requests(self, now_ms: int, *, can_save: bool = True) -> list[SyncRequest]:
        """Return the requests that this slave, as a leader, must send now to open sessions and update others' copies.

        A slave without a replica of a shard is told to forget its copies once a replica has them, but only if the
        journal `can_save`.
        """
        requests = [
            self._open(now_ms, slave) for slave in self._due if slave not in self._sessions
        ]
        self._due = []
        quickest = {
            min(
                self._confirming(replicas),
                key=lambda session: session.delay_ms(now_ms),
                default=None,
            )
            for replicas in {group.replicas for group in self._groups.values()}
        }
        for slave, session in self._sessions.items():
            surplus = session.surplus if can_save else ()
            safe = [
                shard_id
                for shard_id in surplus
                if self._is_copied(shard_id, session.collected_version)
            ]
            message = session.request(now_ms, self._version, safe, is_awaited=session in quickest)
            if message is not None:
                requests.append(SyncRequest(slave, message, saves_first=bool(safe)))
        return requests

    def answered(self, now_ms: int, request: SyncRequest, answer: Synced | None) -> None:
        """Handle the `answer` to `request`. None means that the request has failed, which ends the session."""
        session = self._sessions.get(request.slave)
        if session is None or session.in_flight is not request.message:
            return
        if answer is None:
            del self._sessions[request.slave]
            return
        is_news = not session.is_collected or session.wanted != [] or answer.listed != []
        self.ban(now_ms, answer.bans)
        session.handle_response(now_ms, answer)
        if is_news:
            self.store.keep(copies := by_own_clock(answer.wanted, now_ms - answer.now_ms))
            self._replicate(copies)
            session.collected_version = self._version
            self._fill_pools(now_ms)

    def sync_wanted(self, slave: str) -> None:
        """Schedule a request to `slave`, which has more transactions to list, or has lost its session."""
        if (session := self._sessions.get(slave)) is not None:
            session.must_poll = True

    def _open(self, now_ms: int, slave: str) -> SyncRequest:
        replicated = [
            shard_id for shard_id, group in self._groups.items() if slave in group.replicas
        ]
        opening = OpenSync(self.topology.encode())
        self._sessions[slave] = SyncSession(now_ms, self.store, self.guard, replicated, opening)
        return SyncRequest(slave, opening)

    def _replicate(self, copies: Iterable[TransactionCopy]) -> None:
        """Advance the version, and queue `copies` for the sessions with the replicas of their shards."""
        self._version += 1
        by_shard = defaultdict[ShardId, dict[Hash32, TransactionCopy]](dict)
        for copy in copies:
            by_shard[self.store.shard_of(copy)][copy.hash] = copy
        for shard_id, copies_of_shard in by_shard.items():
            for session in self._sessions.values():
                session.add(shard_id, copies_of_shard)

    def _is_copied(self, shard_id: ShardId, version: int) -> bool:
        """Return whether a replica in another failure domain has confirmed `version`, or the shard has no other
        replica.
        """
        replicas = self._groups[shard_id].replicas
        return len(replicas) == 1 or any(
            session.match_version >= version for session in self._confirming(replicas)
        )

    def _confirming(self, replicas: Sequence[str]) -> list[SyncSession]:
        """Return the sessions with those `replicas` whose copies count: those in another failure domain."""
        return [
            self._sessions[name]
            for name in self._in_other_failure_domain(replicas)
            if name in self._sessions
        ]

    def _in_other_failure_domain(self, replicas: Sequence[str]) -> list[str]:
        """Return those of `replicas` whose copy counts as the second one.

        These are the replicas in other zones, if they are a majority, and otherwise those on other hosts. Replicas on
        this host count only if they are a majority by themselves, and no replica elsewhere is reachable.
        """
        own, needed = self._places[self._name], majority(len(replicas))
        far = [name for name in replicas if self._places[name].host != own.host]
        outside = [name for name in far if not own.zone or self._places[name].zone != own.zone]
        if len(outside) >= needed:
            return outside
        if len(replicas) - len(far) < needed or any(name in self._reachable for name in far):
            return far
        return [name for name in replicas if name != self._name]

    def _leads(self, shard_id: ShardId, shard: LedShard) -> bool:
        """Return whether this slave leads `shard_id`, in the term in which `shard` was opened."""
        return shard_id in self._groups and self._groups[shard_id].term == shard.term

    def _fill_pools(self, now_ms: int) -> None:
        """Start refilling from the copies each txpool that is ready for that, and run the first steps."""
        for shard_id, shard in self._led.items():
            begun = self._filling.get(shard_id)
            if not (begun and begun.shard is shard) and self._may_fill(now_ms, shard_id, shard):
                self._filling[shard_id] = _Filling(shard, self._fill(now_ms, shard_id, shard))
        self.continue_filling(now_ms)

    def _may_fill(self, now_ms: int, shard_id: ShardId, shard: LedShard) -> bool:
        """Return whether the txpool of `shard` may be refilled now.

        That waits until all copies have been fetched, because later nonces without the earlier ones might overflow
        the queue.
        """
        if not self.is_complete(shard_id):
            return self._has_collected(now_ms, shard_id, shard)
        return (
            bool(self.store.copies[shard_id])
            and not any(session.wanted for session in self._sessions.values())
            and shard.shard_count == self.topology.shard_count
        )

    def _fill(self, now_ms: int, shard_id: ShardId, shard: LedShard) -> Iterator[None]:
        """Admit the shard's copies, including those that arrive meanwhile, in small steps. Then mark its txpool
        complete.
        """
        copies, offered = self.store.copies[shard_id], set[Hash32]()
        has_joined = shard.has_joined
        with contextlib.suppress(Unavailable):  # the shard has stopped, or the guard isn't ready
            while new := copies.keys() - offered:
                offered |= new
                yield from readmit(now_ms, shard, self._renewed(shard_id, shard), self.guard)
            self._complete[shard_id] = shard
            if has_joined:  # before that, a refusal may be due to a stale balance
                self._saved -= copies.keys()
                copies.clear()

    def _has_collected(self, now_ms: int, shard_id: ShardId, shard: LedShard) -> bool:
        """Return whether this leader has fetched enough slaves' copies to serve the txpool of `shard`.

        It needs those of all reachable slaves. A replicated shard must also have caught up and have those of a
        majority of its replicas, and just after a start, it waits briefly for the other slaves to connect.
        """
        collected = {
            self._name,
            *(name for name, session in self._sessions.items() if session.is_collected),
        }
        if not (
            self._leads(shard_id, shard)
            and shard.shard_count == self.topology.shard_count
            and collected.issuperset(self._reachable)
        ):
            return False
        replicas = self._groups[shard_id].replicas
        return len(replicas) == 1 or (
            shard.has_joined
            and len(collected.intersection(replicas)) >= majority(len(replicas))
            and (collected.issuperset(self._places) or now_ms - self._started_ms >= CONNECTING_MS)
        )

    def _renewed(self, shard_id: ShardId, shard: LedShard) -> list[TransactionCopy]:
        """Return the copies of `shard_id`, with a fresh lifetime for those from the journal, as geth does at a
        restart.

        If other replicas are connected, the shard may not have been down. Then only those transactions are renewed
        that had expired before any of the replicas started.
        """
        copies = self.store.copies[shard_id]
        saved = [copy for copy in copies.values() if copy.hash in self._saved]
        for session in filter(None, map(self._sessions.get, self._groups[shard_id].replicas)):
            until_ms = (
                min(session.started_ms, self._started_ms) - shard.pool.limits.pool_lifetime_ms
            )
            saved = [copy for copy in saved if copy.arrived_ms < until_ms]
        renewed = {copy.hash: replace(copy, arrived_ms=self._started_ms) for copy in saved}
        self._replicate(renewed.values())
        return list((copies | renewed).values())

    # --- for other leaders

    def serve(self, now_ms: int, leader: str, request: OpenSync | SyncPools) -> Synced:
        """Apply the `request` of `leader` to this slave's copies, and answer with the transactions that it asks for.

        The answer also lists the next hashes that this slave has for the leader's shards. Raises Elsewhere if
        `leader` no longer leads them, or if its session has ended.
        """
        store, wanted = self.store, list[TransactionCopy]()
        if isinstance(request, OpenSync):
            self._begin_serving(leader, Topology.decode(request.topology))
        elif leader not in self._served or self._served[leader].number != request.session:
            raise Elsewhere(
                f"{self._name} has no such session of txpool replication with {leader}"
            )
        else:
            self.ban(now_ms, request.bans)
            store.keep(by_own_clock(request.keep, now_ms - request.now_ms))
            for shard_id, transaction_hash in request.forget:
                store.copies[shard_id].pop(transaction_hash, None)
            wanted += filter(None, (store.find(*placed) for placed in request.wanted))
        number, unlisted, unsent_bans = served = self._served[leader]
        listed = unlisted[: sessions.HASHES_MAX]
        del unlisted[: len(listed)]
        # A leader doesn't send what is listed to it, so list only what is still here.
        listed = [
            (shard_id, listed_hash, arrived_ms)
            for shard_id, listed_hash, arrived_ms in listed
            if store.find(shard_id, listed_hash) is not None
        ]
        bans = take_bans(now_ms, self.guard, unsent_bans)
        return Synced(number, now_ms, self._started_ms, listed, served.has_news, wanted, bans)

    def leaders_to_remind(self) -> list[str]:
        """Return the leaders to send `SyncWanted` to: those without a session here, and those with unlisted news."""
        others = (name for name in dict.fromkeys(self.topology.holders) if name != self._name)
        return [name for name in others if name not in self._served or self._served[name].has_news]

    def _begin_serving(self, leader: str, topology: Topology) -> None:
        """Open a session for `leader`. Adopting its `topology` fences earlier leaders. Raises Elsewhere if it is
        stale.
        """
        self.follow(topology)
        if not _leads_the_same(leader, topology, self.topology):
            raise Elsewhere(f"{self._name} knows a later topology than {leader}")
        self._last_session += 1
        unlisted = [
            (shard_id, copy.hash, copy.arrived_ms)
            for shard_id in topology.shards_of(leader)
            for copy in self.store.of(shard_id).values()
        ]
        self._served[leader] = _ServedSession(self._last_session, unlisted, self.guard.banned)


def _groups_of(topology: Topology, leader: str) -> dict[ShardId, ShardGroup]:
    return {shard_id: topology.groups[shard_id] for shard_id in topology.shards_of(leader)}


def _leads_the_same(leader: str, first: Topology, second: Topology) -> bool:
    """Return whether both topologies have the same shard count, and give `leader` the same shards and groups."""
    is_split = first.shard_count != second.shard_count
    return not is_split and _groups_of(first, leader) == _groups_of(second, leader)
