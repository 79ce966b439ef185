"""Runs a call on a table of words (`state.word_table`), and says what it has read and added."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from types import SimpleNamespace
from typing import Final, cast

from msgspec import Struct

from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.permissions.roles import ROLE_CONTRACTS
from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import ExecutionFault, Rejected
from quarkparsec.runners import dispatch
from quarkparsec.runners.batch import BATCH_GAS_MAX, BatchAborts, done_of, special_targets
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.trial import FIRST_TRIAL, Trial
from quarkparsec.runners.validity import GasTerms, check
from quarkparsec.state.account import RESERVED_BYTE
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.word_table import EXISTS, MASKS, NONCE, WordJournal, WordTable
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import RECIPIENT_BYTES, WORD_MAX, Recipient, Slot


class WordRun(Struct, gc=False):
    """One speculative run of a call: the words that it has `seen`, and what it has `added`. Any run on the same
    `seen` words gives the same result, if the sender has the nonce and can pay."""

    done: Done | None
    """The outcome; None if the run didn't finish."""
    seen: dict[bytes, int]
    added: dict[bytes, int]
    is_barred: bool
    """Whether the call is invalid, or does something that the table can't express."""


class WordRunner:
    """Runs calls of one block speculatively on a `WordTable`, without changing any shard."""

    def __init__(self, table: WordTable, block: BlockContext) -> None:
        self.table: Final = table
        self.journal: Final = WordJournal(table)
        self._state: Final = cast("WorkingState", SimpleNamespace(journal=self.journal))
        """All that `check` needs of a state for a call without explicit shard keys."""
        self._block: Final = block
        self._special: Final = special_targets(block)
        self._always_warm: Final = frozenset([block.coinbase, *PRECOMPILES[block.fork]])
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
            terms = check(self._state, call, block, call.gas_limit)
            read.discard(call.sender)
            is_ordinary = trial is FIRST_TRIAL and call.gas_limit <= BATCH_GAS_MAX
            if is_ordinary and (code := self._ordinary_code(call)):
                for run in self._run_batch([(call, terms, code)]):
                    return run
            done = dispatch.load_evm()(journal, call, block, terms, trial)
        except Rejected, KeysNeeded, ExecutionFault:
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

    def run_ahead(self, calls: Iterable[Transaction]) -> list[WordRun]:
        """Run the first of `calls` as one batch, each on the words that the earlier ones leave, and return their
        runs. The table keeps its words, and the senders' nonces and balances aren't checked.

        The batch ends before the first call that is otherwise invalid, or needs more than a batch supports.
        """
        table, block, gas, batch = self.table, self._block, BATCH_GAS_MAX, []
        if block.permissions.sender_roles or block.permissions.deployer_roles:
            return []
        table.entries.clear()
        self.journal.begin_transaction(self.journal.frame_key)
        with suppress(Rejected):
            for call in calls:
                if table.look_up(call.sender) or not (code := self._ordinary_code(call)):
                    break
                terms = check(self._state, call, block, gas, (call.nonce, WORD_MAX))
                batch.append((call, terms, code))
                gas -= call.gas_limit
        table.entries.clear()  # the checks' reads aren't those of the runs
        table.read.clear()
        runs = self._run_batch(batch) if batch else []
        for (call, _, _), run in reversed([*zip(batch, runs, strict=False)]):
            table.words[call.sender] -= run.added[call.sender]
            table.words.update(run.seen)
        self.journal.version = object()
        return runs

    def _ordinary_code(self, call: Transaction) -> bytes:
        """Return the code of the target of `call` if a batch can run the call, and otherwise b""."""
        to = call.to
        if call.value or call.access_list or call.authorizations or not to or to in self._special:
            return b""
        return b"" if self._aborts.excludes(call) else self._evm_code(to)

    def _evm_code(self, recipient: Recipient) -> bytes:
        """Return the code of `recipient` if the table knows it to be a contract of the EVM, and otherwise b""."""
        contract = self.table.look_up(recipient)
        code = contract and self.table.known_code(contract)
        return code if code and code[0] != RESERVED_BYTE else b""

    def _run_batch(self, batch: Sequence[tuple[Transaction, GasTerms, bytes]]) -> list[WordRun]:
        """Run the calls of `batch`, each given with its terms and its target's code, and add their amounts to the
        table. That bypasses the journal, and stops before a call that needs more than a batch supports.

        Every run counts as having seen what is in `table.read` at the start.
        """
        table, journal, block = self.table, self.journal, self._block
        words, shared = table.words, [*table.read]
        calls = [
            (call, call.gas_limit - terms.intrinsic_gas, terms.gas_price, code)
            for call, terms, code in batch
        ]
        results, version = dispatch.load_batch_runner()(journal, block, calls, self._word, True)
        self._aborts.note(len(results), calls[len(results)][0] if calls[len(results) :] else None)
        # The interpreter doesn't report accounts that are always warm, or a contract that reads its own balance.
        shared += table.read & self._always_warm
        shared += [recipient for recipient in table.entries if self._evm_code(recipient)]
        runs = []
        for (call, terms, _), result in zip(batch, results, strict=False):
            done = done_of(result, call, terms)
            read = result.accessed + shared
            if call.sender in table.read:
                read.append(call.sender)
            if call.to and call.to not in table.at_hand:
                table.word(call.to)  # its owner must confirm the code
                read.append(call.to)
            seen, added = {key: words[key] for key in read if key in words}, {}
            for key, word in result.changed.items():
                words[key] = new = int.from_bytes(word)
                added[key] = (new - seen[key]) & WORD_MAX
            added[call.sender] = change = NONCE - done.gas_used * terms.gas_price
            words[call.sender] += change
            runs.append(WordRun(done, seen, added, not table.barred.isdisjoint(read)))
        # The coinbase is always warm, so the next run could use its cached code without recording a read.
        journal.version = object() if block.coinbase in table.read else version
        return runs

    def _word(self, recipient: Recipient, slot: Slot) -> int:
        word = self.table.words.get(key := recipient + slot)
        return self.table.word(key, self.journal.instruction()) if word is None else word
