"""A slave's answers to the multi-gets of gateways (quarkparsec/shard/queries/multi_get.py)."""

from functools import partial
from typing import Any, Final

from cluster.slave.leader_shard import LeaderShard
from cluster.slave.open_shard import OpenShard
from cluster.slave.shard_registry import ShardRegistry
from quarkparsec.jsonrpc.gateway.pointers import PointerStore
from quarkparsec.shard.queries.multi_get import NONCE, POINTER, TRANSACTION, multi_get
from quarkparsec.shard.transaction_status import find_transaction
from quarkparsec.types import Hash32, Recipient, ShardId
from quarkparsec.wire.queries import GotValue, MultiGet, MultiGot, Pointer, TransactionResponse


class MultiGetServer:
    """Answers multi-gets from the shards of one slave."""

    def __init__(self, registry: ShardRegistry, pointers: PointerStore) -> None:
        self._registry: Final = registry
        self._pointers: Final = pointers

    def answer_at_once(self, request: MultiGet) -> MultiGot | None:
        """Answer `request`, or return None if it must wait for a block or a split."""
        shard = self._registry.led.get(ShardId(request.shard_id))
        if shard is None or shard.shard_count != request.shard_count:
            return None
        is_behind = shard.epoch < max(request.epoch, shard.complete_until)
        return None if is_behind else self._answer(shard, request)

    async def handle(self, shard: OpenShard, request: MultiGet) -> MultiGot:
        """Answer `request` once `shard` has applied its epoch. Raises Elsewhere, Unavailable, PrunedHistory."""
        await shard.reached(request.epoch)
        await shard.split_into(request.shard_count)
        return self._answer(shard, request)

    def _answer(self, shard: OpenShard, request: MultiGet) -> MultiGot:
        is_ready = isinstance(shard, LeaderShard) and shard.is_caught_up
        leads = is_ready and self._registry.led.get(shard.shard_id) is shard
        leader = _Leader(self._registry, self._registry.led[shard.shard_id]) if leads else None
        return multi_get(shard.shared_view(), request, partial(self._read, leader))

    def _read(self, leader: _Leader | None, key: bytes) -> GotValue:
        """Read a key that isn't a row of the state."""
        kind = key[:1]
        name: Any = key[1:]
        if kind == POINTER:
            return Pointer(self._pointers.keys_of(name))
        if leader is not None and kind == TRANSACTION:
            return leader.find(name)
        return leader.pending_nonce(name) if leader is not None and kind == NONCE else None


class _Leader:
    """What only a shard's leader can tell one multi-get, because it has the txpool."""

    def __init__(self, registry: ShardRegistry, shard: LeaderShard) -> None:
        self._registry, self._shard = registry, shard
        self._has_whole_pool = registry.pools.machine.is_complete(shard.shard_id)
        self._data = shard.shared_view()

    def find(self, wanted: Hash32) -> TransactionResponse | None:
        """Look for a transaction. Return None if it may be in a part of the txpool that is still to come."""
        shard, machine = self._shard, self._shard.machine
        found = shard.recent.find(wanted) or find_transaction(
            shard.shard_id, machine.pool, self._data.blocks(), wanted
        )
        if found is None and not self._has_whole_pool:
            return None
        head, routed_to = shard.complete_until, machine.caches.dealt.get(wanted)
        return TransactionResponse(found, head, head, self._registry.version, routed_to)

    def pending_nonce(self, user: Recipient) -> int | None:
        """Return the next nonce of `user`. Return None if the txpool is incomplete, if the nonce may count a
        transaction that a failover would lose, or if `user` is a contract that lives elsewhere."""
        if not self._has_whole_pool:
            return None
        if (pending := self._shard.machine.pool.pending_nonce(user)) is not None:
            return pending if self._registry.pools.is_replicated() else None
        # The txpool continues from the latest state, whatever epoch the multi-get names.
        latest = self._data.view()
        if (account := latest.account(user)) is None:
            return 0
        return account.nonce if latest.place.owns(account.shard_key) else None
