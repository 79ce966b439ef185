"""The shard key under which a transaction's call frames must run. Producer and followers check it after each run.

Gateways only guess a key, and a leg of sums takes any of its shard. A key can change a result in three ways: new
contracts get it, under `same_key` it says what can be called, and it decides in which shard a named account is found.
Otherwise, any key will do.

    the transaction                                           its key
    names one, unless it calls a contract under any_key       the one that it names
    runs no code, or under any_key creates nothing            any
    creates its contracts at home (`children_at_home`)        any
    requests one for its new contracts, under any_key         the one that it requests
    is a creation, or its target runs in every shard          what `chain.contract_keys` chooses
    calls portable code, under any_key                        its sender's
    calls any other code                                      that of its target

Everything is read through the journal, so lenders check it.
"""

from typing import Final

from quarkparsec.chain import contract_keys
from quarkparsec.chain.creation import requested_key
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.named_targets import is_contract
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.state.account import delegate_of
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.readers.borrowed import Lender
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Recipient, ShardKey, home_key
from quarkparsec.wire.borrowing import Need


class FrameKeys:
    """Determines the shard keys under which the transactions of one block must run."""

    def __init__(self, draft: BlockDraft) -> None:
        self._draft: Final = draft
        self._contract_keys: Final[dict[Recipient, ShardKey]] = {}
        """A cache of the shard keys of called contracts that run only where they live. Neither their code nor their
        key can change."""

    def corrected_key(self, transaction: Transaction, frame_key: ShardKey) -> ShardKey:
        """Correct `frame_key`, the gateway's guess of the shard key for `transaction`, before the transaction runs.

        If this shard knows the target to be a contract, return that contract's key; the contract may have been
        created after the guess. For portable code, which runs in its caller's shard, return the sender's key.
        Otherwise return `frame_key`. Under `same_key`, a key that the sender has signed is never changed: it decides
        what the transaction can call.
        """
        to, context, shard = transaction.to, self._draft.context, self._draft.state.shard
        is_fixed = transaction.to_key is not None and not context.any_key
        if to is None or to in context.everywhere or is_fixed:
            return frame_key
        if to in self._contract_keys:
            return self._contract_keys[to]
        contract = shard.contract(to)
        if contract is None:
            return frame_key
        is_named = transaction.to_key is not None and context.checks_places
        if is_named and shard.is_delegated(contract):
            return frame_key  # a user has a separate account under each key
        if context.any_key and shard.is_portable(contract):
            return transaction.origin_key
        # A delegation can change, so its key isn't cached.
        if not shard.is_delegated(contract):
            self._contract_keys[to] = contract.shard_key
        return contract.shard_key

    def required_key(
        self,
        transaction: Transaction,
        usual_key: ShardKey | None = None,
        lender: Lender | None = None,
    ) -> ShardKey | None:
        """Return the shard key under which `transaction` must run again; None if the run that has just ended may
        stand.

        A run may stand if it had the required key, or if no key could change its result. `usual_key`: the
        transaction's key in its sender's pool, if that is final (`Candidate.is_pinned`). `lender` supplies copies of
        other shards' accounts, as it did for the run. Raises KeysNeeded.
        """
        state, context, had = self._draft.state, self._draft.context, self._draft.journal.frame_key
        if (
            context.any_key
            and not state.journal.has_assigned_frame_key
            and transaction.to_key is None
            and transaction.to
        ):
            return None  # the common case: any key will do
        state.borrowed.missing.begin(is_reconnaissance=False)
        state.borrowed.begin_loan((), lender)
        try:
            if context.checks_places:
                key = _required_key(state, transaction, context)
            else:
                guess = had if usual_key is None else usual_key
                key = _key_before_revision_4(state, transaction, context, guess)
        finally:
            state.borrowed.end_loan()
        return None if key == had else key


def can_run_anywhere(transaction: Transaction, block: BlockContext) -> bool:
    """Return whether `transaction` is a call that may run in any shard, as long as no new contract inherits the shard
    key under which it runs.
    """
    return transaction.to is not None and transaction.from_key is None and block.runs_anywhere


def _required_key(
    state: WorkingState, transaction: Transaction, block: BlockContext
) -> ShardKey | None:
    """Return the shard key under which `transaction`, which has just run, must run; None if any key will do.

    This implements the table in the module's docstring. Raises KeysNeeded.
    """
    journal, to, named = state.journal, transaction.to, transaction.to_key
    if named is not None and not (block.any_key and _calls_contract(state, transaction, block)):
        return named
    if block.any_key and to is not None and not journal.has_assigned_frame_key:
        return None
    if block.any_key and named is None and (key := requested_key(transaction)) is not None:
        return key
    if to is None or to in block.everywhere:
        return _chosen_key(state, transaction, block)
    if _is_built_in(to, block) or not journal.has_code(to):
        return None
    if block.any_key and state.runs_with_caller(to):
        return transaction.origin_key
    return journal.key_of_code(to)


def likely_lookups(
    shard: ShardReader, transaction: Transaction, block: BlockContext
) -> tuple[Need, ...]:
    """Return the accounts that must probably be looked up in other shards to choose the shard key of the contract
    that `transaction` creates.

    Borrowing them in advance saves a second run. Empty for transactions that aren't creations or calls of a
    deterministic deployer.
    """
    to, keys = transaction.to, block.contract_keys
    if not (block.checks_places and (to is None or to in keys.deployers)):
        return ()
    if transaction.to_key is not None or requested_key(transaction) is not None:
        return ()
    # `ContractKeys.choose` stops at the first address that decides the key, so later ones needn't be borrowed.
    needs, listed = [], contract_keys.listed(transaction.access_list)
    for recipient in (*listed, *keys.mentioned(to, transaction.data)):
        if recipient in block.everywhere or _is_built_in(recipient, block):
            continue
        found = shard.contract(recipient)
        if recipient == transaction.sender:
            if recipient in listed:
                break
        elif found is None:
            needs.append(Need(recipient, home_key(recipient)))
        elif not (shard.is_portable(found) or shard.is_delegated(found)):
            break
    return tuple(needs)


def _key_before_revision_4(
    state: WorkingState, transaction: Transaction, block: BlockContext, guess: ShardKey
) -> ShardKey | None:
    """Return the shard key under which `transaction` must run before revision 4 of the rules; None if any key will
    do.

    Those revisions only ensure that running a call in another shard doesn't change where its new contracts live.
    `guess`: the key that the transaction had before it was sent there.
    """
    journal, to = state.journal, transaction.to
    if not (journal.newborn and to and transaction.from_key is None and block.runs_anywhere):
        return None
    if (key := requested_key(transaction)) is not None:
        return key
    # Portable code runs in its caller's shard, but only once that shard knows it to be portable.
    is_with_caller = guess == transaction.origin_key and state.runs_with_caller(to)
    return guess if is_with_caller or to in block.everywhere else journal.key_of_code(to)


def _calls_contract(state: WorkingState, transaction: Transaction, block: BlockContext) -> bool:
    """Return whether the target of `transaction`, which names explicit shard keys, is an ordinary contract.

    Unlike a user's account, a contract is the same under every key.
    """
    to = transaction.to
    if to is None or to in block.everywhere or _is_built_in(to, block):
        return False
    return to != transaction.sender and is_contract(state, to)


def _chosen_key(state: WorkingState, transaction: Transaction, block: BlockContext) -> ShardKey:
    """Return the shard key that `chain.contract_keys` chooses for the contracts that `transaction` creates.

    The choice depends on the existing contracts that its access list and its data mention. Raises KeysNeeded with all
    of those that must be borrowed first.
    """
    lacking: list[Need] = []
    listed = contract_keys.listed(transaction.access_list)

    def key_of_contract(recipient: Recipient) -> ShardKey | None:
        if recipient in block.everywhere or _is_built_in(recipient, block):
            return None
        try:
            found = state.journal.contracts.contract(recipient)
            is_older = found.has_code and not found.created
            counts = is_older and (
                recipient in listed or _is_stationary_contract(state, recipient)
            )
        except KeysNeeded as needed:  # continue, so that one more run has all of them
            lacking.extend(needed.needs)
            return None
        return found.shard_key if counts else None

    keys, sender = block.contract_keys, transaction.sender
    mentioned = [
        recipient
        for recipient in keys.mentioned(transaction.to, transaction.data)
        if recipient != sender
    ]
    key = keys.choose(sender, transaction.access_list, mentioned, key_of_contract)
    if lacking:
        raise KeysNeeded(*lacking)
    return key


def _is_stationary_contract(state: WorkingState, contract: Recipient) -> bool:
    """Return whether `contract` runs only in its own shard: its code is neither portable nor a delegation. Raises
    KeysNeeded.
    """
    return not (state.runs_with_caller(contract) or delegate_of(state.journal.code(contract)))


def _is_built_in(recipient: Recipient, block: BlockContext) -> bool:
    """Return whether `recipient` is a precompile or the history contract. These exist in every shard, and never call
    or create contracts.
    """
    is_history = recipient == HISTORY_ADDRESS and block.history_since > 0
    return is_history or recipient in PRECOMPILES[block.fork]
