"""The state of one shard during an epoch: a journal over its readers (`readers`).

The EVM sees only the journal. What concerns other shards is here: what an execution leg leaves behind, and what
arrives from them. A call has a working state, too, with one shard that owns every key.
"""

from collections.abc import Sequence
from typing import Final

from quarkparsec.crypto.keccak import keccak
from quarkparsec.state.account import Account, Spread, is_portable
from quarkparsec.state.copies import account_of, has_final_code
from quarkparsec.state.entry import EntryChange
from quarkparsec.state.history_contract import HISTORY_ADDRESS, HistoryContract
from quarkparsec.state.journal import Journal
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.place import Place
from quarkparsec.state.readers.borrowed import BorrowedReader, Placeholders
from quarkparsec.state.readers.history import HistoryReader
from quarkparsec.state.readers.shard import ShardReader, StateSource
from quarkparsec.state.readers.spread import SpreadReader
from quarkparsec.types import Address, Hash32, Nonce, Recipient, Wei, home_key
from quarkparsec.wire.borrowing import EntryCopy, RowCredit


class WorkingState:
    """A journal and its readers. Nothing here is durable: sealing writes `changes`, and an abort drops it all."""

    def __init__(
        self,
        source: StateSource,
        place: Place,
        history: HistoryContract | None = None,
        stale: StaleCopies | None = None,
    ) -> None:
        """Build the readers. `history` is None in a block without the history contract, and `stale` supplies
        placeholders for missing entries.
        """
        self.has_history: Final = history is not None
        self.shard_count: Final = place.shard_count
        self.shard: Final = ShardReader(source, place)
        self.borrowed: Final = BorrowedReader(self.shard, Placeholders(place.owns, stale))
        self.spread: Final = SpreadReader(self.borrowed)
        contracts = self.spread if history is None else HistoryReader(self.spread, history)
        self.journal: Final = Journal(self.borrowed, contracts)
        self.borrowed_codes: Final[set[Hash32]] = set()
        """Codes that were borrowed, and are stored with the epoch."""
        self._spread_in_leg: Final[set[Recipient]] = set()
        """The spread contracts whose storage the open leg has used."""

    def changes(self) -> dict[Recipient, EntryChange]:
        """Return all entries of this shard that this epoch changed, ordered by recipient."""
        self.borrowed.release()
        return self.shard.changes(sorted(self.journal.dirty))

    # --- where code runs

    def runs_code(self, recipient: Recipient) -> bool:
        """Return whether a payment to this shard's entry of a recipient runs code."""
        is_history = self.has_history and recipient == HISTORY_ADDRESS
        return is_history or self.shard.row(recipient).has_code

    def runs_with_caller(self, recipient: Recipient) -> bool:
        """Return whether the contract `recipient`, which the transaction has called, runs in its caller's shard: it
        is spread, or its code is portable."""
        is_spread = self.journal.contracts.contract(recipient).spread is Spread.STORAGE
        return is_spread or is_portable(self.journal.code(recipient))

    # --- execution legs

    def keep_for_leg(self) -> None:
        """Keep the borrowed accounts for the next transactions of the same execution leg, until `end_leg`. Call this
        once the last transaction is included in the block."""
        self.borrowed.keep_for_leg()
        if self.spread.spread_slots:
            self._spread_in_leg.update(self.spread.spread_slots.values())

    def end_leg(self, borrowed: Sequence[EntryCopy], *, refers_to_all: bool = False) -> None:
        """End an execution leg, the transactions that ran with the `borrowed` copies of other shards' accounts. Keep
        the codes that came with them in this shard.

        Also store a forwarding pointer to each borrowed contract whose code can run anywhere, so that the next leg
        needn't borrow it. A spread contract gets one only if its storage was used, because then every replay has its
        code. With `refers_to_all`, so does each contract whose copy has brought its code.
        """
        codes = {keccak(copy.code): copy.code for copy in borrowed if copy.code}
        self.shard.codes.update(codes)
        self.borrowed_codes.update(codes)
        self.borrowed.end_leg()
        for copy in borrowed:
            contract = self.borrowed.lent_contract(copy.recipient)
            if contract and (
                (refers_to_all and has_final_code(copy))
                or self._is_referable(copy.recipient, contract)
            ):
                self._store_forwarding_pointer(copy.recipient, contract)
        self._spread_in_leg.clear()

    def _is_referable(self, recipient: Recipient, contract: Account) -> bool:
        """Return whether the borrowed `contract` gets a forwarding pointer here: it is spread and this leg has used
        its storage, or its code is portable."""
        is_spread = bool(contract.spread) and recipient in self._spread_in_leg
        return is_spread or is_portable(self.borrowed.local_code(contract.code_hash))

    def _store_forwarding_pointer(self, recipient: Recipient, contract: Account) -> None:
        """Store a forwarding pointer to `contract`, which lives in another shard, unless this shard already has an
        entry for `recipient`."""
        row = self.shard.row(recipient)
        if not row.exists:
            self.shard.codes[contract.code_hash] = self.borrowed.local_code(contract.code_hash)
            self.journal.overwrite(row, contract._replace(nonce=Nonce(1), balance=Wei(0)), {})

    # --- what arrives from other shards

    def take_back(self, copy: EntryCopy) -> None:
        """Apply `copy`, the changes that another shard has made to an account that it borrowed from this shard."""
        self.journal.begin_transaction(self.journal.frame_key)
        row = self.shard.row(copy.recipient)
        for slot, _ in copy.slots:
            self.shard.word(row, slot)  # sealing needs the old words
        if copy.code:
            self.shard.codes[keccak(copy.code)] = copy.code
        words = {slot: int.from_bytes(word, "big") for slot, word in copy.slots}
        self.journal.overwrite(row, account_of(copy), words)
        self.shard.place(row)

    def credit(self, address: Address, amount: int) -> None:
        """Credit money that arrives for an address."""
        self.journal.begin_transaction(address.shard_key, (address,))
        self.journal.add_balance(address.recipient, amount)
        self.journal.end_transaction()

    def credit_row(self, credit: RowCredit) -> None:
        """Apply `credit`, a deferred addition to a word of a storage partition or of a Lua contract's row."""
        self.journal.begin_transaction(home_key(credit.recipient))
        self.journal.credit_word(credit.recipient, credit.slot, credit.amount)
        self.journal.end_transaction()
