"""Completes a shard's last block, if the old node stopped after the root chain had committed it.

Other shards may have applied that epoch and given out its receipts, so it can't be dropped. But the shard has only
made the block's body durable. So the transactions run in today's EVM, each on the state as format 2 would have shown
it, and the legs are applied by hand. The result counts only if it has the header's receipts root and state root.
"""

from __future__ import annotations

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
"""A transaction of format 2 borrowed nothing: whatever its shard didn't have didn't exist."""


def complete(genesis: Genesis, reader: Reader, block: ShardBlock) -> WriteBatch:
    """The rows that apply `block` to a shard's database. Raises Incompatible if they can't be found."""
    run, header = _BlockRun(genesis, reader, block), block.header
    try:
        receipts = run.lanes()
        root, batch = run.edits.seal(block.number, block.sweep)
        roots = root, ordered_root([receipt.encode() for receipt in receipts])
        if roots != (header.state_root, header.receipts_root):
            raise Rejected("today's rules give another result")
    except (Rejected, InvariantBroken) as error:
        raise Incompatible(
            f"shard {run.edits.place.shard_id} was stopped in the middle of block {block.number}, which "
            f"only the old release can finish ({error}). Start that once more, and stop it with Ctrl-C"
        ) from error
    return batch | body_batch(block, receipts)


class _BlockRun:
    """One block on the state before it."""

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
        """A draft that only makes the receipts: each transaction has a journal of its own."""

    def lanes(self) -> tuple[Receipt, ...]:
        """Run all lanes, and return the receipts. Raises Rejected."""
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
            self._add(payout.recipient, -payout.amount, payout.shard_key)
        for credit in (one for each in legs.credits for one in each.credits):
            if isinstance(credit, Credit):
                self._add(credit.recipient, credit.amount, credit.shard_key)
        coinbase = block.header.coinbase
        self._add(coinbase, block.fees, home_key(coinbase))
        return BlockReceipts.with_blooms(self._draft.receipts)

    # --- accounts

    def seen(self, recipient: Recipient) -> Account | None:
        """An entry as the shard showed it, whether the sweep had reached it or not."""
        account = self.edits.account(recipient)
        if account is None or self.edits.place.owns(account.shard_key):
            return account
        is_kept = recipient in self.well_known or recipient in self.edits.accounts
        return account if is_kept else swept(account, self.edits.code)

    def holder(self, recipient: Recipient, key: ShardKey) -> Recipient:
        """The entry that has the money and the storage of a recipient, for frames with this key."""
        return part_of(recipient, key) if recipient in self.well_known else recipient

    def _addressed(self, recipient: Recipient, key: ShardKey) -> Account:
        """The account that money for a 24-byte address goes to."""
        account, owns = self.seen(recipient), self.edits.place.owns
        if account is not None and (account.has_code or owns(account.shard_key)):
            return account
        key = home_key(recipient) if owns(home_key(recipient)) else key
        return (account or blank_account(key))._replace(shard_key=key)

    def _add(self, recipient: Recipient, amount: int, key: ShardKey) -> None:
        if amount:
            holder = self.holder(recipient, key)
            account = self._addressed(holder, key) if amount > 0 else self.seen(holder)
            if account is None or account.balance + amount < 0:
                raise Rejected("money is missing")
            self.edits.accounts[holder] = account._replace(balance=Wei(account.balance + amount))

    # --- lanes

    def _sweep(self) -> None:
        if self._cursor == SWEPT:
            return
        stop = self._block.sweep
        for recipient, account in self.edits.all_stored():
            is_due = self._cursor <= recipient and (stop == SWEPT or recipient < stop)
            if is_due and (seen := self.seen(recipient)) != account:
                self.edits.accounts[recipient] = seen

    def _apply(self, leg: OldCall | OldPayment | OldClaim, entries: Iterator[BodyEntry]) -> None:
        if isinstance(leg, OldCall):
            self._execute(next(entries), leg.money, leg.endowments)
            return
        recipient = leg.sender if isinstance(leg, OldPayment) else leg.recipient
        account = self.seen(recipient) or blank_account(home_key(recipient))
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
        transaction = decode_transaction(entry.raw, entry.sender)
        shown = _Shown(self, entry.frame_key, entry.sender)
        shown.lend(transaction, money, endowments)
        state, outcome = self._run(shown, transaction, is_debit)
        if found := shown.hidden & {each.recipient for each in state.journal.newborn}:
            shown.reveal(found)  # a new contract sees the money that has waited for it
            state, outcome = self._run(shown, transaction, is_debit)
        if not isinstance(outcome, Done):
            raise Rejected(f"a transaction can't run: {outcome}")
        self._draft.include(transaction, shown.key, outcome)
        self.edits.codes.update(state.shard.codes)
        for recipient, change in state.changes().items():
            holder = self.holder(recipient, shown.key)
            self.edits.accounts[holder] = self._after(shown, transaction, recipient, change)
            self.edits.words.setdefault(holder, {}).update(change.storage)

    def _run(
        self, shown: _Shown, transaction: Transaction, is_debit: bool
    ) -> tuple[WorkingState, Outcome]:
        state, context = WorkingState(shown, _EVERYTHING), self._draft.context
        state.journal.begin_transaction(shown.key)
        terms = gas_terms(transaction, context)  # the block is committed, so it was valid
        if is_debit:
            return state, debit(state.journal, transaction, terms)
        transaction = _as_authorized(transaction, shown.key)
        return state, load_evm()(state.journal, transaction, context, terms, FIRST_TRIAL)

    def _after(
        self, shown: _Shown, transaction: Transaction, recipient: Recipient, change: EntryChange
    ) -> Account | None:
        """The entry to store for an account that a transaction has changed."""
        holder, after = self.holder(recipient, shown.key), change.account
        before = self.seen(holder) or blank_account(home_key(holder))
        if after is None:
            return None
        if holder != recipient:
            return before._replace(nonce=after.nonce, balance=after.balance)
        if recipient in shown.hidden:
            after = before._replace(balance=Wei(before.balance + after.balance))
        elif recipient in shown.lent and not change.is_new_contract:
            after = after._replace(nonce=before.nonce, balance=before.balance)
        if transaction.to_key is not None and recipient == transaction.to:
            after = after._replace(shard_key=self._addressed(holder, shown.key).shard_key)
        return after._replace(storage_root=before.storage_root)


def _as_authorized(transaction: Transaction, frame_key: ShardKey) -> Transaction:
    """A transaction without the authorizations that format 2 skipped: those of accounts with another key."""

    def key_of(authorization: Authorization) -> ShardKey | None:
        _, named_key = split_chain_id(authorization.chain_id)
        authority = authorization.authority()
        return home_key(authority) if authority and named_key is None else named_key

    kept = tuple([each for each in transaction.authorizations if key_of(each) == frame_key])
    return replace(transaction, authorizations=kept)


class _Shown:
    """The state as one transaction saw it: a `StateSource`."""

    def __init__(self, run: _BlockRun, key: ShardKey, sender: Recipient) -> None:
        self.key: Final = key
        self.lent: Final[dict[Recipient, Account]] = {}
        """Accounts with money that stays with other shards, unless a contract is created there."""
        self.hidden: Final[set[Recipient]] = set()
        """Accounts of other keys. Frames saw nothing of their money, and nothing at all of such users."""
        self._revealed: Final = {sender}
        self._run: Final = run

    def reveal(self, recipients: Set[Recipient]) -> None:
        """Show accounts as they are from now on."""
        self._revealed.update(recipients)
        self.hidden.difference_update(recipients)

    def lend(
        self, transaction: Transaction, money: int | None, waited: Mapping[Recipient, Endowment]
    ) -> None:
        """Show the money of a sender from another shard, and what waited for new contracts."""
        self.reveal(waited.keys())
        for recipient, (balance, is_taken) in waited.items():
            own = self.account(recipient) or blank_account(home_key(recipient))
            nonce = Nonce(own.nonce or int(is_taken))
            self.lent[recipient] = own._replace(nonce=nonce, balance=Wei(own.balance + balance))
        if money is not None:
            sender = transaction.sender
            own = self.account(sender) or blank_account(home_key(sender))
            self.lent[sender] = own._replace(nonce=Nonce(transaction.nonce), balance=Wei(money))

    def account(self, recipient: Recipient) -> Account | None:
        holder = self._run.holder(recipient, self.key)
        account = self.lent.get(recipient) or self._run.seen(holder)
        if holder != recipient:
            contract, part = self._run.seen(recipient), account or blank_account(self.key)
            if contract is None:
                raise Corrupt(f"the well-known contract 0x{recipient.hex()} is missing")
            nonce = max(part.nonce, contract.nonce)
            account = part._replace(nonce=nonce, code_hash=contract.code_hash)
        elif account and account.shard_key != self.key and recipient not in self._revealed:
            self.hidden.add(recipient)
            left = swept(account, self.code)
            return left if left is not None and left.has_code else None
        is_new = account is not None and account.storage_root == EMPTY_TRIE_ROOT
        if account is not None and is_new and self._run.edits.words.get(holder):
            return account._replace(storage_root=UNSEALED_ROOT)
        return account

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        return self._run.edits.storage(self._run.holder(recipient, self.key), slot)

    def code(self, code_hash: Hash32) -> bytes | None:
        return STUB if code_hash == STUB_HASH else self._run.edits.code(code_hash)


# How data format 2 stored what a shard didn't own.
#
# Of a contract that lived elsewhere, a shard had a *stub*: an entry with that contract's key and the code `600080fd`.
# Today it has a reference, with the true code.


def swept(account: Account, code_of: Callable[[Hash32], bytes | None]) -> Account | None:
    """What the sweep left of an entry of the other half: a stub, a user's nonce, or nothing."""
    is_contract = account.has_code and delegate_of(code_of(account.code_hash) or b"") is None
    code_hash = STUB_HASH if is_contract else EMPTY_HASH
    left = account._replace(balance=Wei(0), storage_root=EMPTY_TRIE_ROOT, code_hash=code_hash)
    return None if left.is_blank else left
