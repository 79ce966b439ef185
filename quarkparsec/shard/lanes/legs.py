"""What a block does to a shard's state, apart from the transactions of lanes 1 and 3.

    lane 0  sweep                        rewrite some entries that a split has left behind
    lane 2  run_in_leg … end_leg         execute a ticket's transactions here, on accounts that are borrowed once
            apply_write_set              adopt what an execution leg in another shard has changed here
            intervene                    adopt what the user of a development chain has changed here
    lane 4  apply_credits, credit_fees   receive money and row credits from other shards, and the epoch's tips

The lanes call these functions when they make a block, and a replay calls them again with the legs from its body
(`chain/legs.py`). Both get the same state.

*Garbage collection after a split* (`sweep`). Transactions don't notice it, because they see foreign entries in their
reduced form anyway. Which entries come next depends only on the last state and the sweep's position, never on a
transaction.

*Fees.* A transaction doesn't credit its tip to the coinbase: otherwise, every transaction of a block would write the
same account. The shards report the sums of their tips. The master adds them up, and names the total in the `Seal` of
the coinbase's shard: its home, or the one that its home names if it is a contract.
"""

from collections.abc import Iterable

from quarkparsec.chain.legs import Credit, ExecutionLeg, Intervention, WriteSet
from quarkparsec.chain.rules import SHARED_CALLS
from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.dispatch import execute_ticketed
from quarkparsec.runners.outcome import Done, Outcome
from quarkparsec.runners.trial import FIRST_TRIAL, Trial
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.state.account import Account
from quarkparsec.state.readers.borrowed import Lender
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, Recipient, ShardKey, Wei, home_key
from quarkparsec.wire.borrowing import EntryCopy


def sweep(draft: BlockDraft, state: ShardState) -> None:
    """Run lane 0: add the next piece of the garbage collection after a split to `draft`, if any is left. Sealing
    writes it.
    """
    if state.sweep:
        draft.swept = state.next_piece()


def run_in_leg(
    draft: BlockDraft,
    borrowed: Iterable[EntryCopy],
    transaction: Transaction,
    frame_key: ShardKey,
    trial: Trial = FIRST_TRIAL,
    *,
    lender: Lender | None = None,
) -> Outcome:
    """Execute `transaction` in the open execution leg, on the `borrowed` copies and those that the leg already has.

    `lender` supplies further copies on demand. The transaction isn't included yet, and the journal's `rollback(0)`
    undoes it.
    """
    return execute_ticketed(
        draft.state, transaction, frame_key, draft.context, draft.gas_left, borrowed, trial, lender
    )


def include_in_leg(draft: BlockDraft, transaction: Transaction, done: Done) -> None:
    """Include `transaction`, which `run_in_leg` has just executed, in the block. Its leg stays open for the next
    transaction.
    """
    draft.state.keep_for_leg()
    draft.include(transaction, draft.journal.frame_key, done)


def can_share_leg(draft: BlockDraft, transaction: Transaction) -> bool:
    """Return whether `transaction` may share an execution leg, and so its borrowed accounts, with other transactions.

    A transaction with explicit shard keys may not, because it sees other accounts than they do.
    """
    return transaction.from_key is None and draft.context.revision >= SHARED_CALLS


def end_leg(draft: BlockDraft, leg: ExecutionLeg) -> None:
    """Close the open execution leg, and record it in `draft` as `leg`. Its changes to borrowed accounts stay readable
    (`state.borrowed.returned`).
    """
    draft.state.end_leg(leg.borrowed, refers_to_all=draft.context.runs_anywhere)
    draft.ticket_legs.append(leg)


def apply_write_set(draft: BlockDraft, leg: WriteSet) -> None:
    """Apply and record `leg`: the changes that a transaction in another shard has made to accounts that this shard
    had lent.
    """
    for copy in leg.returned:
        draft.state.take_back(copy)
    draft.ticket_legs.append(leg)


def intervene(draft: BlockDraft, leg: Intervention) -> None:
    """Set the accounts in `leg` to the values that the user of a development chain has chosen. Changes of balances
    count as minted or burned.
    """
    for copy in leg.returned:
        before = draft.state.shard.lend(
            Address(copy.recipient, home_key(copy.recipient)), (), with_code=False
        )
        gain = _balance(copy) - _balance(before)
        draft.minted += max(0, gain)
        draft.journal.burn(max(0, -gain))
        draft.state.take_back(copy)
    draft.ticket_legs.append(leg)


def _balance(copy: EntryCopy) -> int:
    return Account.decode(copy.account).balance if copy.account else 0


def apply_credits(draft: BlockDraft) -> None:
    """Run lane 4: add the payments and row credits that lane 3 has delivered to this shard, in the order of their
    source shards.
    """
    for source in sorted(draft.credits):
        for credit in draft.credits[source]:
            if isinstance(credit, Credit):
                draft.state.credit(Address(credit.recipient, credit.shard_key), credit.amount)
            else:
                draft.state.credit_row(credit)


def credit_fees(state: WorkingState, coinbase: Recipient, fees: Wei) -> None:
    """Add `fees` to the coinbase's balance."""
    if fees:
        # Away from its home, a contract without code is only found under its own key.
        key = state.shard.key_of(Address(coinbase, home_key(coinbase)))
        state.credit(Address(coinbase, key), fees)
