"""Do the shards' blocks of an epoch agree about the transactions between shards?

*Lane 3*: the credits that a shard sent are those that the destination took from it, in the same order. Money comes
from its transfers, and row credits are listed in its block.

*Lane 2*: each write set belongs to a call in another shard, with the same ticket and the same position in the serial
order. It returns accounts that the call has borrowed, and each lives in the shard that took it back. There is one
exception: if the call created a contract at an address, the address's home gets a reference to it. (`loans` checks
what was lent and returned, which needs a replay.)

The money of a shard in an epoch follows from its legs:

    gain = fees − tips − burned + minted
         + credits that arrived − credits that left
         + what its calls took out of accounts that they borrowed
         − what calls in other shards took out of its accounts

What a call took out of an account is the balance that it borrowed less the balance that it returned. It can be
negative. A reference has no balance: the account's money moved to the new contract. An account that isn't returned is
unchanged.

So if a shard creates or loses a single wei, the audit finds it in that shard, and not only in the sum of all.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from itertools import pairwise
from typing import Final, NamedTuple

from quarkparsec.audit.findings import ReportFinding
from quarkparsec.chain.block import ShardBlock, ShardSummary
from quarkparsec.chain.legs import Call, Credit, WriteSet
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import Corrupt, InvalidInput, Rejected
from quarkparsec.state.account import Account
from quarkparsec.types import Recipient, ShardId, ShardKey, Wei, home_key, shard_of
from quarkparsec.wire.borrowing import EntryCopy, RowCredit


class Executed(NamedTuple):
    """A call, and the shard that executed it."""

    shard_id: ShardId
    call: Call

    @property
    def lent(self) -> Mapping[Recipient, EntryCopy]:
        """The accounts that it borrowed, references aside."""
        return {copy.recipient: copy for copy in self.call.borrowed if not copy.is_reference}


class _TakenBack(NamedTuple):
    """A write set, and the shard that it changed."""

    shard_id: ShardId
    leg: WriteSet


class EpochLegs:
    """The blocks of all participants of one epoch. Raises Corrupt if they can't be read."""

    def __init__(self, blocks: Mapping[ShardId, ShardBlock], shard_count: int) -> None:
        self._blocks: Final = blocks
        self._shard_count: Final = shard_count
        self._calls: Final = {
            call.ticket: Executed(shard_id, call)
            for shard_id, block in blocks.items()
            for call in block.legs.calls
        }
        self._write_sets: Final = [
            _TakenBack(shard_id, leg)
            for shard_id, block in blocks.items()
            for leg in block.legs.tickets
            if isinstance(leg, WriteSet)
        ]
        self._shipped: Final = defaultdict[tuple[ShardId, ShardId], list[Credit | RowCredit]](list)
        """The credits that were sent, by source and destination."""
        for shard_id, block in blocks.items():
            for credit in _transfers(block):
                self._shipped[shard_id, self._shard_of(credit.shard_key)].append(credit)
            for addition in block.legs.row_credits:
                destination = self._shard_of(addition.need.shard_key)
                self._shipped[shard_id, destination].append(addition)

    @property
    def shards(self) -> tuple[ShardId, ...]:
        """The shards whose blocks are known."""
        return tuple(self._blocks)

    # --- between shards

    def check(self, report: ReportFinding) -> None:
        """Note everything on which two shards disagree."""
        self._check_credits(report)
        self._check_order(report)
        for taken_back in self._write_sets:
            self._check_write_set(taken_back, report)

    def _check_credits(self, report: ReportFinding) -> None:
        taken = {
            (arrived.source, shard_id): list(arrived.credits)
            for shard_id, block in self._blocks.items()
            for arrived in block.legs.credits
        }
        for pair in sorted(taken.keys() | self._shipped.keys()):
            if taken.get(pair, []) != self._shipped.get(pair, []):
                report(f"shard {pair[0]} shipped other credits than shard {pair[1]} took")

    def _check_order(self, report: ReportFinding) -> None:
        for shard_id, block in self._blocks.items():
            order = [(leg.position, leg.ticket) for leg in block.legs.tickets]
            if any(later <= earlier for earlier, later in pairwise(order)):
                report(f"the legs of shard {shard_id} aren't in their serial order")
        count = sum(block.legs.call_count for block in self._blocks.values())
        if count != len(self._calls):
            report(f"{count} calls were executed under {len(self._calls)} tickets")

    def _check_write_set(self, taken_back: _TakenBack, report: ReportFinding) -> None:
        shard_id, leg = taken_back
        executed = self._calls.get(leg.ticket)
        if executed is None or executed.shard_id == shard_id:
            report(f"shard {shard_id} has a leg of ticket {leg.ticket}, which no other executed")
            return
        if executed.call.position != leg.position:
            report(f"the legs of ticket {leg.ticket} have different positions")
        lent = executed.lent
        for copy in leg.returned:
            before = lent.get(copy.recipient)
            if before is None or not self._lives_in(shard_id, before):
                report(f"{_name(leg, copy)} wasn't borrowed from shard {shard_id}")
            elif not (self._lives_in(shard_id, copy) or self._refers(shard_id, copy, executed)):
                report(f"{_name(leg, copy)} doesn't live in shard {shard_id}")

    def _lives_in(self, shard_id: ShardId, copy: EntryCopy) -> bool:
        """Whether an account belongs to a shard. One that doesn't exist belongs to any."""
        account = _account(copy)
        return account is None or self._shard_of(account.shard_key) == shard_id

    def _refers(self, shard_id: ShardId, copy: EntryCopy, executed: Executed) -> bool:
        """Whether a home gets a reference to a contract that the call has created."""
        account = _account(copy)
        return (
            account is not None
            and (account.nonce, account.balance) == (1, 0)
            and self._shard_of(account.shard_key) == executed.shard_id
            and self._shard_of(home_key(copy.recipient)) == shard_id
        )

    # --- money

    def gain(self, shard_id: ShardId, summary: ShardSummary) -> Wei:
        """How much the legs and fees add to a participant's own balances."""
        block = self._blocks[shard_id]
        gain = block.fees - summary.tips - summary.burned + summary.minted
        received = [credit for each in block.legs.credits for credit in each.credits]
        gain += sum(credit.amount for credit in received if isinstance(credit, Credit))
        for (source, _), shipped in self._shipped.items():
            if source == shard_id:
                gain -= sum(credit.amount for credit in shipped if isinstance(credit, Credit))
        for taken_back in self._write_sets:
            executed = self._calls.get(taken_back.leg.ticket)
            if executed is not None:
                taken = _taken_out(executed, taken_back.leg)
                gain += taken if executed.shard_id == shard_id else 0
                gain -= taken if taken_back.shard_id == shard_id else 0
        return Wei(gain)

    def _shard_of(self, key: ShardKey) -> ShardId:
        return shard_of(key, self._shard_count)


def _taken_out(executed: Executed, leg: WriteSet) -> int:
    """How much money a call took out of the accounts that it returned to one shard."""
    lent = executed.lent
    return sum(
        _balance(lent[copy.recipient]) - _balance(copy)
        for copy in leg.returned
        if copy.recipient in lent
    )


def _balance(copy: EntryCopy) -> int:
    account = _account(copy)
    return 0 if account is None else account.balance


def _account(copy: EntryCopy) -> Account | None:
    return Account.decode(copy.account) if copy.account else None


def _name(leg: WriteSet, copy: EntryCopy) -> str:
    return f"account {copy.recipient.hex()}, which ticket {leg.ticket} returned,"


def _transfers(block: ShardBlock) -> Iterator[Credit]:
    """The credits from the transfers of lane 3, which are the last entries of a block."""
    for entry in block.transfers:
        try:
            transaction = decode_transaction(entry.raw, entry.sender)
        except (InvalidInput, Rejected) as error:
            raise Corrupt(f"a transfer is not a transaction: {error}") from error
        if transaction.to is None:
            raise Corrupt("a transfer has no recipient")
        yield Credit(transaction.to, entry.frame_key, Wei(transaction.value))
