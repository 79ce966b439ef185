"""The coinbase, as differences of state show it: paid by each transaction at once.

In truth it gets all tips at the end of the block, or of a later one if its shard is away. So a difference adds the
*unpaid* tips of the earlier transactions to its balance. Then each difference begins where the one before has ended,
and the last one ends at its balance after the block.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import cached_property
from typing import Final

from quarkparsec.calls.past_epoch import PastEpoch
from quarkparsec.calls.referred_accounts import ReferredAccounts, balance_and_nonce_of
from quarkparsec.calls.tracers.state import BalanceAndNonce, TracedState
from quarkparsec.calls.transfer_parties import TransferParties
from quarkparsec.queries.accounts import Lend
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.state.copies import account_of
from quarkparsec.types import Address, home_key


class PastCoinbase:
    """The coinbase's account while one shard's block runs again, without the unpaid tips."""

    def __init__(
        self,
        past: PastEpoch,
        draft: BlockDraft,
        others: ReferredAccounts,
        participants: Collection[int],
    ) -> None:
        self._past: Final = past
        self._draft: Final = draft
        self._others: Final = others
        self._participants: Final = participants

    def account(self, parties: TransferParties | None) -> tuple[BalanceAndNonce, bytes]:
        """The account and its code before the next transaction. `parties` if that is a transfer."""
        address, journal = self._address, self._draft.journal
        if self._draft.state.shard.owns(address.shard_key):
            entry, owed = journal.entry(address.recipient), parties.owed(address) if parties else 0
            return BalanceAndNonce(entry.balance + owed, entry.nonce), journal.code(
                address.recipient
            )
        shard_id = self._past.before.shard(address.shard_key).place.shard_id
        if parties and shard_id in self._participants:
            return balance_and_nonce_of(parties.recipient(address)), self._code
        # Earlier transactions of the open leg may have changed what that has borrowed.
        borrowed = TracedState(self._draft.state).balance_and_nonce(address.recipient)
        return borrowed or self._others.at(address), self._code

    @cached_property
    def _address(self) -> Address:
        """The place of the coinbase: its home, unless that refers to a contract elsewhere."""
        coinbase = self._draft.context.coinbase
        copy = self._past.after.lend(Lend(coinbase, home_key(coinbase), self._past.number))
        account = account_of(copy)
        return Address(coinbase, home_key(coinbase) if account is None else account.shard_key)

    @cached_property
    def _code(self) -> bytes:
        return self._past.after.code_of(self._address)
