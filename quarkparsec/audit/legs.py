"""The money of a shard in an epoch follows from its legs:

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

from collections.abc import Iterator, Mapping
from typing import Final

from quarkparsec.chain.block import ShardBlock, ShardSummary
from quarkparsec.chain.legs import Credit, WriteSet
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import Corrupt, InvalidInput, Rejected
from quarkparsec.shard.checks.legs import Executed, LegAgreement
from quarkparsec.state.copies import account_of
from quarkparsec.types import ShardId, Wei
from quarkparsec.wire.borrowing import EntryCopy


class EpochLegs(LegAgreement):
    """The blocks of all participants of one epoch. Raises Corrupt if they can't be read."""

    def __init__(self, blocks: Mapping[ShardId, ShardBlock], shard_count: int) -> None:
        legs = {shard_id: block.legs for shard_id, block in blocks.items()}
        super().__init__(legs, {each: _transfers(blocks[each]) for each in blocks}, shard_count)
        self._blocks: Final = blocks

    @property
    def shards(self) -> tuple[ShardId, ...]:
        """The shards whose blocks are known."""
        return tuple(self._blocks)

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
            executed = self._executed.get(taken_back.leg.ticket)
            if executed is not None:
                taken = _taken_out(executed, taken_back.leg)
                gain += taken if executed.shard_id == shard_id else 0
                gain -= taken if taken_back.shard_id == shard_id else 0
        return Wei(gain)


def _taken_out(executed: Executed, leg: WriteSet) -> int:
    """How much money a call took out of the accounts that it returned to one shard."""
    lent = executed.lent
    return sum(
        _balance(lent[copy.recipient]) - _balance(copy)
        for copy in leg.returned
        if copy.recipient in lent
    )


def _balance(copy: EntryCopy) -> int:
    account = account_of(copy)
    return 0 if account is None else account.balance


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
