"""Long polling: requests that wait until a transaction is committed, or until a block that they name arrives.

Most libraries look for a receipt at once, and then only every few seconds. So the answer to the first request waits
for the block, which takes 20 ms. The number of waiting requests is limited, and no client can use up that limit.

A block that a request names may already exist elsewhere. A follower waits for its source to send it. The producer's
master has every block that exists, so its gateway only makes sure that it has received them all.
"""

import asyncio
import contextlib
from collections.abc import Sequence
from typing import Final

from cluster.gateway.admission import Admission
from cluster.gateway.router import Router
from cluster.gateway.transaction_search import TransactionSearch
from cluster.runtime.driver import now_ms
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import BLOCK_WAITS_MAX, NAMED_BLOCK_WAIT_MS, NAMED_BLOCK_WAITS_MAX
from quarkparsec.jsonrpc.quotas import Shares
from quarkparsec.types import Hash32
from quarkparsec.wire.connection_limiter import network_of
from quarkparsec.wire.queries import FoundTransaction

SOURCE_POLL_MS: Final = 250
"""The interval at which a follower asks its source whether an awaited transaction has been dropped."""


class BlockWaits:
    """The waiting requests of one gateway."""

    def __init__(self, router: Router, search: TransactionSearch, admission: Admission) -> None:
        self._router: Final = router
        self._search: Final = search
        self._forwarder: Final = admission.forwarder
        self._admission: Final = admission
        self._commit_slots: Final = Shares(BLOCK_WAITS_MAX)
        self._block_slots: Final = Shares(NAMED_BLOCK_WAITS_MAX)

    async def until_blocks(self, number: int, hashes: Sequence[Hash32], client: str) -> None:
        """Wait up to NAMED_BLOCK_WAIT_MS until the head has reached `number` and the blocks with `hashes`. Return at
        once if `client` has too many waiting requests.
        """
        root, network = self._router.root, network_of(client)
        # A method asks the master about an unknown hash, and on the producer that settles it.
        hashes = [
            block_hash
            for block_hash in hashes
            if root.network.follows and not root.has_seen(block_hash)
        ]
        if number <= root.head().number and not hashes:
            return
        if not self._block_slots.take(network, 1):
            return
        try:
            with contextlib.suppress(TimeoutError, Unavailable):
                async with asyncio.timeout(NAMED_BLOCK_WAIT_MS / 1000):
                    await (
                        self._until_imported(number, hashes)
                        if root.network.follows
                        else root.refresh()
                    )
        finally:
            self._block_slots.give_back(network, 1)

    async def committed(
        self, transaction_hash: Hash32, client: str, limit_ms: int
    ) -> FoundTransaction | None:
        """Wait for the block that contains a transaction, and return the transaction. Return None if it is dropped,
        after `limit_ms`, or if `client` has too many waiting requests.
        """
        network = network_of(client)
        if not self._commit_slots.take(network, 1):
            return None
        try:
            async with asyncio.timeout(limit_ms / 1000):
                return await self._poll_until_committed(transaction_hash)
        except TimeoutError:
            return None
        finally:
            self._commit_slots.give_back(network, 1)

    async def _until_imported(self, number: int, hashes: Sequence[Hash32]) -> None:
        """Wait until this follower has imported block `number` and the blocks with `hashes`."""
        root, unknown = self._router.root, []
        for block_hash in hashes:
            if (found := await root.by_hash(block_hash)) is None:
                unknown.append(block_hash)
            else:
                number = max(number, found.number)
        while root.head().number < number or (
            unknown := [missing for missing in unknown if not root.has_seen(missing)]
        ):
            await self._router.head_changed.wait()

    async def _poll_until_committed(self, transaction_hash: Hash32) -> FoundTransaction | None:
        """Search for a transaction after every block until it is committed. Return None once no txpool has it.

        A follower has no txpools, so it asks its source now and then whether the transaction still waits there.
        """
        asked_ms, root = now_ms(), self._router.root
        while root.head().number < self._admission.first_epoch(transaction_hash):
            root.hurry()
            await self._router.head_changed.wait()
        while True:
            head_changed, head = self._router.head_changed, self._router.root.head().number
            found = await self._search.find(transaction_hash, head)
            if found is not None and 0 < found.epoch <= self._router.root.head().number:
                return found
            if found is None and not self._forwarder.is_needed:
                return None
            if found is None and now_ms() >= asked_ms + SOURCE_POLL_MS:
                asked_ms = now_ms()
                if not await self._forwarder.is_waiting(transaction_hash):
                    return None
            await head_changed.wait()
