"""Derives a pattern from one call: a run records what it hashes, and runs on altered words find its conflict keys."""

from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.patterns.pattern import Amount, Pattern, Sample, Use
from quarkparsec.runners.patterns.word_runner import WordRun, WordRunner
from quarkparsec.runners.prediction import COUNTER_STEP_MAX, Finder
from quarkparsec.runners.trial import Trial
from quarkparsec.state.missing import is_variable
from quarkparsec.state.word_table import MASKS, NONCE, SLOT_KEY_BYTES, WordTable
from quarkparsec.types import RECIPIENT_BYTES, SLOT_BYTES, WORD_MAX, Recipient, Slot

STUDY_GAS_MAX: Final = 500_000
"""The gas limit for a studied call. Recording its hashes needs the slow interpreter, so a heavier call is cut off."""

USES_MAX: Final = 128
"""The most keys in a pattern. Any others are only found by running the call."""

PROBES_MAX: Final = 12
"""How many of a call's words are tested for being conflict keys: enough for a swap over three pools. Each test is a
*probe*, a run with that word altered."""

_CALLS_BEFORE: Final = 4_099
"""A probe alters a word as much as this many calls would, which is about a busy epoch. A prime changes every
remainder."""


class Study:
    """Runs one call several times on a private table of words, to derive the pattern for similar calls."""

    def __init__(self, call: Transaction, table: WordTable, block: BlockContext) -> None:
        self._call: Final = replace(call, gas_limit=min(call.gas_limit, STUDY_GAS_MAX))
        # The call is run as the first of the next block, so that it also does what happens once a block, such as
        # accruing interest.
        later = block._replace(number=block.number + 1, timestamp=block.timestamp + 1)
        self._runner: Final = WordRunner(table, later)
        self.faults: Final = self._runner.journal.faults
        cost = call.gas_limit * call.max_fee_per_gas + call.value
        table.words[call.sender] = call.nonce * NONCE + cost

    def sample(self) -> Sample:
        """Run the call, and return it with that run, as a sample against which patterns are checked."""
        return self._call, self._run({})

    def pattern(self) -> Pattern:
        """Run the call, derive formulas for the keys and amounts that it uses, and return them as a pattern. Words
        that all senders share are tested for being conflict keys, by running the call again."""
        call, table, hashed = self._call, self._runner.table, dict[int, bytes]()
        run = self._run({}, hashed)
        accounts = {Recipient(key) for key in table.read if len(key) == RECIPIENT_BYTES}
        callees = sorted(filter(table.look_up, accounts | {call.to or call.sender}))[:USES_MAX]
        slots = sorted([key for key in run.seen if len(key) == SLOT_KEY_BYTES], key=_by_slot)
        keys = [*sorted(table.entries.keys() - {call.sender}), *slots][:USES_MAX]
        words = {
            key: (run.seen[key], (run.seen[key] + run.added.get(key, 0)) & WORD_MAX)
            for key in slots[:USES_MAX]
        }
        finder = Finder(call, [*callees, *keys], hashed.values(), words)
        formulas, uses, probes = finder.formulas, [], 0
        no_slot, sender = formulas.add(b""), finder.account(call.sender)
        for key in keys:
            account, slot = finder.account(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
            amount = _amount(call, key, run.added[key]) if run.added.get(key) else None
            use = Use(account, finder.slot(slot) if slot else no_slot, amount)
            # An empty slot at a hash that no formula explains is probably this call's alone.
            is_chance = formulas.is_constant(use.slot) and not (
                is_variable(slot) or run.seen.get(key)
            )
            is_own = sender in formulas.inputs(account, use.slot)
            is_shared = not (is_chance or is_own or formulas.reads_storage(account, use.slot))
            if (
                amount
                and amount.start is None
                and is_shared
                and (probes := probes + 1) <= PROBES_MAX
            ):
                use = use._replace(is_conflict_key=self._is_conflict_key(key, run, amount.factor))
            uses.append(use)
        return Pattern(formulas, uses, [*map(finder.account, callees)])

    def _is_conflict_key(self, key: bytes, run: WordRun, amount: int) -> bool:
        """Return whether the amounts that the call adds depend on the word of `key`. To find out, rerun it as if many
        calls had each added `amount` to that word before, and compare with `run`."""
        other = self._run({key: _CALLS_BEFORE * amount})
        # The sender's fee follows the gas used, which says nothing about the amounts, so it is left out.
        fee: dict[bytes, int] = {self._call.sender: 0}
        before, after = run.added | fee, other.added | fee
        if abs(amount) > COUNTER_STEP_MAX:
            return before != after
        # A counter may reach its limit, and may choose other slots, as long as the same is written there.
        has_succeeded = other.done is not None and other.done.status
        written = {added for added in before.values() if abs(added - run.seen[key]) > abs(amount)}
        return bool(has_succeeded) and not (
            written <= {*after.values()} and after.get(key) == before[key]
        )

    def _run(
        self, altered: Mapping[bytes, int], hashed: dict[int, bytes] | None = None
    ) -> WordRun:
        """Run the call on storage words that are raised by the amounts in `altered`, to see what depends on those
        words, and then undo all changes. `hashed` collects the inputs of the call's hashes."""
        journal = self._runner.journal
        journal.add(altered)
        run = self._runner.run(self._call, Trial(hashed=hashed))
        journal.add(run.added, -1)
        journal.add(altered, -1)
        return run


def _by_slot(key: bytes) -> tuple[bytes, bytes]:
    """Return a sort key that orders a contract ‖ slot by its slot. So plain variables come first, and give the
    conflict keys their names."""
    return key[RECIPIENT_BYTES:], key


def _amount(call: Transaction, key: bytes, added: int) -> Amount:
    """Return the formula for the amount that `call` has `added` to `key`. An amount of 1 that equals an argument
    is taken for a coincidence.
    """
    size, sign = min((added, 1), (-added & MASKS[len(key)], -1))
    start = (call.data + call.value.to_bytes(SLOT_BYTES)).rfind(
        (size & WORD_MAX).to_bytes(SLOT_BYTES)
    )
    return Amount(sign, start) if start >= 0 and size > 1 else Amount(sign * size)
