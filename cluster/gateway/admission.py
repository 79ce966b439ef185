"""Admission of signed transactions: decode them, recover their senders, and send them to their shards.

Transactions that arrive at the same time are handled together: one call to the thread pool for many, and one message
for each slave. libsecp256k1 runs outside the interpreter lock, so two threads can recover senders while the event
loop serves other requests. A few senders are recovered on the loop itself. Transactions that come alone have a queue
of their own, so a wallet doesn't wait behind thousands that others have sent in batches. Batches pause while
a block is late (quarkparsec/gateway/backpressure.py).

If a shard has been split or moved meanwhile, its transactions come back and are sent again. The same happens if its
leader is away and another replica will replace it. A shard that was away is offered the latest transactions again,
because its pool may be gone (quarkparsec/gateway/resubmission.py). So is the new producer after a handover.

A follower only checks the form of a transaction, and forwards it.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Coroutine, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from msgspec import Struct

from cluster.driver import now_ms
from cluster.gateway.network.forwarding import Forwarder
from cluster.gateway.router import Router
from cluster.limits import (
    ADMISSION_BATCH_MAX,
    ADMISSION_INLINE_BYTES_MAX,
    ADMISSION_QUEUE_MAX,
    ADMISSION_THREADS,
)
from quarkparsec.chain.impersonation import impersonated_in
from quarkparsec.chain.transaction import UNPROTECTED, Transaction, decode_transaction
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.gateway.backpressure import Backpressure
from quarkparsec.gateway.resubmission import LocalTransactions
from quarkparsec.jsonrpc.node import Acknowledged
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.types import RECIPIENT_BYTES, Hash32, Recipient, ShardId, ShardKey
from quarkparsec.wire.queries import Admit, Admitted, Submission, TransactionAck

_ANYBODY: Final = Recipient(bytes(RECIPIENT_BYTES))
"""Stands in for the sender, so that only the producer recovers it."""

Verdict = asyncio.Future[Acknowledged | QuarkparsecError]
_Raw = tuple[bytes, Verdict]


class _Waiting(Struct, frozen=True):
    transaction: Transaction
    verdict: Verdict


class _Entrance:
    """A queue of raw transactions, and the tasks that admit its batches."""

    def __init__(self, admit: Callable[[list[_Raw]], Coroutine[None, None, None]]) -> None:
        self.queue: Final[list[_Raw]] = []
        self._admit: Final = admit
        self._batches: Final[set[asyncio.Task[None]]] = set()

    def start_batch(self) -> None:
        """Start one, unless nothing waits or enough are running."""
        if self.queue and len(self._batches) < ADMISSION_THREADS:
            task = asyncio.get_running_loop().create_task(self._admit_next())
            self._batches.add(task)
            task.add_done_callback(self._batch_done)

    async def _admit_next(self) -> None:
        batch = self.queue[:ADMISSION_BATCH_MAX]
        del self.queue[:ADMISSION_BATCH_MAX]
        await self._admit(batch)

    def _batch_done(self, task: asyncio.Task[None]) -> None:
        self._batches.discard(task)
        self.start_batch()


class Admission:
    """Takes raw transactions, and acknowledges them or gives the reason for their refusal."""

    def __init__(
        self, router: Router, *, development: bool = False, takes_unprotected: bool = False
    ) -> None:
        """On a `development` chain, transactions may name a sender and have no signature. Batches never pause."""
        self._router: Final = router
        self._impersonates: Final = development
        self._takes_unprotected: Final = takes_unprotected
        self._threads: Final = ThreadPoolExecutor(ADMISSION_THREADS, "recover")
        self._alone: Final = _Entrance(self._admit_batch)
        self._in_batches: Final = _Entrance(
            self._admit_batch if development else self._admit_in_turn
        )
        self._backpressure: Final = Backpressure()
        self._local: Final = LocalTransactions()
        self._repeated: Final[set[asyncio.Task[None]]] = set()
        """Tasks that offer transactions again."""
        self.forwarder: Final = Forwarder(router.root, router.genesis.chain_id)
        router.on_new_pools = self._resubmit
        router.root.on_new_role = lambda: self._resubmit(list(map(ShardId, range(SHARDS_MAX))))
        router.on_way_back = self._local.clear

    async def submit(self, raws: Sequence[bytes]) -> list[Acknowledged | QuarkparsecError]:
        """Add transactions to the pools of their shards. Returns an acknowledgement or an error for each."""
        if self.forwarder.is_needed:
            return await self._forward(raws)
        loop = asyncio.get_running_loop()
        verdicts: list[Verdict] = [loop.create_future() for _ in raws]
        entrance = self._alone if len(raws) == 1 else self._in_batches
        room = ADMISSION_QUEUE_MAX - len(self._alone.queue) - len(self._in_batches.queue)
        entrance.queue.extend(zip(raws[:room], verdicts, strict=False))
        if len(raws) > room:
            _fail(
                verdicts[room:],
                Unavailable("too many transactions are being admitted, try again in a moment"),
            )
        entrance.start_batch()
        return [await verdict for verdict in verdicts]

    def admitted_ms(self, transaction_hash: Hash32) -> int | None:
        """When a transaction was admitted, if that was here and not long ago."""
        return self._local.admitted_ms(transaction_hash)

    def withdraw(self, transaction_hash: Hash32) -> None:
        """Don't offer a transaction to its shard again."""
        self._local.forget(transaction_hash)

    def close(self) -> None:
        """Stop the threads."""
        self._threads.shutdown(wait=False, cancel_futures=True)

    async def _forward(self, raws: Sequence[bytes]) -> list[Acknowledged | QuarkparsecError]:
        decoded = self._decode_all(raws, _ANYBODY)
        valid = [each.raw for each in decoded if isinstance(each, Transaction)]
        outcomes = iter(await self.forwarder.submit(valid) if valid else ())
        return [next(outcomes) if isinstance(each, Transaction) else each for each in decoded]

    def _resubmit(self, shards: Sequence[ShardId]) -> None:
        """The pools of these shards may lack the transactions that were waiting."""
        self._offer(self._local.of(shards))

    def _offer(self, raws: Sequence[bytes]) -> None:
        task = asyncio.get_running_loop().create_task(self._repeat(raws))
        self._repeated.add(task)
        task.add_done_callback(self._repeated.discard)

    async def _repeat(self, raws: Sequence[bytes]) -> None:
        """Submit transactions again, a few at a time. Most are refused, because they are in a block by now."""
        for start in range(0, len(raws), ADMISSION_BATCH_MAX):
            await self.submit(raws[start : start + ADMISSION_BATCH_MAX])

    async def _admit_in_turn(self, batch: list[_Raw]) -> None:
        router = self._router
        with contextlib.suppress(TimeoutError, Unavailable):  # without a head, it is refused below
            while pause_ms := self._backpressure.pause_ms(
                now_ms(), router.root.head().number, router.root.backlog_ms
            ):
                await asyncio.wait_for(router.head_changed.wait(), pause_ms / 1000)
        await self._admit_batch(batch)
        verdicts = [verdict.result() for _, verdict in batch if not verdict.cancelled()]
        self._backpressure.accepted(sum(isinstance(each, Acknowledged) for each in verdicts))

    async def _admit_batch(self, batch: list[_Raw]) -> None:
        verdicts = [verdict for _, verdict in batch]
        try:
            waiting = await self._decode(batch)
            while waiting:
                known = self._router.arrangement
                waiting = await self._send_all(waiting, known.shard_count)
                if waiting:
                    await self._router.rearranged(known)
        except QuarkparsecError as error:
            _fail(verdicts, error)
        finally:
            _fail(verdicts, Unavailable("the transaction could not be admitted"))

    async def _decode(self, batch: Sequence[_Raw]) -> list[_Waiting]:
        loop = asyncio.get_running_loop()
        raws = [raw for raw, _ in batch]
        if sum(map(len, raws)) <= ADMISSION_INLINE_BYTES_MAX:
            decoded = self._decode_all(raws)
        else:
            decoded = await loop.run_in_executor(self._threads, self._decode_all, raws)
        valid = []
        for (_, verdict), transaction in zip(batch, decoded, strict=True):
            if isinstance(transaction, QuarkparsecError):
                _fail((verdict,), transaction)
            else:
                valid.append(_Waiting(transaction, verdict))
        return valid

    def _decode_all(
        self, raws: Sequence[bytes], sender: Recipient | None = None
    ) -> list[Transaction | QuarkparsecError]:
        decoded: list[Transaction | QuarkparsecError] = []
        for raw in raws:
            try:
                decoded.append(self._decode_one(raw, sender))
            except QuarkparsecError as error:
                decoded.append(error)
        return decoded

    def _decode_one(self, raw: bytes, sender: Recipient | None) -> Transaction:
        sender = impersonated_in(raw) if self._impersonates else sender
        transaction = decode_transaction(raw, sender, cluster=self._router.genesis.chain_id)
        if not (transaction.is_protected or self._takes_unprotected):
            raise Rejected(f"{UNPROTECTED}; the node's --rpc.allow-unprotected-txs allows others")
        return transaction

    async def _send_all(self, waiting: Sequence[_Waiting], shard_count: int) -> list[_Waiting]:
        """Send each transaction to its shard. Returns those that must be sent again."""
        transactions = [each.transaction for each in waiting]
        submissions = await self._router.submissions(transactions, shard_count)
        by_slave: dict[str, tuple[list[_Waiting], list[Submission]]] = {}
        for one, submission in zip(waiting, submissions, strict=True):
            holder = self._router.slaves.holder(ShardId(submission.shard_id))
            some, sent = by_slave.setdefault(holder, ([], []))
            some.append(one)
            sent.append(submission)
        returned = await asyncio.gather(
            *(
                self._send(slave, some, Admit(shard_count, sent))
                for slave, (some, sent) in by_slave.items()
            )
        )
        return [one for some in returned for one in some]

    async def _send(
        self, slave: str, waiting: Sequence[_Waiting], message: Admit
    ) -> list[_Waiting]:
        try:
            answer = await self._router.slaves.request(slave, message, Admitted)
        except QuarkparsecError as error:
            slaves = self._router.slaves
            shards = {ShardId(each.shard_id) for each in message.submissions}
            if isinstance(error, Unavailable) and all(map(slaves.is_replicated, shards)):
                return list(waiting)  # another leader is on its way
            _fail([each.verdict for each in waiting], error)
            return []
        acks = {each: ack for ack in answer.acks for each in ack.hashes}
        returned = []
        for one, submission, refusal in zip(
            waiting, message.submissions, answer.verdicts, strict=True
        ):
            if refusal is None:
                returned.append(one)
            else:
                self._tell(
                    one, submission, refusal, acks.get(one.transaction.hash), message.shard_count
                )
        return returned

    def _tell(
        self,
        waiting: _Waiting,
        submission: Submission,
        refusal: str,
        ack: TransactionAck | None,
        shard_count: int,
    ) -> None:
        transaction, verdict = waiting.transaction, waiting.verdict
        if verdict.done():
            return
        if refusal or ack is None:
            verdict.set_result(Rejected(refusal))
        else:
            self._router.placement.remember(transaction, ShardKey(submission.frame_key))
            shard_id = ShardId(submission.shard_id)
            self._local.note(now_ms(), transaction.hash, transaction.raw, shard_id, shard_count)
            if self.forwarder.is_needed:  # the handover has overtaken it
                self._offer([transaction.raw])
            verdict.set_result(_acknowledged(transaction.hash, ack))


def _acknowledged(transaction_hash: Hash32, ack: TransactionAck) -> Acknowledged:
    shard_id = ShardId(ack.worker)
    return Acknowledged(transaction_hash, ack.epoch, ack.epoch_start, shard_id, ack.stage)


def _fail(verdicts: Sequence[Verdict], error: QuarkparsecError) -> None:
    """Give `error` to those clients that have no answer yet."""
    for verdict in verdicts:
        if not verdict.done():
            verdict.set_result(error)
