"""Checks a transaction and hands it to the runner that executes it.

`execute` runs a transaction in lane 1, where nothing of other shards is known. `execute_ticketed` runs it under a
ticket, in lane 2, with copies of the entries that the ticket has locked elsewhere. It may have to be undone later.

Masters and gateways know this module, too, but execute nothing. So the EVM is only loaded by `load_evm`, which takes
half a second.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import cache

from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import Rejected
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.named_targets import find_target
from quarkparsec.runners.outcome import BatchCall, BatchResult, Failed, NeedKeys, Outcome, ReadWord
from quarkparsec.runners.transfer import is_transfer, transfer
from quarkparsec.runners.trial import FIRST_TRIAL, Trial
from quarkparsec.runners.validity import GasLimitReached, GasTerms, check
from quarkparsec.state.journal import Journal
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.readers.borrowed import Lender
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Gas, ShardKey
from quarkparsec.wire.borrowing import EntryCopy


@cache
def load_evm() -> Callable[[Journal, Transaction, BlockContext, GasTerms, Trial], Outcome]:
    """Import and return the runner for contracts. A process that will execute transactions should call this at
    startup.
    """
    from quarkparsec.runners.evm.runner import run_in_evm

    return run_in_evm


@cache
def load_batch_runner() -> Callable[
    [Journal, BlockContext, Sequence[BatchCall], ReadWord, bool], tuple[list[BatchResult], object]
]:
    """Return the runner for the calls of a `batch`. Like `load_evm`, it loads the EVM."""
    from quarkparsec.runners.evm.runner import run_batch

    return run_batch


def execute(
    state: WorkingState,
    transaction: Transaction,
    frame_key: ShardKey,
    block: BlockContext,
    gas_left: int | None = None,
    trial: Trial = FIRST_TRIAL,
) -> Outcome:
    """Run a transaction, and keep its effects in the journal.

    `frame_key` is the key of the contract at `to`, and for a creation the new contract's key. `gas_left` is what is
    left of the block's gas limit, by default all of it.
    """
    left = block.gas_limit if gas_left is None else gas_left
    journal = state.journal
    journal.begin_transaction(frame_key, transaction.named)
    try:
        if transaction.to_key is not None:
            find_target(state, transaction, block)
        terms = check(state, transaction, block, left)
    except (Rejected, KeysNeeded) as obstacle:
        return _not_run(obstacle)
    recipient = transaction.to
    # If the transaction runs under another key than the one it names, it may have to be undone. The fast path for
    # transfers can't be undone.
    is_final = transaction.to_key is None or transaction.to_key == frame_key
    try:
        if recipient and is_final and is_transfer(journal, transaction, recipient, block):
            return transfer(journal, transaction, recipient, terms)
    except KeysNeeded:
        pass  # the EVM finds out at once what else is missing, such as the code
    return load_evm()(journal, transaction, block, terms, trial)


def execute_ticketed(
    state: WorkingState,
    transaction: Transaction,
    frame_key: ShardKey,
    block: BlockContext,
    gas_left: int,
    borrowed: Iterable[EntryCopy],
    trial: Trial = FIRST_TRIAL,
    lender: Lender | None = None,
) -> Outcome:
    """Run `transaction` as `execute` does, but with the `borrowed` copies of other shards' accounts, and always in
    the EVM, so that `rollback(0)` on the journal undoes all of it.

    `lender` supplies further copies when the run needs them.
    """
    state.journal.begin_transaction(frame_key, transaction.named)
    state.borrowed.begin_loan(borrowed, lender)
    try:
        if transaction.to_key is not None:
            find_target(state, transaction, block)
        terms = check(state, transaction, block, gas_left)
    except (Rejected, KeysNeeded) as obstacle:
        return _not_run(obstacle)
    else:
        return load_evm()(state.journal, transaction, block, terms, trial)
    finally:
        state.borrowed.end_loan()


def _not_run(obstacle: Rejected | KeysNeeded) -> Failed | NeedKeys:
    if isinstance(obstacle, KeysNeeded):
        return NeedKeys(obstacle.needs, Gas(0))
    return Failed(str(obstacle), not isinstance(obstacle, GasLimitReached))
