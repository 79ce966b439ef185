"""Reconstructs the balances and nonces of accounts that a transaction used without borrowing them.

A forwarding pointer suffices to run a contract's code, and to find the slots of a spread contract. Precompiles and
the history contract don't even need that. So the block doesn't record such an account's balance and nonce.

For a tracer, the account is read from its shard, before and after the block. If both are equal, and its code can't
send value, it was the same throughout. Otherwise that shard's block is re-executed up to the transaction.
"""

from collections.abc import Callable, Collection, Iterator
from typing import Final, NamedTuple

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.legs import ExecutionLeg
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import EMPTY_HASH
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
from quarkparsec.types import Address, Epoch, Hash32, Lane, Recipient, ShardId, ShardKey, home_key
from quarkparsec.wire.borrowing import EntryCopy

_PAYING: Final = {
    NAMES.index(name) for name in ("CALL", "CALLCODE", "DELEGATECALL", "SELFDESTRUCT")
}
_ENDING: Final = {NAMES.index(name) for name in ("STOP", "JUMP", "RETURN", "REVERT", "INVALID")}
_JUMPDEST, _PUSH0, _PUSH32 = map(NAMES.index, ("JUMPDEST", "PUSH0", "PUSH32"))


class _Order(NamedTuple):
    """A sort key for a transaction's position in the root block, comparable across shards."""

    lane: int
    major: int
    """The shard in lanes 1 and 3, and the position of its execution leg in lane 2."""
    minor: int
    """The position in lanes 1 and 3, and the ticket in lane 2. A block lists a leg's transactions together."""


_START: Final = _Order(0, 0, 0)


class RemoteAccount(NamedTuple):
    """Another shard's account at one moment of a block."""

    balance: int = 0
    nonce: int = 0
    code_hash: Hash32 = EMPTY_HASH

    @classmethod
    def of(cls, copy: EntryCopy) -> RemoteAccount:
        """Read the account in `copy`; a blank one if that is empty, or only says in which shard the account lives."""
        account = None if copy.is_reference else account_of(copy)
        return cls() if account is None else cls(account.balance, account.nonce, account.code_hash)

    @property
    def balance_and_nonce(self) -> BalanceAndNonce:
        return BalanceAndNonce(self.balance, self.nonce)


_Change = tuple[_Order, RemoteAccount]


class ReferredAccounts:
    """Provides tracers with the other shards' accounts that one shard's block has used without borrowing them."""

    def __init__(
        self,
        past: PastEpoch,
        draft: BlockDraft,
        participants: Collection[int],
        out_of_time: Callable[[], bool],
    ) -> None:
        """`draft`: the draft in which the own shard's block is being re-executed."""
        self._past: Final = past
        self._draft: Final = draft
        self._participants: Final = participants
        self._out_of_time: Final = out_of_time
        self._endpoints: Final[dict[Address, tuple[RemoteAccount, RemoteAccount, bool]]] = {}
        self._replays: Final[dict[ShardId, _OtherShardReplay]] = {}

    def code(self, account: Address, code_hash: Hash32) -> bytes:
        return self._past.code(account, code_hash)

    def unused_code(self, recipient: Recipient) -> bytes:
        address = self.address_of(recipient)
        first, last, _ = self._before_and_after(address)
        # Every change of a code raises the nonce.
        account = first if first.nonce == last.nonce else self.at(address)
        return self.code(address, account.code_hash)

    def address_of(self, recipient: Recipient) -> Address:
        """Return `recipient` with its shard key: its home key, unless the home has a forwarding pointer."""
        copy = self._past.after.lend(Lend(recipient, home_key(recipient), self._past.number))
        account = account_of(copy)
        return Address(recipient, home_key(recipient) if account is None else account.shard_key)

    def balance_and_nonce(self, recipient: Recipient) -> BalanceAndNonce | None:
        """Return the balance and nonce of `recipient` before the draft's next transaction; None if a transaction
        would have to borrow that account to use it.
        """
        address = self._address(recipient)
        return None if address is None else self.at(address).balance_and_nonce

    def at(self, address: Address) -> RemoteAccount:
        """Return the remote account at `address`, just before the draft's next transaction.

        Lane 3's transfers are ignored. If the account may have changed during the epoch, its shard's block is
        re-executed.
        """
        recipient, (first, last, may_pay) = address.recipient, self._before_and_after(address)
        shard_id = self._past.before.shard(address.shard_key).place.shard_id
        has_block = shard_id in self._participants
        if has_block and recipient == self._draft.context.coinbase:
            last = last._replace(balance=last.balance - self._past.block(shard_id).fees)
        if not has_block or (first == last and not may_pay):
            return first
        now = _order(self._past.own_block, self._past.own_id, len(self._draft.entries))
        changes = [(_START, first), *self._last_change_by(shard_id, recipient, now)]
        changes += _write_set_changes(self._past.block(shard_id), recipient, now)
        return max(changes, key=lambda change: change[0])[1]

    def _address(self, recipient: Recipient) -> Address | None:
        """Return the address and shard key of `recipient` if it can be used without borrowing it: as a precompile, as
        the history contract, or through a forwarding pointer. Otherwise return None.
        """
        if recipient in PRECOMPILES[self._draft.context.fork] or recipient == HISTORY_ADDRESS:
            return Address(recipient, home_key(recipient))
        reference = self._draft.state.borrowed.reference(recipient)
        return None if reference is None else Address(recipient, reference.shard_key)

    def _before_and_after(self, address: Address) -> tuple[RemoteAccount, RemoteAccount, bool]:
        """Return the account at `address` before and after the block, and whether its code can send value."""
        if address not in self._endpoints:
            epoch = self._past.number
            first = self._past.before.lend(Lend(*address, Epoch(epoch - 1)))
            last = self._past.after.lend(Lend(*address, epoch, with_code=True))
            self._endpoints[address] = (
                RemoteAccount.of(first),
                RemoteAccount.of(last),
                can_pay(last.code),
            )
        return self._endpoints[address]

    def _last_change_by(
        self, shard_id: ShardId, recipient: Recipient, now: _Order
    ) -> list[_Change]:
        """Replay the block of `shard_id` up to `now`, and return its last change to `recipient` (0 or 1 items)."""
        if shard_id not in self._replays:
            self._replays[shard_id] = _OtherShardReplay(self._past, shard_id)
        replay = self._replays[shard_id]
        while replay.step_towards(now):
            if self._out_of_time():
                raise OutOfTime("execution timeout")
        return [replay.changes[recipient]] if recipient in replay.changes else []


class _OtherShardReplay(BlockDraft):
    """The re-execution of another shard's block, which records the last change to each account so far."""

    def __init__(self, past: PastEpoch, shard_id: ShardId) -> None:
        super().__init__(*past.start_of(shard_id))
        self.changes: Final[dict[Recipient, _Change]] = {}
        self._block: Final = past.block(shard_id)
        self._shard_id: Final = shard_id
        self._steps: Final = run_lanes(self, self._block)
        self._due = next(self._steps, None)

    def step_towards(self, end: _Order) -> bool:
        """Run the next transaction if it is ordered before `end`. Return whether one was run."""
        if self._due is None or self._next_order >= end:
            return False
        self._due = next(self._steps, None)
        return True

    def include(self, transaction: Transaction, frame_key: ShardKey, done: Done) -> None:
        """Record each account that `transaction` has touched, then include it in the draft."""
        # A plain transfer isn't recorded in `touched`.
        for recipient in {*self.journal.touched, transaction.sender, transaction.to}:
            if recipient is not None and (entry := self.journal.entries.get(recipient)):
                account = RemoteAccount(entry.balance, entry.nonce, entry.code_hash)
                self.changes[recipient] = self._next_order, account
        super().include(transaction, frame_key, done)

    @property
    def _next_order(self) -> _Order:
        return _order(self._block, self._shard_id, len(self.entries))


def can_pay(code: bytes) -> bool:
    """Return whether `code` can lower its contract's balance without changing the nonce. Dead code is ignored."""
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
    """Return the sort key of transaction `index` of `block`, which belongs to `shard_id`."""
    (_, lane, position), leg = block.serial_order.position(index)
    if leg is None:
        return _Order(lane, shard_id, position)
    return _Order(lane, leg.position, leg.ticket)


def _write_set_changes(block: ShardBlock, recipient: Recipient, now: _Order) -> Iterator[_Change]:
    """Yield the changes to `recipient` that the write sets of `block` applied before `now`."""
    for leg in block.legs.tickets:
        since = _Order(Lane.TICKETS, leg.position, leg.ticket)
        if not isinstance(leg, ExecutionLeg) and since < now:
            yield from (
                (since, RemoteAccount.of(copy))
                for copy in leg.returned
                if copy.recipient == recipient
            )
