"""The balances and nonces of contracts that a transaction has only used through references.

A reference suffices to run a contract's code, and to find the slots of a spread one. So the block doesn't say what
the account was. A tracer that shows accounts asks the contract's shard for it, before and after the block. If the
two differ, that shard's block runs again, too, to tell what it was when the transaction ran.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import takewhile
from typing import Final

from quarkparsec.calls.past_shard import AskAny, PastShard, PastShards
from quarkparsec.calls.tracers.prestate import SeenKeys
from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.legs import Call, TicketLeg
from quarkparsec.queries.accounts import Lend
from quarkparsec.queries.blocks import ReadBlock
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.shard.blocks.replay import run_lanes
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.state.account import Account
from quarkparsec.state.borrowed_accounts import account_of
from quarkparsec.state.journal import Journal
from quarkparsec.types import RECIPIENT_BYTES, Address, Epoch, Hash32, Lane, Recipient, Slot
from quarkparsec.wire.borrowing import EntryCopy

_Turn = tuple[int, int, int]
"""A place in the order of a block: lane 1 and a shard, or lane 2, a position and a ticket."""

_Change = tuple[_Turn, bytes]
"""An encoded account, from a turn on."""

_START: Final = (0, 0, 0)


class ReferredAccounts:
    """Serves the transactions of one shard's block."""

    def __init__(
        self,
        block: ShardBlock,
        shards: tuple[PastShards, PastShards],
        ask: AskAny,
        context_of: Callable[[ShardBlock], BlockContext],
        out_of_time: Callable[[], bool],
    ) -> None:
        """`shards`: all of them, before and after the block's epoch."""
        self._block: Final = block
        self._order: Final = block.serial_order
        self._before, self._after = shards
        self._ask: Final = ask
        self._context_of: Final = context_of
        self._out_of_time: Final = out_of_time
        self._changes: Final[dict[Address, list[_Change]]] = {}

    def complete(self, journal: Journal, position: int) -> None:
        """Let the transaction at a position, which a tracer has just watched, see the accounts that it refers to."""
        turn = self._turn(position)
        for key in journal.warm.asked if isinstance(journal.warm, SeenKeys) else ():
            address = journal.referred(Recipient(key)) if len(key) == RECIPIENT_BYTES else None
            if address is None:
                continue
            if address not in self._changes:
                self._changes[address] = self._changes_of(address)
            earlier = [account for since, account in self._changes[address] if since < turn]
            if earlier[-1]:
                journal.borrow(EntryCopy(address.recipient, earlier[-1]))

    def _turn(self, position: int) -> _Turn:
        fingerprint, call = self._order.turn(position)
        if fingerprint.lane == Lane.IN_SHARD:
            return Lane.IN_SHARD, self._before.own.place.shard_id, 0
        return (Lane.TRANSFERS, 0, 0) if call is None else _turn_of(call)

    def _changes_of(self, address: Address) -> list[_Change]:
        epoch = self._block.number
        first = self._before.lend(Lend(*address, Epoch(epoch - 1)))
        last = self._after.lend(Lend(*address, epoch))
        changes: list[_Change] = [(_START, b"" if first.is_reference else first.account)]
        if _money_and_nonce(first) == _money_and_nonce(last):
            return changes
        shard = self._before.shard(address.shard_key)
        block = self._ask(ReadBlock(shard.place.shard_id, epoch))
        source = _WithBorrowedCodes(shard, block, self._after)
        draft = BlockDraft(Journal(source, shard.place), self._context_of(block))

        def watch(journal: Journal, leg: TicketLeg | None) -> None:
            turn = (Lane.IN_SHARD, shard.place.shard_id, 0) if leg is None else _turn_of(leg)
            copy = journal.lend(address, (), with_code=False)
            changes.append((turn, b"" if copy.is_reference else copy.account))

        for _ in takewhile(lambda due: due.lane < Lane.TRANSFERS, run_lanes(draft, block, watch)):
            if self._out_of_time():
                raise OutOfTime("execution timeout")
        return changes


class _WithBorrowedCodes:
    """Another shard's state. That shard has also kept the codes of contracts that it has borrowed before."""

    def __init__(self, shard: PastShard, block: ShardBlock, after: PastShards) -> None:
        self._shard: Final = shard
        self._after: Final = after
        self._borrowed: Final = {
            account.code_hash: Lend(recipient, account.shard_key, block.number, with_code=True)
            for recipient, account in _borrowed_in(block.legs.calls)
        }
        self._codes: Final[dict[Hash32, bytes]] = {}

    def account(self, recipient: Recipient) -> Account | None:
        return self._shard.account(recipient)

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        return self._shard.storage(recipient, slot)

    def code(self, code_hash: Hash32) -> bytes | None:
        if self._shard.knows_code(code_hash):
            return self._shard.code(code_hash)
        if code_hash not in self._codes and code_hash in self._borrowed:
            self._codes[code_hash] = self._after.lend(self._borrowed[code_hash]).code
        return self._codes.get(code_hash)


def _borrowed_in(calls: tuple[Call, ...]) -> Iterator[tuple[Recipient, Account]]:
    for copy in (copy for call in calls for copy in call.borrowed):
        if (account := account_of(copy)) is not None:
            yield copy.recipient, account


def _turn_of(leg: TicketLeg) -> _Turn:
    return Lane.TICKETS, leg.position, leg.ticket


def _money_and_nonce(copy: EntryCopy) -> tuple[int, int] | None:
    account = account_of(copy)
    return None if account is None else (account.balance, account.nonce)
