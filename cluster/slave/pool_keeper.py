"""Keeps a slave's accepted transactions when their pool ends, and brings them to the pool that follows it.

A pool ends with its process, when its shard fails, moves or gets another leader, and by half in a split. Its
transactions are *stranded* then (quarkparsec/shard/txpool/stranded.py). They stay here until their shard is open on
this slave and has checked them, or until the slave that leads it has saved them. The journal has both the pools and
what is stranded.

A slave that stops also gives a copy to another replica, so that the next leader needn't wait for its return.
A new leader whose predecessor still runs waits a moment for that one's pool before it shows its own.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path
from typing import Final

from cluster.runtime.driver import now_ms
from cluster.slave.journal_file import JournalFile
from cluster.slave.leader_shard import LeaderShard
from cluster.slave.pooled import to_pooled, to_stranded
from cluster.slave.replicas import Peers
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, ExecutionFault, QuarkparsecError, Unavailable
from quarkparsec.operator_limits import Limits
from quarkparsec.root.topology import Topology
from quarkparsec.shard.txpool.journal import Waiting
from quarkparsec.shard.txpool.stranded import Stranded, in_nonce_order, stranded_of
from quarkparsec.types import ShardId, shard_of
from quarkparsec.wire.operations import Cleared, ClearPools
from quarkparsec.wire.queries import Nothing
from quarkparsec.wire.replication import AwaitPool, PoolPassedOn

POOL_PART_TRANSACTIONS: Final = 200
"""Transactions in one message to another slave: at most 25 MB, usually 30 kB."""

DELIVERY_RETRY_MS: Final = 500
"""How often stranded transactions are offered again."""

HAND_ON_MS: Final = 2_000
"""How long a slave that stops tries to reach other replicas. Its journal has the transactions in any case."""

POOL_WAIT_MS: Final = 2_000
"""How long a new leader waits for the former one's pool. Only reads of the pool wait, and blocks don't."""

TOPOLOGY_POLL_MS: Final = 10
"""How often a former leader looks whether it has heard of its successor. All slaves do at nearly the same time."""

RELAPSE_MS: Final = 600_000
"""A shard that fails by a bug twice within this time loses its pool, which may have the cause."""

log = logging.getLogger("txpool")


class PoolKeeper:
    """The stranded transactions of one slave, and its journal."""

    def __init__(
        self,
        genesis: Genesis,
        name: str,
        folder: Path,
        led: Mapping[ShardId, LeaderShard],
        topology: Callable[[], Topology | None],
        peers: Peers,
        limits: Limits,
    ) -> None:
        """`led` are the open shards that the slave leads."""
        self._chain_id: Final = genesis.chain_id
        self._name: Final = name
        self._led: Final = led
        self._topology: Final = topology
        self._peers: Final = peers
        self._limits: Final = limits
        self._journal: Final = JournalFile(folder, genesis, self._waiting)
        self._stranded: Final = {each.hash: each for each in self._journal.load()}
        self._started_ms: Final = now_ms()
        self._saved: Final = frozenset(self._stranded)
        """The transactions from the journal."""
        self._passing: Final[dict[ShardId, asyncio.Task[None]]] = {}
        self.expected: Final[dict[ShardId, asyncio.Task[None]]] = {}
        """The shards whose former leader is still passing on its pool, and the tasks that wait for that."""
        self._failed_ms: Final[dict[ShardId, int]] = {}
        self._loop: Final = asyncio.get_running_loop()
        self._next: asyncio.Handle | None = None
        """The next delivery."""
        self._is_closed = False
        self._journal.start()

    def take(self, stranded: Iterable[Stranded]) -> None:
        """Keep transactions until a pool has them."""
        self._keep(stranded)
        if self._stranded and not self._is_closed:  # later, because their shard may be in a step
            self._plan(self._loop.call_soon(self._deliver))

    def take_pool(self, shard: LeaderShard, error: BaseException | None = None) -> None:
        """Keep the transactions of a shard that is being closed, perhaps because of an `error`."""
        is_bug = isinstance(error, ExecutionFault) or not (
            error is None or isinstance(error, Unavailable | Corrupt | OSError)
        )
        if is_bug and self._relapses(shard.shard_id):
            log.warning(
                "shard %d has failed again, so its %d waiting transactions are dropped, in case one is the cause; "
                "send them again",
                shard.shard_id,
                len(shard.machine.pool),
            )
            self._forget(self._by_shard().get(shard.shard_id, ()))
        else:
            self.take(stranded_of(shard.machine.pool.waiting()))

    def hear(self, message: PoolPassedOn) -> None:
        """Take transactions from another slave. Nothing is sent back at once: it may know a newer topology."""
        self._keep(to_stranded(message.transactions, self._chain_id))
        self._deliver(may_pass_on=False)

    async def answer(self, message: PoolPassedOn) -> Nothing:
        """Take transactions from another slave, which forgets them at the answer. Raises Unavailable."""
        topology = self._topology()
        if (
            topology is None
            or len(self._stranded) >= self._limits.pool_transactions * topology.shard_count
        ):
            raise Unavailable(f"{self._name} can't take waiting transactions now")
        self.hear(message)
        if not await self._journal.save():
            raise Unavailable(f"{self._name} can't save waiting transactions")
        return Nothing()

    def expect(self, former: str, request: AwaitPool) -> None:
        """This slave leads a shard now. Note that its pool is incomplete, unless the former leader is away."""
        if former not in self._peers.unreachable() and request.shard_id not in self.expected:
            self.expected[request.shard_id] = self._loop.create_task(self._await(former, request))

    async def passed_on(self, request: AwaitPool) -> Nothing:
        """Answer a new leader once the attempt to give it the pool is over. It withdraws a slow request."""
        while (known := self._topology()) is None or known.version < request.topology:  # noqa: ASYNC110 - nobody tells
            await asyncio.sleep(TOPOLOGY_POLL_MS / 1000)
        if (passing := self._passing.get(request.shard_id)) is not None:
            await asyncio.wait((passing,))
        return Nothing()

    async def clear(self, order: ClearPools) -> Cleared:
        """Drop transactions from the pools, from what is stranded, and from the journal. Raises Unavailable."""
        if self._passing or any(shard.is_shut for shard in self._led.values()):
            raise Unavailable(
                f"{self._name} is passing transactions on to another slave, try again in a moment"
            )
        stranded = [
            each
            for each in self._stranded.values()
            if order.sender in (None, each.candidate.transaction.sender)
        ]
        pools = [shard.machine.pool for shard in self._led.values()]
        # Until its shard has joined, a transaction can be both stranded and in the pool.
        count = sum(not any(pool.find(each.hash) for pool in pools) for each in stranded)
        self._forget(stranded)
        count += sum(pool.clear(order.sender) for pool in pools)
        if not await self._journal.save():
            raise Unavailable(
                f"{self._name} can't write its journal, so a restart may bring the transactions back"
            )
        return Cleared(count)

    def deliver(self) -> None:
        """Offer what is stranded. Call this in the step that opens a shard, so that no request sees an empty pool."""
        if self._stranded and not self._is_closed:
            self._deliver()

    async def hand_on(self) -> None:
        """Give other slaves a copy of everything, because this one is about to stop."""
        topology = self._topology()
        if topology is None:
            return
        groups = topology.groups
        led = [
            shard
            for each, shard in self._led.items()
            if len(groups[each % len(groups)].replicas) > 1
        ]
        pools = (stranded_of(shard.machine.pool.waiting()) for shard in led)
        copies = []
        for shard_id, some in self._by_shard(chain(self._stranded.values(), *pools)).items():
            group = groups[shard_id % len(groups)]
            others = [each for each in group.replicas if each != self._name]
            copies += [self._pass_on(each, shard_id, some, forgets=False) for each in others]
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(HAND_ON_MS / 1000):
                await asyncio.gather(*copies)

    def close(self) -> None:
        """Save the pools, and what is stranded."""
        self._is_closed = True
        self._plan(None)
        for task in (*self._passing.values(), *self.expected.values()):
            task.cancel()
        self._journal.close()

    # --- within

    def _waiting(self) -> Iterator[Waiting]:
        pools = (shard.machine.pool for shard in self._led.values())
        return chain(*pools, self._stranded.values())

    def _keep(self, stranded: Iterable[Stranded]) -> None:
        for each in stranded:
            known = self._stranded.get(each.hash, each)
            self._stranded[each.hash] = each._replace(
                arrived_ms=min(each.arrived_ms, known.arrived_ms),
                replaced=each.replaced or known.replaced,
            )

    def _forget(self, stranded: Iterable[Stranded]) -> None:
        """One that has come again meanwhile stays, or two slaves that send it to each other would both forget it."""
        for each in stranded:
            if self._stranded.get(each.hash) is each:
                del self._stranded[each.hash]

    def _relapses(self, shard_id: ShardId) -> bool:
        before_ms, self._failed_ms[shard_id] = self._failed_ms.get(shard_id), now_ms()
        return before_ms is not None and now_ms() - before_ms < RELAPSE_MS

    def _plan(self, delivery: asyncio.Handle | None) -> None:
        if self._next is not None:
            self._next.cancel()
        self._next = delivery

    def _by_shard(
        self, stranded: Iterable[Stranded] | None = None
    ) -> dict[ShardId, list[Stranded]]:
        """A shard may know of a split before the topology does."""
        topology = self._topology()
        if topology is None:
            return {}
        count = max([topology.shard_count, *(each.shard_count for each in self._led.values())])
        found = defaultdict[ShardId, list[Stranded]](list)
        for each in self._stranded.values() if stranded is None else stranded:
            found[shard_of(each.candidate.transaction.origin_key, count)].append(each)
        return found

    def _deliver(self, *, may_pass_on: bool = True) -> None:
        topology = self._topology()
        holders = () if topology is None else topology.holders
        for shard_id, some in self._by_shard().items():
            if shard_id in self._led:
                if self._led[shard_id].take_over(list(map(self._renewed, some))):
                    self._forget(some)
            elif may_pass_on and shard_id < len(holders) and holders[shard_id] != self._name:
                self._begin_passing(holders[shard_id], shard_id, some)
        is_over = self._is_closed or not self._stranded
        self._plan(
            None if is_over else self._loop.call_later(DELIVERY_RETRY_MS / 1000, self._deliver)
        )

    def _renewed(self, stranded: Stranded) -> Stranded:
        """A saved transaction whose shard has stood still gets a new lifetime, as in geth: no block could take it."""
        is_saved = stranded.hash in self._saved
        return stranded._replace(arrived_ms=self._started_ms) if is_saved else stranded

    async def _await(self, former: str, request: AwaitPool) -> None:
        with contextlib.suppress(QuarkparsecError, TimeoutError):
            async with asyncio.timeout(POOL_WAIT_MS / 1000):
                await self._peers.request(former, request)
        del self.expected[request.shard_id]
        if (shard := self._led.get(request.shard_id)) is not None:
            shard.serve_waiting()

    def _begin_passing(self, leader: str, shard_id: ShardId, stranded: Sequence[Stranded]) -> None:
        if shard_id not in self._passing:
            task = self._loop.create_task(self._pass_on(leader, shard_id, stranded, forgets=True))
            self._passing[shard_id] = task
            task.add_done_callback(lambda _: self._passing.pop(shard_id))

    async def _pass_on(
        self, slave: str, shard_id: ShardId, stranded: Sequence[Stranded], *, forgets: bool
    ) -> None:
        """Send transactions until the slave fails to take some.

        The shard has gone on elsewhere. Its pool would have dropped those that are too old, and so does this.
        """
        deadline_ms = now_ms() - self._limits.pool_lifetime_ms
        if forgets:
            self._forget(each for each in stranded if each.arrived_ms <= deadline_ms)
        fresh = in_nonce_order(each for each in stranded if each.arrived_ms > deadline_ms)
        for start in range(0, len(fresh), POOL_PART_TRANSACTIONS):
            part = fresh[start : start + POOL_PART_TRANSACTIONS]
            message = PoolPassedOn(shard_id, [to_pooled(each) for each in part])
            try:
                await self._peers.request(slave, message)
            except QuarkparsecError:
                return
            if forgets:
                self._forget(part)
