"""A gateway's reads of the state: the rows of calls, accounts, and pending nonces, all by multi-gets.

An account is read at its home, which has a forwarding pointer if it is a contract that lives elsewhere. So no read
needs the directory. What a multi-get doesn't bring is asked with a query of its own, which waits for shards that move.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Any, Final

from cluster.gateway.router import Router
from quarkparsec.errors import Unavailable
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
        self._lasting: Final = Lasting()
        self._blocks: Final[Cache[tuple[Epoch, int], BlockRows]] = Cache(BLOCKS_MAX)

    def after(self, epoch: Epoch) -> BlockRows | None:
        """Return the rows of the state after `epoch`, or None if only a shard can interpret them: the user of a
        development chain changes them without a block, and before a migration, homes had no forwarding pointers."""
        genesis, shard_count = self._router.genesis, self._router.root.head().shard_count
        if genesis.development or epoch < genesis.first_block:
            return None
        rows = self._blocks.get((epoch, shard_count))
        if rows is None or len(rows.rows) > KNOWN_ROWS_MAX:
            rows = BlockRows(epoch, shard_count, self._lasting)
            self._blocks.put((epoch, shard_count), rows)
        return rows

    async def fetch(self, rows: BlockRows, wanted: Collection[Row]) -> bool:
        """Add the `wanted` rows to `rows`, and return whether all have come. Raises Unavailable."""
        router, in_shards = self._router, [row for row in wanted if row[0] != ROOT_CHAIN]
        fetched = await router.multi_gets.get_rows(in_shards, rows.place.shard_count, rows.epoch)
        if len(in_shards) < len(wanted):
            for row in set(wanted).difference(in_shards):
                fetched[row] = await router.root.hash_of(decode_epoch(row[1]))
        rows.store(fetched)
        return len(fetched) == len(wanted)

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
        head, nonce = self._router.root.head(), None
        shard_id = home_key(recipient) % head.shard_count
        try:
            if recipient != HISTORY_ADDRESS:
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
                await self.fetch(rows, missing)
            elsewhere = {}
            for recipient, row in places.items():
                if (entry := known.get(row)) and entry.shard_key % count != row[0]:
                    elsewhere[recipient] = entry.shard_key % count, row[1]
                elif row in known:
                    found[recipient] = entry
            if not (places := elsewhere):
                break
        return found

    async def _lives_at_home(self, recipient: Recipient) -> bool:
        """Ask the directory whether `recipient` needs its home shard. Raises Unavailable."""
        return await self._router.key_of(recipient) == home_key(recipient)
