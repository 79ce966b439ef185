"""A gateway's reads of the state: the rows of calls, accounts, and pending nonces, all by multi-gets.

An account is read at its home, which has a forwarding pointer if it is a contract that lives elsewhere. So no read
needs the directory. What a multi-get doesn't bring is asked with a query of its own, which waits for shards that
move.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any, Final

from cluster.gateway.multi_gets import RowsCallback
from cluster.gateway.router import Router
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.limits import KNOWN_ROWS_MAX
from quarkparsec.primitives.cache import Cache
from quarkparsec.shard.calls.block_rows import ROOT_CHAIN, BlockRows, Lasting, Row
from quarkparsec.shard.queries.accounts import (
    AccountInfo,
    ReadAccount,
    ReadPendingNonce,
    info_of,
)
from quarkparsec.shard.queries.multi_get import NONCE
from quarkparsec.shard.queries.query import Query
from quarkparsec.state.account import Account
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.state.tables import ACCOUNT, decode_epoch
from quarkparsec.types import Epoch, Recipient, home_key

BLOCKS_MAX: Final = 4
"""The blocks whose rows are kept, each up to KNOWN_ROWS_MAX. Nearly all requests are about the latest one."""


class StateRows:
    """The rows that one gateway has fetched, by block."""

    def __init__(
        self, router: Router, request: Callable[[Query[Any, Any]], Awaitable[Any]]
    ) -> None:
        """`request` sends a query of its own, and returns its result."""
        self._router: Final = router
        self._request: Final = request
        self._first_epoch: Final = (
            math.inf if router.genesis.development else router.genesis.first_block
        )
        self._tasks: Final[set[asyncio.Task[None]]] = set()
        self._lasting: Final = Lasting()
        self.contract_keys: Final = self._lasting.contract_keys
        self._blocks: Final[Cache[tuple[Epoch, int], BlockRows]] = Cache(BLOCKS_MAX)
        """By their block and the head, because a new head may split shards or prune that block's state."""

    def after(self, epoch: Epoch) -> BlockRows | None:
        """Return the rows of the state after `epoch`, or None if only a shard can interpret them: the user of a
        development chain changes them without a block, and before a migration, homes had no forwarding pointers."""
        if epoch < self._first_epoch:
            return None
        head = self._router.root.head()
        rows = self._blocks.get((epoch, head.number))
        if rows is None or len(rows.rows) > KNOWN_ROWS_MAX:
            rows = BlockRows(epoch, head.shard_count, self._lasting)
            self._blocks.put((epoch, head.number), rows)
        return rows

    def fetch(
        self, rows: BlockRows, wanted: Sequence[Row], then: Callable[[bool, str], None]
    ) -> None:
        """Add the `wanted` rows to `rows`. Then call `then` with whether they have come, and with the error of a
        shard that is unavailable. If some are hashes of blocks, only those are fetched."""

        def store(fetched: dict[Row, bytes], error: str) -> None:
            rows.store(fetched)
            then(len(fetched) == len(wanted), error)

        if min(wanted)[0] == ROOT_CHAIN:
            wanted = [row for row in wanted if row[0] == ROOT_CHAIN]
            task = asyncio.create_task(self._fetch_hashes(wanted, store))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        else:
            self._router.multi_gets.get_rows(wanted, rows.place.shard_count, rows.epoch, store)

    async def locate(self, recipients: Sequence[Recipient]) -> None:
        """Find out from the directory where the contracts among `recipients` live, if it answers."""
        with suppress(Unavailable):
            for recipient, (key, is_contract) in (await self._router.locate(recipients)).items():
                if is_contract:
                    self.contract_keys.put(recipient, key)

    async def account(self, recipient: Recipient, epoch: Epoch) -> Account | None:
        """Return the account of `recipient` after `epoch`. Raises Unavailable, PrunedHistory."""
        try:
            found = await self._accounts((recipient,), epoch)
        except Unavailable:
            if await self._lives_at_home(recipient):
                raise
        else:
            if recipient in found:
                return found[recipient]
        account: Account | None = await self._request(ReadAccount(recipient, epoch))
        return account

    async def account_infos(
        self, recipients: Sequence[Recipient], epoch: Epoch
    ) -> Sequence[AccountInfo | None]:
        """Return the balance and the nonce of each of `recipients`, or None where it must be read alone. Raises
        Unavailable."""
        found = await self._accounts(recipients, epoch)
        return [info_of(found[one]) if one in found else None for one in recipients]

    async def pending_nonce(self, recipient: Recipient) -> int:
        """Return the next nonce of `recipient` after its transactions in the txpool. Raises Unavailable."""
        head, nonce, home = self._router.root.head(), None, home_key(recipient)
        shard_id = home % head.shard_count
        try:
            if recipient != HISTORY_ADDRESS and self.contract_keys.get(recipient) in (None, home):
                get = self._router.multi_gets.get
                nonce = await get(shard_id, head.shard_count, head.number, NONCE + recipient)
        except Unavailable:
            if await self._lives_at_home(recipient):
                raise
        if isinstance(nonce, int):
            return nonce
        return int(await self._request(ReadPendingNonce(recipient, head=head.number)))

    async def _accounts(
        self, recipients: Sequence[Recipient], epoch: Epoch
    ) -> dict[Recipient, Account | None]:
        """Return the accounts of those `recipients` that multi-gets can read. Raises Unavailable."""
        found: dict[Recipient, Account | None] = {}
        if (rows := self.after(epoch)) is None:
            return found
        count, known = rows.place.shard_count, rows.rows
        # No shard stores the nonce of the history contract.
        places = {
            recipient: (home_key(recipient) % count, ACCOUNT + recipient)
            for recipient in recipients
            if recipient != HISTORY_ADDRESS
        }
        for _ in ("at home", "where that points"):
            if missing := [row for row in places.values() if row not in known]:
                await self._fetched(rows, missing)
            elsewhere = {}
            for recipient, row in places.items():
                if (entry := known.get(row)) and entry.shard_key % count != row[0]:
                    elsewhere[recipient] = entry.shard_key % count, row[1]
                elif row in known:
                    found[recipient] = entry
            if not (places := elsewhere):
                break
        return found

    def _fetched(self, rows: BlockRows, wanted: Sequence[Row]) -> asyncio.Future[None]:
        """Fetch the `wanted` rows, and return the future of that. It raises Unavailable."""
        done = asyncio.get_running_loop().create_future()

        def then(_: bool, error: str) -> None:
            if done.done():  # its client has left
                return
            if error:
                done.set_exception(Unavailable(error))
            else:
                done.set_result(None)

        self.fetch(rows, wanted, then)
        return done

    async def _fetch_hashes(self, wanted: Sequence[Row], then: RowsCallback) -> None:
        fetched: dict[Row, bytes] = {}
        with suppress(QuarkparsecError):
            for row in wanted:
                fetched[row] = await self._router.root.hash_of(decode_epoch(row[1]))
        then(fetched, "")

    async def _lives_at_home(self, recipient: Recipient) -> bool:
        """Ask the directory whether `recipient` needs its home shard. Raises Unavailable."""
        return await self._router.key_of(recipient) == home_key(recipient)
