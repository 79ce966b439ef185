"""Completes a shard's last block, if the old node stopped after the root chain had committed it.

Other shards may have applied that epoch and served its receipts, so it can't be dropped. But this shard has only made
the block's body durable. So the transactions run in the current EVM, each on the state as format 2 presented it, and
the legs are applied directly. The result is accepted only if it has the header's receipts root and state root.
"""

from collections.abc import Callable, Iterator, Mapping, Set
from itertools import islice
from typing import Final

from msgspec.structs import replace

from quarkparsec.chain.block import SWEPT, BodyEntry, ShardBlock
from quarkparsec.chain.chain_ids import split_chain_id
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.legs import Credit
from quarkparsec.chain.receipt import BlockReceipts, Receipt
from quarkparsec.chain.transaction import Authorization, Transaction, decode_transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import Corrupt, Incompatible, InvariantBroken, Rejected
from quarkparsec.maintenance.migration.blocks import (
    Endowment,
    OldCall,
    OldClaim,
    OldPayment,
    old_legs,
)
from quarkparsec.maintenance.migration.edits import StateEdits, blank_account
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.runners.block_context import STUB, STUB_HASH
from quarkparsec.runners.dispatch import load_evm
from quarkparsec.runners.outcome import Done, Outcome
from quarkparsec.runners.transfer import debit
from quarkparsec.runners.trial import FIRST_TRIAL
from quarkparsec.runners.validity import gas_terms
from quarkparsec.shard.blocks.rows import body_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.opening import open_block_again
from quarkparsec.state.account import UNSEALED_ROOT, Account, delegate_of
from quarkparsec.state.entry import EntryChange
from quarkparsec.state.place import Place
from quarkparsec.state.stored import read_sweep
from quarkparsec.state.well_known_parts import part_of
from quarkparsec.state.working_state import WorkingState
from quarkparsec.trie.lists import ordered_root
from quarkparsec.types import (
    Hash32,
    Nonce,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    Wei,
    home_key,
)

_EVERYTHING: Final = Place(ShardId(0), 1)
"""A place that owns every key. Format 2 had no loans: an account that the shard didn't have didn't exist."""


def complete(genesis: Genesis, reader: Reader, block: ShardBlock) -> WriteBatch:
    """Re-execute `block`, and return the batch that applies it. Raises Incompatible if the result differs."""
    run, header = _BlockRun(genesis, reader, block), block.header
    try:
        receipts = run.run_lanes()
        root, batch = run.edits.seal(block.number, block.sweep)
        roots = root, ordered_root([receipt.encode() for receipt in receipts])
        if roots != (header.state_root, header.receipts_root):
            raise Rejected("the current rules give a different result")
    except (Rejected, InvariantBroken) as error:
        raise Incompatible(
            f"shard {run.edits.place.shard_id} was stopped in the middle of block {block.number}, which "
            f"only the old release can finish ({error}). Start that once more, and stop it with Ctrl-C"
        ) from error
    return batch | body_batch(block, receipts)


class _BlockRun:
    """The re-execution of one format 2 block on the state before it."""

    def __init__(self, genesis: Genesis, reader: Reader, block: ShardBlock) -> None:
        self.edits: Final = StateEdits(reader)
        self.well_known: Final = genesis.well_known
        self._block: Final = block
        self._cursor: Final = read_sweep(reader)
        rules = replace(
            genesis,
            gas_limit=block.header.gas_limit,
            contract_calls="same_key",
            everywhere=frozenset(genesis.well_known),
        )
        header, root_hash = block.header, BlockStore(reader).root_hash
        context = open_block_again(rules, header.parent_hash, block, 1, root_hash).context
        self._draft: Final = BlockDraft(context.working_state(self.edits, _EVERYTHING), context)
        """A draft that is only used to build the receipts: each transaction has its own journal."""

    def run_lanes(self) -> tuple[Receipt, ...]:
        """Replay the block in format 2's order, and return its receipts. Raises Rejected.

        The order is: garbage collection, in-shard transactions, cross-shard calls, transfers, payouts, credits and
        fees.
        """
        block, entries = self._block, iter(self._block.entries)
        legs = old_legs(block.legs.original)
        self._sweep()
        for entry in islice(entries, block.in_shard_count):
            self._execute(entry, None, {})
        for leg in legs.tickets:
            self._apply(leg, entries)
        for entry in entries:
            self._execute(entry, None, {}, is_debit=True)
        for payout in legs.payouts:
            self._add_balance(payout.recipient, -payout.amount, payout.shard_key)
        for credit in (item for arrived in legs.credits for item in arrived.credits):
            if isinstance(credit, Credit):
                self._add_balance(credit.recipient, credit.amount, credit.shard_key)
        coinbase = block.header.coinbase
        self._add_balance(coinbase, block.fees, home_key(coinbase))
        return BlockReceipts.with_blooms(self._draft.receipts)

    # --- accounts

    def visible_entry(self, recipient: Recipient) -> Account | None:
        """Return the account of `recipient` as format 2 showed it to transactions.

        An account that a split gave to another shard appears as `reduced_entry` leaves it, even before garbage
        collection has reached it.
        """
        account = self.edits.account(recipient)
        if account is None or self.edits.place.owns(account.shard_key):
            return account
        is_kept = recipient in self.well_known or recipient in self.edits.accounts
        return account if is_kept else reduced_entry(account, self.edits.code)

    def holder(self, recipient: Recipient, key: ShardKey) -> Recipient:
        """Return the entry that holds the balance and storage of `recipient` for frames under `key`.

        Format 2 gave each predeploy a separate entry for each shard key.
        """
        return part_of(recipient, key) if recipient in self.well_known else recipient

    def _payee(self, recipient: Recipient, key: ShardKey) -> Account:
        """Return the account that receives a payment to `recipient` under `key`, creating it if necessary."""
        account, owns = self.visible_entry(recipient), self.edits.place.owns
        if account is not None and (account.has_code or owns(account.shard_key)):
            return account
        key = home_key(recipient) if owns(home_key(recipient)) else key
        return (account or blank_account(key))._replace(shard_key=key)

    def _add_balance(self, recipient: Recipient, amount: int, key: ShardKey) -> None:
        """Add `amount`, which may be negative, to the balance of `recipient` under `key`. Raises Rejected."""
        if amount:
            holder = self.holder(recipient, key)
            account = self._payee(holder, key) if amount > 0 else self.visible_entry(holder)
            if account is None or account.balance + amount < 0:
                raise Rejected("money is missing")
            self.edits.accounts[holder] = account._replace(balance=Wei(account.balance + amount))

    # --- lanes

    def _sweep(self) -> None:
        """Do the block's step of garbage collection: reduce the foreign entries between the old and new cursors."""
        if self._cursor == SWEPT:
            return
        stop = self._block.sweep
        for recipient, account in self.edits.all_stored():
            is_due = self._cursor <= recipient and (stop == SWEPT or recipient < stop)
            if is_due and (visible := self.visible_entry(recipient)) != account:
                self.edits.accounts[recipient] = visible

    def _apply(self, leg: OldCall | OldPayment | OldClaim, entries: Iterator[BodyEntry]) -> None:
        """Apply one cross-shard step of a format 2 block to `edits`.

        A call executes the next of `entries`. A payment charges the local sender of a call in another shard. A claim
        empties the address of a contract that another shard created, and leaves a stub if the contract stays.
        """
        if isinstance(leg, OldCall):
            self._execute(next(entries), leg.money, leg.endowments)
            return
        recipient = leg.sender if isinstance(leg, OldPayment) else leg.recipient
        account = self.visible_entry(recipient) or blank_account(home_key(recipient))
        if isinstance(leg, OldPayment):
            balance = Wei(account.balance + leg.money_back - leg.money)
            account = account._replace(nonce=Nonce(account.nonce + 1), balance=balance)
        elif leg.stays:
            self.edits.codes[STUB_HASH] = STUB
            account = account._replace(
                balance=Wei(0), code_hash=STUB_HASH, shard_key=leg.shard_key
            )
        else:
            account = account._replace(balance=Wei(0))
        self.edits.accounts[recipient] = account

    def _execute(
        self,
        entry: BodyEntry,
        money: int | None,
        endowments: Mapping[Recipient, Endowment],
        *,
        is_debit: bool = False,
    ) -> None:
        """Execute the transaction `entry`, and record its changes in `edits`. Raises Rejected.

        `money` is what a sender of another shard sent along, and `endowments` are what its new contracts' addresses
        held in other shards. With `is_debit`, it is a cross-shard transfer, of which only the sender's side runs
        here.
        """
        transaction = decode_transaction(entry.raw, entry.sender)
        view = _TransactionView(self, entry.frame_key, entry.sender)
        view.lend(transaction, money, endowments)
        state, outcome = self._run(view, transaction, is_debit)
        if found := view.hidden & {created.recipient for created in state.journal.newborn}:
            view.reveal(found)  # a new contract sees the balance that its address already had
            state, outcome = self._run(view, transaction, is_debit)
        if not isinstance(outcome, Done):
            raise Rejected(f"a transaction can't run: {outcome}")
        self._draft.include(transaction, view.key, outcome)
        self.edits.codes.update(state.shard.codes)
        for recipient, change in state.changes().items():
            holder = self.holder(recipient, view.key)
            self.edits.accounts[holder] = self._entry_to_store(
                view, transaction, recipient, change
            )
            self.edits.words.setdefault(holder, {}).update(change.storage)

    def _run(
        self, view: _TransactionView, transaction: Transaction, is_debit: bool
    ) -> tuple[WorkingState, Outcome]:
        state, context = WorkingState(view, _EVERYTHING), self._draft.context
        state.journal.begin_transaction(view.key)
        terms = gas_terms(transaction, context)  # the block is committed, so it was valid
        if is_debit:
            return state, debit(state.journal, transaction, terms)
        transaction = _without_skipped_authorizations(transaction, view.key)
        return state, load_evm()(state.journal, transaction, context, terms, FIRST_TRIAL)

    def _entry_to_store(
        self,
        view: _TransactionView,
        transaction: Transaction,
        recipient: Recipient,
        change: EntryChange,
    ) -> Account | None:
        """Return the account to store for `recipient` after a transaction's `change`; None if it is deleted.

        The transaction saw the state through `view`. So this restores what that view had hidden, and removes the
        money of other shards that it had added.
        """
        holder, after = self.holder(recipient, view.key), change.account
        before = self.visible_entry(holder) or blank_account(home_key(holder))
        if after is None:
            return None
        if holder != recipient:
            return before._replace(nonce=after.nonce, balance=after.balance)
        if recipient in view.hidden:
            after = before._replace(balance=Wei(before.balance + after.balance))
        elif recipient in view.lent and not change.is_new_contract:
            after = after._replace(nonce=before.nonce, balance=before.balance)
        if transaction.to_key is not None and recipient == transaction.to:
            after = after._replace(shard_key=self._payee(holder, view.key).shard_key)
        return after._replace(storage_root=before.storage_root)


def _without_skipped_authorizations(transaction: Transaction, frame_key: ShardKey) -> Transaction:
    """Return `transaction` without the authorizations that format 2 skipped: those under another key than
    `frame_key`.
    """

    def key_of(authorization: Authorization) -> ShardKey | None:
        _, named_key = split_chain_id(authorization.chain_id)
        authority = authorization.authority()
        return home_key(authority) if authority and named_key is None else named_key

    kept = tuple([item for item in transaction.authorizations if key_of(item) == frame_key])
    return replace(transaction, authorizations=kept)


class _TransactionView:
    """A `StateSource` with the state as one format 2 transaction saw it."""

    def __init__(self, run: _BlockRun, key: ShardKey, sender: Recipient) -> None:
        self.key: Final = key
        self.lent: Final[dict[Recipient, Account]] = {}
        """Accounts that appear with money of other shards.

        That money is stored here only if they become contracts.
        """
        self.hidden: Final[set[Recipient]] = set()
        """Accounts under other keys.

        Frames saw such a contract as a stub without money, and didn't see such users.
        """
        self._revealed: Final = {sender}
        self._run: Final = run

    def reveal(self, recipients: Set[Recipient]) -> None:
        """Stop hiding the accounts of `recipients`."""
        self._revealed.update(recipients)
        self.hidden.difference_update(recipients)

    def lend(
        self,
        transaction: Transaction,
        money: int | None,
        endowments_by_address: Mapping[Recipient, Endowment],
    ) -> None:
        """Show `transaction` the money that format 2 brought from other shards.

        That is the `money` that a remote sender sent along, and the balances that its new contracts' addresses
        already had.
        """
        self.reveal(endowments_by_address.keys())
        for recipient, (balance, is_taken) in endowments_by_address.items():
            own = self.account(recipient) or blank_account(home_key(recipient))
            nonce = Nonce(own.nonce or int(is_taken))
            self.lent[recipient] = own._replace(nonce=nonce, balance=Wei(own.balance + balance))
        if money is not None:
            sender = transaction.sender
            own = self.account(sender) or blank_account(home_key(sender))
            self.lent[sender] = own._replace(nonce=Nonce(transaction.nonce), balance=Wei(money))

    def account(self, recipient: Recipient) -> Account | None:
        """Return the account of `recipient` as a format 2 transaction under this view's shard key saw it.

        A predeploy has its code, but the balance and storage of its entry for this key. Under other keys, contracts
        appear as stubs and users not at all, unless they are revealed.
        """
        holder = self._run.holder(recipient, self.key)
        account = self.lent.get(recipient) or self._run.visible_entry(holder)
        if holder != recipient:
            contract, part = self._run.visible_entry(recipient), account or blank_account(self.key)
            if contract is None:
                raise Corrupt(f"the predeploy 0x{recipient.hex()} is missing")
            nonce = max(part.nonce, contract.nonce)
            account = part._replace(nonce=nonce, code_hash=contract.code_hash)
        elif account and account.shard_key != self.key and recipient not in self._revealed:
            self.hidden.add(recipient)
            left = reduced_entry(account, self.code)
            return left if left is not None and left.has_code else None
        is_new = account is not None and account.storage_root == EMPTY_TRIE_ROOT
        if account is not None and is_new and self._run.edits.words.get(holder):
            return account._replace(storage_root=UNSEALED_ROOT)
        return account

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        return self._run.edits.storage(self._run.holder(recipient, self.key), slot)

    def code(self, code_hash: Hash32) -> bytes | None:
        return STUB if code_hash == STUB_HASH else self._run.edits.code(code_hash)


def reduced_entry(account: Account, code_of: Callable[[Hash32], bytes | None]) -> Account | None:
    """Return what format 2's garbage collection left of a foreign `account`: a stub, a user's nonce, or None.

    A *stub* stood for a contract of another shard: an entry with that contract's key and the code `600080fd`. The
    current format has a forwarding pointer instead, with the real code.
    """
    is_contract = account.has_code and delegate_of(code_of(account.code_hash) or b"") is None
    code_hash = STUB_HASH if is_contract else EMPTY_HASH
    left = account._replace(balance=Wei(0), storage_root=EMPTY_TRIE_ROOT, code_hash=code_hash)
    return None if left.is_blank else left
