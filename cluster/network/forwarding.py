"""Transaction forwarding. A follower has no txpool, so its gateways forward transactions and queries about pending
ones.

They try the source that is nearest to the producer, and the next one if that fails. A source's report on a pending
transaction can't be verified, but it is no commitment either. Receipts come only from the follower's own blocks.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Annotated, Any, Final, Literal, Protocol

import msgspec

from cluster.access.refusals import is_repetition
from cluster.limits import START_WAIT_MS
from cluster.network.fetching import Quantity
from cluster.network.source_client import Reply, SourceClient, printable
from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.jsonrpc.gateway.admission import may_be_from_request
from quarkparsec.jsonrpc.limits import RPC_BATCH_RESPONSE_BYTES_MAX
from quarkparsec.jsonrpc.node import Acknowledged, NewArrivals, TransactionStatus
from quarkparsec.jsonrpc.rpc_error import RpcError
from quarkparsec.network.sources import NO_RESPONSE_YET, nearest
from quarkparsec.types import Epoch, Fingerprint, Hash32, Lane, Recipient, ShardId, ShardKey, Stage
from quarkparsec.wire.network import NetworkStatus

FORWARDED_BYTES_MAX: Final = 2**20
"""Transactions in one request to a source. In hexadecimal, they fit into any node's limit."""

FORWARDED_MAX: Final = 500
"""The number of transactions in one request to a source."""

SOURCE_WAIT_MS: Final = 2_000
"""How long a transaction waits for a route to the producer. During a handover, it waits up to START_WAIT_MS."""

_POLL_S: Final = 0.02
_STAGES: Final = {stage.name.lower(): stage for stage in Stage}


class _Ack(msgspec.Struct, rename="camel"):
    stage: str
    shard_id: Quantity
    epoch: Quantity
    epoch_start: Quantity


class _Fingerprint(msgspec.Struct):
    lane: Literal["0x0", "0x1", "0x2", "0x3", "0x4"]
    n: Quantity


class _Status(msgspec.Struct, rename="camel"):
    stage: str
    shard_id: Quantity
    epoch: Quantity
    pool: str | None
    reason: str | None
    fingerprint: _Fingerprint | None


class _Arrivals(msgspec.Struct):
    transactions: list[bytes]
    place: Annotated[dict[str, int], msgspec.Meta(max_length=256)]


class ChainView(Protocol):
    """The state that a gateway has received from its leading master."""

    @property
    def network(self) -> NetworkStatus:
        """Whether the cluster follows, and how its sources are doing."""

    @property
    def first_kept(self) -> Epoch:
        """The oldest block that isn't pruned; 0 if none is pruned."""

    def head(self) -> RootBlock:
        """Return the latest block."""


class Forwarder:
    """The sources of one gateway. It implements `jsonrpc.node.Upstream`."""

    def __init__(self, root: ChainView, chain_id: int) -> None:
        self._root: Final = root
        self._chain_id: Final = chain_id
        self._clients: Final[dict[str, SourceClient]] = {}

    @property
    def is_needed(self) -> bool:
        """Whether this cluster is a follower, so that transactions must be forwarded."""
        return self._root.network.follows

    async def close(self) -> None:
        """Close all connections."""
        for client in self._clients.values():
            await client.close()

    async def relay(self, method: str, *params: object) -> Any:
        """Forward a call of `method` to a source, and return its result."""
        return await self._ask_nearest(
            lambda client: client.call(
                object, method, *params, bytes_max=RPC_BATCH_RESPONSE_BYTES_MAX
            )
        )

    async def submit(self, raws: Sequence[bytes]) -> list[Acknowledged | QuarkparsecError]:
        """Forward the transactions `raws` towards the producer, and return an acknowledgement or an error for
        each."""
        await self._until_route()
        outcomes: list[Acknowledged | QuarkparsecError] = []
        while len(outcomes) < len(raws):
            try:
                outcomes += await self._submit_batch(_next_batch(raws[len(outcomes) :]))
            except QuarkparsecError as error:
                outcomes += [error] * (len(raws) - len(outcomes))
        return outcomes

    async def pending_nonce(self, recipient: Recipient, key: ShardKey | None) -> int:
        """Return the nonce of `recipient` after its pending transactions, or 0 if no source answers."""
        path, params = "" if key is None else f"/key/{key:08x}", (data(recipient), "pending")
        nonce = await self._ask_or_none(
            lambda client: client.call(Quantity, "eth_getTransactionCount", *params, path=path)
        )
        return int(nonce or "0x0", 16)

    async def status(self, transaction_hash: Hash32) -> TransactionStatus | None:
        """Return a source's status of a transaction that this cluster doesn't have, or None. The stage is capped at
        sealed."""
        found = await self._ask_or_none(
            lambda client: client.find(_Status, "qp_getTransactionStatus", data(transaction_hash))
        )
        if (
            found is None
            or found.stage not in _STAGES
            or int(found.epoch, 16) < self._root.first_kept
        ):
            return None
        epoch, place = Epoch(int(found.epoch, 16)), found.fingerprint
        return TransactionStatus(
            min(_STAGES[found.stage], Stage.SEALED),
            ShardId(int(found.shard_id, 16)),
            epoch,
            None
            if place is None
            else Fingerprint(epoch, Lane(int(place.lane, 16)), int(place.n, 16)),
            0,
            found.pool == "queued",
            printable(found.reason or ""),
        )

    async def is_waiting(self, transaction_hash: Hash32) -> bool:
        """Return whether a source knows a transaction that this cluster doesn't have yet, and hasn't refused it."""
        status = await self.status(transaction_hash)
        return status is not None and status.stage is not Stage.REFUSED

    async def waiting(self, transaction_hash: Hash32) -> BodyEntry | None:
        """Fetch a transaction that this cluster doesn't have yet from a source. Returns None if there is none."""
        if self._root.first_kept and not await self.is_waiting(transaction_hash):
            return None  # it may be one that this cluster has pruned

        async def ask(client: SourceClient) -> BodyEntry | None:
            raw = parse_data(
                await client.find(str, "eth_getRawTransactionByHash", data(transaction_hash))
                or "0x"
            )
            return self._entry(raw) if keccak(raw) == transaction_hash else None

        return await self._ask_or_none(ask)

    async def arrivals(self, after: Mapping[str, int]) -> NewArrivals:
        """Return the transactions that the producer's pools have accepted since the cursor `after`."""

        async def ask(client: SourceClient) -> NewArrivals:
            found = await client.call(_Arrivals, "qp_getArrivals", dict(after))
            entries = await asyncio.to_thread(
                lambda: [self._entry(raw) for raw in found.transactions]
            )
            return NewArrivals([(entry.raw, entry.sender) for entry in entries], found.place)

        return await self._ask_or_none(ask) or NewArrivals([], after)

    async def _submit_batch(self, raws: Sequence[bytes]) -> list[Acknowledged | QuarkparsecError]:
        """Forward `raws` in one request. A source that has failed may have passed them on all the same, so the next
        source's refusals are then checked."""
        calls = [("qp_sendRawTransaction", [data(raw)]) for raw in raws]
        heads: list[Epoch] = []

        async def attempt(client: SourceClient) -> list[Reply]:
            heads.append(self._latest_known())
            return await client.batch(calls)

        outcomes = list(map(_outcome, raws, await self._ask_nearest(attempt), strict=False))
        for position, outcome in enumerate(outcomes if len(heads) > 1 else ()):
            if isinstance(outcome, RpcError) and is_repetition(outcome.message):
                transaction_hash = keccak(raws[position])
                found = await self.status(transaction_hash)
                if found and may_be_from_request(found.stage, found.epoch, heads[0]):
                    began_s = self._root.head().header.timestamp
                    outcomes[position] = Acknowledged(
                        transaction_hash, found.epoch, began_s, found.shard_id, Stage.ADMITTED
                    )
        return outcomes

    def _latest_known(self) -> Epoch:
        """Return the highest block that this follower has, or that a source has reported."""
        reported = (source.head for source in self._root.network.sources)
        return Epoch(max([self._root.head().number, *reported]))

    def _entry(self, raw: bytes) -> BodyEntry:
        return BodyEntry(raw, decode_transaction(raw, cluster=self._chain_id).sender, ShardKey(0))

    async def _until_route(self) -> None:
        """Wait for a route to the producer. The timeout is short, unless a handover is in progress."""
        now_s = asyncio.get_running_loop().time
        end_s = now_s() + SOURCE_WAIT_MS / 1000
        last_s = now_s() + START_WAIT_MS / 1000
        while now_s() < min(end_s, last_s):
            network = self._root.network
            if nearest(network.sources) or network.has_evidence or not network.follows:
                return
            await asyncio.sleep(_POLL_S)
            if _is_being_handed_over(network):
                end_s = now_s() + SOURCE_WAIT_MS / 1000

    async def _until_first_response(self) -> None:
        """After a start, wait until a source has answered the master, or all have failed."""
        for _ in range(int(START_WAIT_MS / 1000 / _POLL_S)):
            sources = self._root.network.sources
            if nearest(sources) or all(source.trouble != NO_RESPONSE_YET for source in sources):
                return
            await asyncio.sleep(_POLL_S)

    async def _ask_or_none[Result](
        self, ask: Callable[[SourceClient], Awaitable[Result]]
    ) -> Result | None:
        """Run `ask` like `_ask_nearest`, but return None on any error. The follower then answers from its own
        data."""
        try:
            return await self._ask_nearest(ask)
        except QuarkparsecError:
            return None

    async def _ask_nearest[Result](
        self, ask: Callable[[SourceClient], Awaitable[Result]]
    ) -> Result:
        """Run `ask` against the sources, nearest first, and return the first answer. Raises RpcError if a source
        refuses, and Unavailable."""
        await self._until_first_response()
        status = self._root.network
        reason = status.trouble or "no source has a route to it"
        if _is_being_handed_over(status):
            reason = "the new producer hasn't taken over yet, try again in a moment"
        for source in nearest(status.sources):
            client = self._clients.setdefault(source.url, SourceClient(source.url))
            try:
                return await ask(client)
            except Unavailable as error:
                reason = f"{client.name}: {error}"
        raise Unavailable(f"this node is a follower, and can't reach the producer: {reason}")


def _is_being_handed_over(network: NetworkStatus) -> bool:
    """Return whether the chain has been handed over, and a working source has no block of the new producer yet."""
    tenure = network.tenure
    if tenure is None or not tenure.handovers:
        return False
    return any(
        source.trouble in ("", NO_RESPONSE_YET) and source.head < tenure.since
        for source in network.sources
    )


def _next_batch(raws: Sequence[bytes]) -> Sequence[bytes]:
    """Return the longest prefix of `raws` that fits into one request, but at least one transaction."""
    size_bytes = 0
    for count, raw in enumerate(raws[:FORWARDED_MAX]):
        size_bytes += len(raw)
        if count and size_bytes > FORWARDED_BYTES_MAX:
            return raws[:count]
    return raws[:FORWARDED_MAX]


def _outcome(raw: bytes, reply: Reply) -> Acknowledged | QuarkparsecError:
    try:
        ack = reply.value(_Ack)
    except (RpcError, Unavailable) as error:
        return error
    shard_id, stage = ShardId(int(ack.shard_id, 16)), _STAGES.get(ack.stage, Stage.ADMITTED)
    return Acknowledged(
        keccak(raw), Epoch(int(ack.epoch, 16)), int(ack.epoch_start, 16), shard_id, stage
    )
