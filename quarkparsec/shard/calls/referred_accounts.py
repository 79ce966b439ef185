"""The balances and nonces of accounts that a transaction has used without borrowing them.

A reference suffices to run a contract's code, and to find the slots of a spread one. A precompiled contract and the
history contract need not even that. So the block doesn't say what such an account was when the transaction ran.

A tracer asks the account's shard for it, before and after the block. If the two are equal, and its code has no way to
pay, it was the same throughout. Otherwise that shard's block runs again up to the transaction.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from typing import Final, NamedTuple

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.legs import ExecutionLeg
from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.outcome import Done
from quarkparsec.shard.blocks.replay import run_lanes
from quarkparsec.shard.calls.past_epoch import PastEpoch
from quarkparsec.shard.calls.tracers.opcode_names import NAMES
from quarkparsec.shard.calls.tracers.tracer import BalanceAndNonce
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.queries.accounts import Lend
from quarkparsec.state.account import RESERVED_BYTE
from quarkparsec.state.copies import account_of
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.types import Address, Epoch, Lane, Recipient, ShardId, ShardKey, home_key
from quarkparsec.wire.borrowing import EntryCopy

_PAYING: Final = {
    NAMES.index(name) for name in ("CALL", "CALLCODE", "DELEGATECALL", "SELFDESTRUCT")
}
_ENDING: Final = {NAMES.index(name) for name in ("STOP", "JUMP", "RETURN", "REVERT", "INVALID")}
_JUMPDEST, _PUSH0, _PUSH32 = map(NAMES.index, ("JUMPDEST", "PUSH0", "PUSH32"))


class _Order(NamedTuple):
    """A transaction's place in the block of the whole cluster. These compare as the block lists them."""

    lane: int
    major: int
    """The shard in lanes 1 and 3, and the position of its execution leg in lane 2."""
    minor: int
    """The position in lanes 1 and 3, and the ticket in lane 2. A block lists a leg's transactions together."""


_START: Final = _Order(0, 0, 0)

_Change = tuple[_Order, BalanceAndNonce]


class ReferredAccounts:
    """The `OtherShards` of the transactions of one shard's block."""

    def __init__(
        self,
        past: PastEpoch,
        draft: BlockDraft,
        participants: Collection[int],
        out_of_time: Callable[[], bool],
    ) -> None:
        """`draft`: where the epoch's own block runs again."""
        self._past: Final = past
        self._draft: Final = draft
        self._participants: Final = participants
        self._out_of_time: Final = out_of_time
        self._ends: Final[dict[Address, tuple[BalanceAndNonce, BalanceAndNonce, bool]]] = {}
        self._replays: Final[dict[ShardId, _OtherBlock]] = {}

    def code(self, contract: Address) -> bytes:
        return self._past.after.code_of(contract)

    def balance_and_nonce(self, recipient: Recipient) -> BalanceAndNonce | None:
        """An account before the transaction that runs next in the draft; None if that would have borrowed it."""
        address = self._address(recipient)
        return None if address is None else self.at(address)

    def at(self, address: Address) -> BalanceAndNonce:
        """An account of another shard before the transaction that runs next, without what transfers do to it."""
        recipient, (first, last, may_pay) = address.recipient, self._at_both_ends(address)
        shard_id = self._past.before.shard(address.shard_key).place.shard_id
        has_block = shard_id in self._participants
        if has_block and recipient == self._draft.context.coinbase:
            last = last._replace(balance=last.balance - self._past.block(shard_id).fees)
        if not has_block or (first == last and not may_pay):
            return first
        now = _order(self._past.own_block, self._past.own_id, len(self._draft.entries))
        changes = [(_START, first), *self._changes_by(shard_id, recipient, now)]
        changes += _returned(self._past.block(shard_id), recipient, now)
        return max(changes, key=lambda change: change[0])[1]

    def _address(self, recipient: Recipient) -> Address | None:
        if recipient in PRECOMPILES[self._draft.context.fork] or recipient == HISTORY_ADDRESS:
            return Address(recipient, home_key(recipient))
        reference = self._draft.state.borrowed.reference(recipient)
        return None if reference is None else Address(recipient, reference.shard_key)

    def _at_both_ends(self, address: Address) -> tuple[BalanceAndNonce, BalanceAndNonce, bool]:
        """An account before and after the block, and whether its code can pay."""
        if address not in self._ends:
            epoch = self._past.number
            first = self._past.before.lend(Lend(*address, Epoch(epoch - 1)))
            last = self._past.after.lend(Lend(*address, epoch, with_code=True))
            self._ends[address] = (
                balance_and_nonce_of(first),
                balance_and_nonce_of(last),
                can_pay(last.code),
            )
        return self._ends[address]

    def _changes_by(self, shard_id: ShardId, recipient: Recipient, now: _Order) -> list[_Change]:
        """The last change to an account by an earlier transaction of one shard, if there is one."""
        if shard_id not in self._replays:
            self._replays[shard_id] = _OtherBlock(self._past, shard_id)
        replay = self._replays[shard_id]
        while replay.step_towards(now):
            if self._out_of_time():
                raise OutOfTime("execution timeout")
        return [replay.changes[recipient]] if recipient in replay.changes else []


class _OtherBlock(BlockDraft):
    """Another shard's block that runs again, and the last change that it has made to each account so far."""

    def __init__(self, past: PastEpoch, shard_id: ShardId) -> None:
        super().__init__(*past.start_of(shard_id))
        self.changes: Final[dict[Recipient, _Change]] = {}
        self._block: Final = past.block(shard_id)
        self._shard_id: Final = shard_id
        self._steps: Final = run_lanes(self, self._block)
        self._due = next(self._steps, None)

    def step_towards(self, end: _Order) -> bool:
        """Run the next transaction if it comes before `end`. Returns whether one has run."""
        if self._due is None or self._next_order >= end:
            return False
        self._due = next(self._steps, None)
        return True

    def include(self, transaction: Transaction, frame_key: ShardKey, done: Done) -> None:
        # A plain payment leaves no trace in `touched`.
        for recipient in {*self.journal.touched, transaction.sender, transaction.to}:
            if recipient is not None and (entry := self.journal.entries.get(recipient)):
                account = BalanceAndNonce(entry.balance, entry.nonce)
                self.changes[recipient] = self._next_order, account
        super().include(transaction, frame_key, done)

    @property
    def _next_order(self) -> _Order:
        return _order(self._block, self._shard_id, len(self.entries))


def can_pay(code: bytes) -> bool:
    """Whether a contract's balance can fall while its nonce stays. Code that no run can reach doesn't count."""
    if code[:1] == bytes((RESERVED_BYTE,)):
        return True
    position, is_reachable = 0, True
    while position < len(code):
        opcode = code[position]
        if is_reachable and opcode in _PAYING:
            return True
        is_reachable = opcode == _JUMPDEST or (is_reachable and opcode not in _ENDING)
        position += 1 + (opcode - _PUSH0 if _PUSH0 < opcode <= _PUSH32 else 0)
    return False


def _order(block: ShardBlock, shard_id: ShardId, index: int) -> _Order:
    (_, lane, position), leg = block.serial_order.position(index)
    if leg is None:
        return _Order(lane, shard_id, position)
    return _Order(lane, leg.position, leg.ticket)


def _returned(block: ShardBlock, recipient: Recipient, now: _Order) -> Iterator[_Change]:
    """The changes to an account that its shard has taken over from others before `now`."""
    for leg in block.legs.tickets:
        since = _Order(Lane.TICKETS, leg.position, leg.ticket)
        if not isinstance(leg, ExecutionLeg) and since < now:
            yield from (
                (since, balance_and_nonce_of(copy))
                for copy in leg.returned
                if copy.recipient == recipient
            )


def balance_and_nonce_of(copy: EntryCopy) -> BalanceAndNonce:
    """What a shard has lent of an account; zeros if it doesn't live there."""
    account = None if copy.is_reference else account_of(copy)
    return (
        BalanceAndNonce() if account is None else BalanceAndNonce(account.balance, account.nonce)
    )
