"""Waiting transactions to and from slaves of releases before 0.10.0, during a rolling upgrade.

Those keep no copies, and collect nothing: they send a leader what they have, and expect the same of others. Delete
this module with its messages once PROTOCOL_MIN has reached SYNC_PROTOCOL.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable, Mapping
from typing import Final, Protocol

from cluster.runtime.driver import now_ms
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.limits import SUCCESSOR_POLL_MS
from quarkparsec.operator_limits import Limits
from quarkparsec.replication.txpools.replicator import WaitingMachine
from quarkparsec.replication.txpools.session import WANTED_MAX
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.stranded import Stranded, copy_of, in_nonce_order, stranded_of
from quarkparsec.types import Hash32, Recipient, ShardId, ShardKey
from quarkparsec.wire.copies import PooledTransaction, PoolPart, ReadPool
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import Nothing
from quarkparsec.wire.replication import (
    NO_SESSION,
    SYNC_PROTOCOL,
    AwaitPool,
    OpenSync,
    PoolPassedOn,
    Synced,
    SyncPools,
)

EARLIER_WAIT_MS: Final = 2_000
"""How long a slave waits for one of an earlier release, as those do for each other."""


class PoolPeers(Protocol):
    """The other slaves."""

    async def request(self, name: str, query: Message) -> Message:
        """Ask another slave. Raises Unavailable."""

    def tell(self, name: str, message: Message) -> None:
        """Send another slave a notice. It is dropped while the slave is away."""

    def protocols(self) -> Mapping[str, int]:
        """The connected slaves, with the version of the protocol that each speaks."""


class EarlierPools:
    """Stands between a `WaitingMachine` and slaves that don't have one."""

    def __init__(
        self, name: str, chain_id: int, machine: WaitingMachine, peers: PoolPeers, limits: Limits
    ) -> None:
        self._name: Final = name
        self._chain_id: Final = chain_id
        self._machine: Final = machine
        self._peers: Final = peers
        self._limits: Final = limits
        self._passing: Final[dict[ShardId, asyncio.Task[None]]] = {}
        self._heard: Final[set[ShardId]] = set()
        """Shards of which transactions have come since their passing began."""

    @property
    def is_passing(self) -> bool:
        return bool(self._passing)

    def runs(self, slave: str) -> bool:
        """Whether a connected slave runs an earlier release."""
        return self._peers.protocols().get(slave, SYNC_PROTOCOL) < SYNC_PROTOCOL

    async def collect(self, slave: str, request: OpenSync | SyncPools) -> Synced | None:
        """Answer for such a slave, once it has sent what it has. None ends a session from before its rollback."""
        if isinstance(request, SyncPools):
            return None
        topology = self._machine.topology
        with contextlib.suppress(QuarkparsecError, TimeoutError):
            async with asyncio.timeout(EARLIER_WAIT_MS / 1000):
                for shard_id in topology.shards_of(self._name):
                    await self._peers.request(slave, AwaitPool(shard_id, topology.version))
        return Synced(NO_SESSION, 0, 0, [], False, [])

    def hear(self, message: PoolPassedOn) -> None:
        """Keep what such a slave sends. Raises Unavailable."""
        room = self._limits.pool_transactions * self._machine.topology.shard_count
        if sum(map(len, self._machine.holdings.copies.values())) >= room:
            raise Unavailable(f"{self._name} can't take waiting transactions now")
        self._heard.add(message.shard_id)
        self._machine.keep(copy_of(self._stranded(each)) for each in message.transactions)

    def pass_on(self) -> None:
        """Send such leaders the transactions of their shards."""
        for shard_id, leader in enumerate(self._machine.topology.holders):
            each = ShardId(shard_id)
            is_due = self._machine.holdings.copies[each] and each not in self._passing
            if is_due and self.runs(leader):
                self._passing[each] = asyncio.create_task(self._pass_on(leader, each))

    async def passed_on(self, request: AwaitPool) -> Nothing:
        """Answer a new leader once it has the pool. It withdraws a slow request."""
        machine, shard_id = self._machine, request.shard_id
        while machine.topology.version < request.topology or machine.holdings.of(shard_id):  # noqa: ASYNC110 - nobody tells
            await asyncio.sleep(SUCCESSOR_POLL_MS / 1000)
        return Nothing()

    async def stop(self) -> None:
        """Give such replicas a copy of what they may have to take over."""
        sends = [
            self._send(slave, ShardId(shard_id))
            for shard_id, group in enumerate(self._machine.topology.groups)
            if group.leader == self._name or self.runs(group.leader)
            for slave in filter(self.runs, group.replicas)
        ]
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(EARLIER_WAIT_MS / 1000):
                await asyncio.gather(*sends)

    def close(self) -> None:
        for task in self._passing.values():
            task.cancel()

    async def _pass_on(self, leader: str, shard_id: ShardId) -> None:
        self._heard.discard(shard_id)
        sent = await self._send(leader, shard_id)
        # Otherwise, two slaves that send each other a transaction would both forget it.
        if shard_id not in self._heard and self._machine.topology.holder(shard_id) == leader:
            for each in sent:
                self._machine.holdings.copies[shard_id].pop(each, None)
        del self._passing[shard_id]

    async def _send(self, slave: str, shard_id: ShardId) -> Iterable[Hash32]:
        """Returns the transactions that the slave has saved, or that have expired."""
        copies = self._machine.holdings.of(shard_id)
        deadline_ms = now_ms() - self._limits.pool_lifetime_ms
        fresh = (each for each in copies.values() if each.arrived_ms > deadline_ms)
        ordered = in_nonce_order(stranded_of(each, self._chain_id) for each in fresh)
        try:
            for start in range(0, len(ordered), WANTED_MAX):
                part = list(map(_pooled, ordered[start : start + WANTED_MAX]))
                await self._peers.request(slave, PoolPassedOn(shard_id, part))
        except QuarkparsecError:
            return ()
        return copies

    def _stranded(self, sent: PooledTransaction) -> Stranded:
        transaction = decode_transaction(sent.raw, Recipient(sent.sender), cluster=self._chain_id)
        candidate = Candidate(transaction, ShardKey(sent.frame_key), sent.runs_code)
        return Stranded(candidate, now_ms() - sent.waited_ms, tuple(map(Hash32, sent.replaced)))


def pool_part(pool: Pool, query: ReadPool) -> PoolPart:
    """Answer a slave of an earlier release to which a shard is moving."""
    end = query.position + WANTED_MAX
    return PoolPart(list(map(_pooled, pool.waiting()[query.position : end])), end >= len(pool))


def _pooled(waiting: Pooled | Stranded) -> PooledTransaction:
    candidate = waiting.candidate
    return PooledTransaction(
        candidate.transaction.raw,
        candidate.transaction.sender,
        candidate.frame_key,
        candidate.runs_code,
        candidate.needs,
        waited_ms=now_ms() - waiting.arrived_ms,
        replaced=waiting.replaced,
    )
