"""Runs a call on a table of words (`state.word_table`), and says what it has read and added."""

from __future__ import annotations

from typing import Final

from msgspec import Struct

from quarkparsec.chain.permissions.roles import ROLE_CONTRACTS
from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import ExecutionFault, Rejected
from quarkparsec.runners import dispatch
from quarkparsec.runners.batch import BATCH_GAS_MAX, BatchAborts, done_of, special_targets
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.trial import FIRST_TRIAL, Trial
from quarkparsec.runners.validity import GasTerms
from quarkparsec.state.account import RESERVED_BYTE
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.word_table import EXISTS, MASKS, NONCE, WordJournal, WordTable
from quarkparsec.types import RECIPIENT_BYTES, WORD_MAX, Recipient, Slot


class WordRun(Struct, gc=False):
    """One speculative run of a call: the words that it has `seen`, and what it has `added`. Any run on the same
    `seen` words gives the same result, if the sender has the nonce and can pay."""

    done: Done | None
    """The outcome; None if the run didn't finish."""
    seen: dict[bytes, int]
    added: dict[bytes, int]
    is_barred: bool


class WordRunner:
    """Runs calls of one block speculatively on a `WordTable`, without changing any shard."""

    def __init__(self, table: WordTable, block: BlockContext) -> None:
        self.table: Final = table
        self.journal: Final = WordJournal(table)
        self._block: Final = block
        self._special: Final = special_targets(block)
        self._aborts: Final = BatchAborts()
        # The history contract isn't stored, and the check of a transaction reads roles under other keys.
        table.barred.update([HISTORY_ADDRESS, *ROLE_CONTRACTS])

    def run(self, call: Transaction, trial: Trial = FIRST_TRIAL) -> WordRun:
        """Run `call`, and return the words that it has read and the amounts that it has added, which stay in the
        table. The run is *barred* if the call is invalid, or does something that the table can't express."""
        table, journal, block = self.table, self.journal, self._block
        words, read, added = table.words, table.read, {}
        read.clear()
        table.entries.clear()
        journal.overwritten.clear()
        journal.begin_transaction(journal.frame_key)
        try:
            terms = dispatch.check_on_journal(journal, call, block)
            read.discard(call.sender)
            if trial is FIRST_TRIAL and (run := self._run_as_batch(call, terms)):
                return run
            done = dispatch.load_evm()(journal, call, block, terms, trial)
        except (Rejected, KeysNeeded, ExecutionFault):
            return WordRun(None, {}, {}, is_barred=True)
        for key, old in journal.overwritten.items():
            if (new := words[key]) != old:
                added[key] = (new - old) & WORD_MAX
            elif not old and not table.look_up(holder := table.place(key)[0]):
                # Writing a zero to a missing partition or row would create and delete that account, which would end
                # the leg. So the account must be confirmed to exist.
                read.add(holder + EXISTS)
                table.word(holder + EXISTS)
        read.update(journal.accessed, journal.overwritten)
        # The coinbase is always warm, so the next run could use its cached code without recording a read.
        if block.coinbase in read:
            journal.version = object()
        seen = {key: words[key] for key in read if key in words}
        seen.update(journal.overwritten)
        for recipient in journal.touched:
            entry, mask = table.entries[recipient], MASKS[RECIPIENT_BYTES]
            new = (entry.nonce * NONCE + entry.balance) & mask
            added[recipient], words[recipient] = (new - words[recipient]) & mask, new
        is_barred = not table.barred.isdisjoint(read)
        return WordRun(done if isinstance(done, Done) else None, seen, added, is_barred)

    def _run_as_batch(self, call: Transaction, terms: GasTerms) -> WordRun | None:
        """Run the validated `call` as a `batch` of one, which is faster because it bypasses the journal. Return None
        if the call needs more than a batch supports."""
        table, journal, block, to = self.table, self.journal, self._block, call.to
        is_usual = not (call.value or call.access_list or call.authorizations)
        if not (is_usual and to in table.at_hand and to and call.gas_limit <= BATCH_GAS_MAX):
            return None
        code = journal.code(to)
        if code[0] == RESERVED_BYTE or to in self._special or self._aborts.excludes(call):
            return None
        calls = [(call, call.gas_limit - terms.intrinsic_gas, terms.gas_price, code)]
        results, version = dispatch.load_batch_runner()(journal, block, calls, self._word, True)
        self._aborts.note(len(results), None if results else call)
        if not results:
            journal.version = version
            return None
        (result,), words, read = results, table.words, table.read
        done = done_of(result, call, terms.floor_gas, terms.tip)
        read.update(result.accessed)
        seen, added = {key: words[key] for key in read if key in words}, {}
        for key, word in result.changed.items():
            words[key] = new = int.from_bytes(word)
            added[key] = (new - seen[key]) & WORD_MAX
        added[call.sender] = change = NONCE - done.gas_used * terms.gas_price
        words[call.sender] += change
        journal.version = object() if block.coinbase in read else version
        return WordRun(done, seen, added, not table.barred.isdisjoint(read))

    def _word(self, recipient: Recipient, slot: Slot) -> int:
        key = recipient + slot
        word = self.table.words.get(key)
        return self.table.word(key) if word is None else word
