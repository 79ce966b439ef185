"""A pattern: formulas (`runners.prediction`) for the keys that similar calls use, and for what they add to each."""

from collections.abc import Iterable, Sequence
from operator import add
from typing import Final, NamedTuple

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.patterns.word_runner import WordRun
from quarkparsec.runners.prediction import Formulas, Values
from quarkparsec.state.missing import is_variable
from quarkparsec.state.word_table import MASKS, WordTable
from quarkparsec.types import RECIPIENT_BYTES, SLOT_BYTES, Recipient, Slot

SAMPLES_MAX: Final = 16
"""The runs against which a pattern is checked. They show what was a coincidence in the studied call."""

Sample = tuple[Transaction, WordRun]


class Amount(NamedTuple):
    """A predicted amount: the constant `factor` or, with a `start`, `factor` times the word at that offset in a
    call's data ‖ value."""

    factor: int
    start: int | None = None

    def of(self, call: Transaction) -> int:
        factor, start = self
        if start is None:
            return factor
        word = call.data[start : start + SLOT_BYTES]
        return factor * (int.from_bytes(word) if word else call.value)


class Use(NamedTuple):
    """One key that calls use, and what they add to it. `account` and `slot` are numbers of formulas; for an account
    itself, the slot's value is b""."""

    account: int
    slot: int
    amount: Amount | None
    """None if the calls only read the word."""
    is_conflict_key: bool = False
    """Whether the calls change the word, and the amounts that they add depend on it, as on a pool's reserves. Such
    calls must run one after another."""

    def key(self, values: Values) -> bytes:
        return values[self.account] + values[self.slot]


class Pattern:
    """Predicts which accounts and slots the calls of one function use, and what they add to each."""

    def __init__(self, formulas: Formulas, uses: list[Use], callees: list[int]) -> None:
        self.formulas: Final = formulas
        self.callees: Final = callees
        """The contracts whose code the calls need."""
        self.gas = 0
        """The average gas that such calls have recently used."""
        offsets = {formulas.offset_of(callee) for callee in callees}
        self.named: Final = sorted([offset for offset in offsets if offset is not None])
        """The offsets in the call's data that hold addresses of called contracts. They matter because two tokens may
        keep their balances in different slots."""
        self._named_inputs: Final = frozenset(
            [callee for callee in callees if formulas.offset_of(callee) is not None]
        )
        self._studied: Final = uses
        self._samples = 1
        self.reads_storage = False
        """Whether most runs have used a key that is derived from a stored word, and whose own word wasn't zero."""
        self.is_reliable = True
        """Whether the pattern has named all keys of nearly all recent calls. If not, a run finds them."""
        self._adopt(uses)

    def promise(self, calls: Sequence[Transaction], table: WordTable) -> list[dict[bytes, int]]:
        """Predict the keys that each of `calls` uses, each with the amount that it adds; 0 if it only reads.

        That includes the contracts whose code this shard lacks, but no key that depends on a stored word.
        """
        columns, (callees, uses) = self.formulas.columns(calls), self._direct
        promises = [dict[bytes, int]() for _ in calls]
        for column in map(columns.__getitem__, callees):
            if lacking := _lacking({*column}, table):
                for promised, callee in zip(promises, column, strict=True):
                    promised.update({callee: 0} if callee in lacking else ())
        for account, slot, amount, _ in uses:
            keys = map(add, columns[account], columns[slot], strict=False)
            if amount is None:
                for promised, key in zip(promises, keys, strict=True):
                    promised.setdefault(key, 0)
                continue
            for promised, key, call in zip(promises, keys, calls, strict=True):
                promised[key] = promised.get(key, 0) + amount.of(call)
        return promises

    def promise_on_words(self, call: Transaction, table: WordTable) -> dict[bytes, int]:
        """Predict as `promise` does for one `call`, but with the keys that follow from the words in `table`."""
        values = self._values(call, table)
        promised = dict.fromkeys(_lacking([values[number] for number in self.callees], table), 0)
        for account, slot, amount, _ in self.uses:
            key = values[account] + values[slot]
            promised[key] = promised.get(key, 0) + (amount.of(call) if amount else 0)
        return promised

    def conflict_keys(self, call: Transaction, table: WordTable) -> list[bytes]:
        """Return a name for each contended word on which the result of `call` depends, such as a pool's reserves.
        Calls that share a name must run in the same shard.

        A name is the contract ‖ the arguments that choose the slot. So a market has one name, whichever of its words
        a function depends on. The arguments are sorted by value, since two studies of one function may number their
        formulas differently, and all shards must arrive at the same name.
        """
        values = self._values(call, table)
        return [
            b"".join([values[contract], *sorted([values[number] for number in arguments])])
            for contract, *arguments in self.conflict_names
        ]

    def holder_of(self, call: Transaction, key: bytes) -> bytes:
        """Return the address that is the mapping key behind `key`, a contract ‖ slot that `call` uses; b"" if no
        formula has one.
        """
        values, holders = self.formulas.values(call), self.formulas.holders
        found = [values[holder] for slot, holder in holders.items() if key.endswith(values[slot])]
        return found[0] if found else b""

    def errors(self, samples: Sequence[Sample]) -> int:
        """Count the keys and writes of `samples` that the pattern misses, and the conflict keys that they don't
        use.
        """
        count = 0
        for call, run in samples:
            uses, unnamed = self._compare(call, run)
            count += len(unnamed) + sum(
                [uses[key].is_conflict_key for key in uses.keys() - run.seen]
            )
            count += sum([not uses[key].amount for key in uses if run.added.get(key)])
        return count

    def judge(self, samples: Sequence[Sample]) -> None:
        """Set `is_reliable` from `samples`. One call with other keys can change a word that all calls of the later
        legs use, so at most one in eight may have any."""
        wrong = sum([bool(self._compare(call, run)[1]) for call, run in samples])
        self.is_reliable = 8 * wrong <= len(samples)

    def _compare(self, call: Transaction, run: WordRun) -> tuple[dict[bytes, Use], set[bytes]]:
        """Return the predicted uses of `call`, by key, and the keys of `run` that the pattern lacks."""
        values = self.formulas.values(call, run.seen.get)
        uses = {use.key(values): use for use in self.uses}
        accounts = {call.sender, *[values[callee] for callee in self.callees]}
        return uses, run.seen.keys() - uses - accounts

    def check(self, samples: Sequence[Sample]) -> None:
        """Refine the pattern: keep the keys that a third of `samples` confirm, and the amounts that most of them
        confirm.
        """
        if len(samples) <= self._samples:
            return
        self._samples, self.reads_storage, kept = len(samples), False, []
        runs = [(call, run, self.formulas.values(call, run.seen.get)) for call, run in samples]
        for use in self._studied:
            used = right = filled = 0
            for call, run, values in runs:
                used += (key := use.key(values)) in run.seen
                filled += bool(run.seen.get(key))
                if use.amount:
                    right += use.amount.of(call) & MASKS[len(key)] == run.added.get(key)
            if 3 * filled > 2 * len(runs) and self.formulas.reads_storage(use.account, use.slot):
                self.reads_storage = True
            if use.amount and 2 * right <= len(runs):
                use = use._replace(amount=Amount(0))
            slot = Slot(key[RECIPIENT_BYTES:])
            if 3 * used >= len(runs):
                kept.append(use)
            elif is_variable(slot) and not self.formulas.is_constant(use.account):
                # Only a block's first call may need a variable, and asking for one costs next to nothing.
                kept.append(use._replace(is_conflict_key=False))
        self._adopt(kept)

    def _values(self, call: Transaction, table: WordTable) -> Values:
        """Return the values of the formulas for `call`. Those that depend only on the contracts that its data names,
        such as a pair's address, are cached in `table`."""
        known = None
        if self.named:
            name = self, *[call.data[at : at + RECIPIENT_BYTES] for at in self.named]
            if (known := table.predicted.get(name)) is None:
                known = table.predicted[name] = self.formulas.shared_values(
                    call, self._named_inputs
                )
        return self.formulas.values(call, lambda key, _: table.word(key), known)

    def _adopt(self, uses: list[Use]) -> None:
        """Make `uses` the pattern's keys, and derive from them the keys that need no stored word, and the formulas
        for the names of conflict keys."""
        formulas, self.uses = self.formulas, uses
        direct = [use for use in uses if not formulas.reads_storage(use.account, use.slot)]
        self._direct = (
            [callee for callee in self.callees if not formulas.reads_storage(callee)],
            direct,
        )
        # Calls that share a conflict key with more inputs also share the one that has a subset of those inputs. So
        # the latter stands for both.
        names: dict[frozenset[int], list[int]] = {}
        conflict_keys = [
            (formulas.inputs(use.account, use.slot), use) for use in uses if use.is_conflict_key
        ]
        for inputs, use in sorted(conflict_keys, key=lambda pair: len(pair[0])):
            if not any(fewer <= inputs for fewer in names):
                names[inputs] = [use.account, *sorted(formulas.inputs(use.slot))]
        self.conflict_names = [*names.values()]
        """For each name that `conflict_keys` returns, the formulas of its contract and of its arguments."""


def _lacking(callees: Iterable[bytes], table: WordTable) -> set[bytes]:
    """Return those of `callees` whose code the shard of `table` lacks."""
    unknown = {*callees} - table.at_hand
    for callee in unknown:
        table.look_up(Recipient(callee))
    return unknown - table.at_hand
