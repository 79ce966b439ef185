"""An executor runs the transactions of exactly one strand, once. A strand is one transaction, or a few.

It waits for all eager reads and runs the program. If the program needs lazy reads, the executor asks for them and
runs it again with their values. Later transactions of the strand see what the earlier ones wrote. Nothing is reported
before all of them have ended (R14). A program that touches a key outside its own label has no effect (R16).

A program that fails says so with `NoEffect`. An exception is a fault of this node, and is raised on: the program may
have changed something already, and another replica might have run it to its end.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

from msgspec import Struct, field

from quarkparsec.ordering.messages import (
    Ended,
    KVSReadRequest,
    Strand,
    TransactionCandidate,
)
from quarkparsec.ordering.program import (
    NO_KEYS,
    Ending,
    Key,
    Keys,
    Label,
    Miss,
    NoEffect,
    Outcome,
    Program,
    Success,
    Value,
    Values,
    Wants,
)
from quarkparsec.types import Fingerprint

NO_VALUES: Final[Values] = {}

Requests = list[KVSReadRequest]

BlindProgram = Callable[[Sequence[Any]], Iterable[Ending]]
"""Runs the candidates of a strand in their order, on values that it finds where they are stored."""


class Executor(Struct):
    """The life of one strand."""

    strand: Strand
    known: Values | None = None
    """The values read so far. None until the first KVSRead, which may be empty."""
    asked: Keys = NO_KEYS
    """The lazy reads that the whole strand has asked for."""
    wanted: dict[int, Keys] = field(default_factory=dict)
    """The lazy reads of each transaction, by its number in the strand."""
    endings: list[Ending] = field(default_factory=list)
    writes: dict[Key, Value] = field(default_factory=dict)
    """What the transactions that have ended wrote."""

    def receive(self, values: Values) -> None:
        """Add values that have arrived. Repeated ones are the same."""
        self.known = {**self.known, **values} if self.known else values

    @property
    def is_ready(self) -> bool:
        """Whether all values that the strand waits for have arrived."""
        label, known = self.strand.label, self.known
        if known is None:
            return not (label.is_whole or label.eager or self.asked)
        return len(known) >= len(label.eager) + len(self.asked)  # no other values are ever sent

    def run(self, fingerprint: Fingerprint, program: Program) -> Ended | Requests:
        """Continue as far as the known values allow. Returns how all transactions ended, or the next reads."""
        endings = self.endings
        for candidate in self.strand.candidates[len(endings) :]:
            outcome = self._run_candidate(program, candidate)
            if isinstance(outcome, Wants):
                asked = frozenset(outcome.keys)
                self.asked |= asked
                return [KVSReadRequest(fingerprint, key, True) for key in sorted(asked)]
            endings.append(outcome)
        return Ended(fingerprint, tuple(endings), self.known or NO_VALUES)

    def run_blindly(self, fingerprint: Fingerprint, program: BlindProgram) -> Ended:
        """Run all transactions with a program that finds values by itself, and is given none."""
        return Ended(fingerprint, tuple(program(self.strand.candidates)), self.known or NO_VALUES)

    def _run_candidate(self, program: Program, candidate: TransactionCandidate) -> Outcome:
        """Run the program with the values that the transaction may see, until it ends or needs others."""
        label = candidate.label
        while not (missing := self._missing(label)):
            outcome = program(candidate, self._view(label))
            if isinstance(outcome, Success):
                return self._apply_writes(label, outcome)
            if not isinstance(outcome, Wants):
                return outcome
            ending = self._request_lazy_reads(label, outcome.keys)
            if ending is not None:
                return ending
        return Wants(missing)

    def _apply_writes(self, label: Label, success: Success) -> Ending:
        """Make the writes of `success` visible to the strand's later transactions. Return a Miss instead if any
        write is outside `label` (R16).
        """
        for key in success.writes:
            if not label.may_write(key):
                return Miss(label.join(Label(may=success.writes.keys())))
        self.writes.update(success.writes)
        return success

    def releases(self, fingerprint: Fingerprint) -> Requests:
        """Return the lazy reads that it didn't need (R15)."""
        released = self.strand.label.lazy - self.asked
        return [KVSReadRequest(fingerprint, key, False) for key in sorted(released)]

    def _view(self, label: Label) -> Values:
        """Return what the running transaction sees: the keys of its label, as the earlier ones have left them."""
        known = self.known or NO_VALUES
        if len(self.strand.candidates) == 1:
            return known
        writes, keys = self.writes, label.eager | self._wanted
        return {key: writes[key] if key in writes else known[key] for key in keys}

    def _request_lazy_reads(self, label: Label, wanted: Iterable[Key]) -> Ending | None:
        """Record the `wanted` keys as lazy reads. Return the transaction's ending if the request is not allowed."""
        new = frozenset(wanted) - label.eager - self._wanted
        outside = frozenset(key for key in new if not label.may_read(key))
        if outside:
            return Miss(label.join(Label(lazy=outside)))
        self.wanted[len(self.endings)] = self._wanted | new
        return None if new else NoEffect("execution failed: it asks for values that it has")

    @property
    def _wanted(self) -> Keys:
        """The lazy reads of the running transaction."""
        return self.wanted.get(len(self.endings), NO_KEYS)

    def _missing(self, label: Label) -> Keys:
        """Return the reads of the running transaction that have no value yet.

        If the strand's label is the whole shard, nothing is pushed, so these include its eager reads.
        """
        known = self.known or NO_VALUES
        return (label.eager | self._wanted) - known.keys() - self.writes.keys()
