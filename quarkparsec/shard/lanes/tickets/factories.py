"""What a shard knows about a *factory*: a function whose calls have created contracts in undone runs.

A new contract's address must be locked at its home, so it must be known before the batch runs. The `scout` finds it
by a reconnaissance run. Most addresses also follow from the call and the factory's nonce or counter, by `Formulas`.
Those replace the runs from the moment that they have been right about one, and until a call misses. So a call runs
once with formulas, and twice without.

Formulas cover CREATE, and CREATE2 with a salt and constructor arguments that are taken or hashed from the sender, the
call's data or a counter. They come from a study of one call, which is made once STUDY_RUNS runs weren't predicted,
and again whenever that count has doubled.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from quarkparsec.chain.transaction import Transaction
from quarkparsec.primitives.cache import Cache
from quarkparsec.runners.prediction import Finder
from quarkparsec.shard.lanes.predictor import STUDY_RUNS
from quarkparsec.types import RECIPIENT_BYTES, WORD_MAX, LockType, Recipient, ShardKey, home_key
from quarkparsec.wire.borrowing import Need, is_slot
from quarkparsec.wire.lanes import Needs


class Guess(NamedTuple):
    """What the formulas say about one call."""

    needs: Needs
    advanced: Mapping[bytes, int]
    """The nonces and counters that it advances, by account or by contract ‖ slot, with their values after it."""


class FactoryPattern:
    """Formulas for the contracts that a call of one factory creates, and for what else it needs of other shards."""

    def __init__(self, finder: Finder, children: Sequence[Recipient], needs: Needs) -> None:
        """Derive the formulas from the call that `finder` has observed, which has created `children` in this order,
        and has lacked `needs`.
        """
        formulas = self._formulas = finder.formulas
        self._children: Final = [finder.account(child) for child in children]
        self._others: Final[list[tuple[int, int, LockType]]] = []
        """For each other key: the formulas of its account and of its slot or its code's suffix, and its lock."""
        for need in [need for need in needs if need.key not in children]:
            account, rest = finder.account(need.recipient), need.key[RECIPIENT_BYTES:]
            tail = finder.slot(rest) if is_slot(need.key) else formulas.add(rest)
            self._others.append((account, tail, need.lock_type))

    def guess(
        self,
        call: Transaction,
        current: Callable[[bytes], int],
        place: Callable[[Recipient], ShardKey],
    ) -> Guess:
        """Evaluate the formulas for `call`. `current` supplies nonces and stored words, and `place` the probable
        shard key of an existing account.
        """
        advanced, born = dict[bytes, int](), dict[bytes, int]()

        def read(key: bytes, step: int) -> int:
            words = born if key in born else advanced
            word = words[key] if key in words else current(key)
            if step:
                words[key] = (word + step) & WORD_MAX
            return word

        values, needs = self._formulas.values(call, read), []
        for number in self._children:
            child = Recipient(values[number])
            born[child] = 1  # its first nonce (EIP-161)
            needs.append(Need(child, home_key(child), LockType.WRITE))
        for number, tail, lock_type in self._others:
            account = Recipient(values[number])
            needs.append(Need(account + values[tail], place(account), lock_type))
        return Guess(tuple(needs), advanced)


@dataclass(slots=True, eq=False)
class Factory:
    """The pattern of one factory, and how it has fared."""

    pattern: FactoryPattern | None = None
    is_trusted: bool = False
    """Whether the pattern was right about the last reconnaissance run, and no call has missed since."""
    credit: int = 0
    """By how many the recent runs that have created outnumber the others, up to STUDY_RUNS. Without credit, no run is
    spent on scouting: the function may only create now and then, like a router that adds a missing pair."""

    def count(self, *, has_created: bool, is_right: bool = False) -> None:
        """Record an undone run, and whether the pattern has predicted it."""
        self.is_trusted = is_right
        self.credit = min(self.credit + 1, STUDY_RUNS) if has_created else max(0, self.credit - 1)


Factories = Cache[bytes, Factory]
"""The factories of a shard, by function."""
