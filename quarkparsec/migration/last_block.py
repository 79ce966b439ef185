"""Completes a shard's last block, if the old node stopped after the root chain had committed it.

Other shards may have applied that epoch and given out its receipts, so it can't be dropped. But the shard has only
made the block's body durable. So the transactions run in today's EVM, each on the state as format 2 would have shown
it, and the legs are applied by hand. The result counts only if it has the header's receipts root and state root.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Final

from msgspec.structs import replace

from quarkparsec.chain.block import SWEPT, BodyEntry, ShardBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.legs import Credit
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import Corrupt, Incompatible, InvariantBroken, Rejected
from quarkparsec.migration.accounts import STUB_HASH, part_of, swept
from quarkparsec.migration.blocks import Endowment, OldCall, OldClaim, OldPayment, old_legs
from quarkparsec.migration.edits import StateEdits, blank_account
from quarkparsec.runners.block_context import STUB
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.transfer import debit
from quarkparsec.runners.validity import check
from quarkparsec.shard.blocks.rows import body_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.opening import open_block_again
from quarkparsec.state.account import UNSEALED_ROOT, Account
from quarkparsec.state.journal import Journal
from quarkparsec.state.place import Place
from quarkparsec.state.stored import read_sweep
from quarkparsec.store import Batch, Reader
from quarkparsec.trie.building import ordered_root
from quarkparsec.types import (
    Gas,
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


def complete(genesis: Genesis, reader: Reader, block: ShardBlock) -> Batch:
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
        context = open_block_again(rules, header.parent_hash, header, root_hash).context
        self._draft: Final = BlockDraft(Journal(_Shown(self, ShardKey(0)), _EVERYTHING), context)
        """It only makes the receipts: each transaction has a journal of its own."""

    def lanes(self) -> list[Receipt]:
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
        return self._draft.receipts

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
        transaction, key = decode_transaction(entry.raw, entry.sender), entry.frame_key
        shown = _Shown(self, key)
        shown.lend(transaction, money, endowments)
        journal, context = Journal(shown, _EVERYTHING), self._draft.context
        if is_debit:
            journal.begin_transaction(key)
            terms = check(journal, transaction, context, Gas(self._draft.gas_left))
            outcome = debit(journal, transaction, terms)
        elif not isinstance(outcome := execute(journal, transaction, key, context), Done):
            raise Rejected(f"a transaction can't run: {outcome}")
        self._draft.include(transaction, key, outcome)
        self._keep(journal, shown, transaction)

    def _keep(self, journal: Journal, shown: _Shown, transaction: Transaction) -> None:
        """Adopt what a transaction has changed."""
        self.edits.codes.update(journal.codes)
        for recipient, change in journal.changes().items():
            if recipient in shown.lent and not change.is_new_contract:
                continue
            holder = self.holder(recipient, shown.key)
            before = self.seen(holder) or blank_account(home_key(holder))
            after = change.account and change.account._replace(storage_root=before.storage_root)
            if after is not None and holder != recipient:
                after = before._replace(nonce=after.nonce, balance=after.balance)
            elif after is not None and transaction.to_key is not None:
                is_paid = recipient == transaction.to and after.balance
                key = self._addressed(holder, shown.key).shard_key if is_paid else after.shard_key
                after = after._replace(shard_key=key)
            self.edits.accounts[holder] = after
            self.edits.words.setdefault(holder, {}).update(change.storage)


class _Shown:
    """The state as one transaction saw it: a `StateSource`."""

    def __init__(self, run: _BlockRun, key: ShardKey) -> None:
        self.key: Final = key
        self.lent: Final[dict[Recipient, Account]] = {}
        """Accounts with money that stays with other shards, unless a contract is created there."""
        self._run: Final = run

    def lend(
        self, transaction: Transaction, money: int | None, waited: Mapping[Recipient, Endowment]
    ) -> None:
        """Show the money of a sender from another shard, and what waited for new contracts."""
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
        is_new = account is not None and account.storage_root == EMPTY_TRIE_ROOT
        if account is not None and is_new and self._run.edits.words.get(holder):
            return account._replace(storage_root=UNSEALED_ROOT)
        return account

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        return self._run.edits.word(self._run.holder(recipient, self.key), slot)

    def code(self, code_hash: Hash32) -> bytes | None:
        return STUB if code_hash == STUB_HASH else self._run.edits.code(code_hash)
