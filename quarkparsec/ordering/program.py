"""What the ordering machine knows of a transaction's program: its label, and how it ends.

*Label.* It says what a transaction may touch, before the transaction runs. It names keys in four sets, or the whole
shard:

    eager  it will read them: their values are pushed to its executor
    lazy   it may read them: its executor asks for them, or releases them
    will   it will write them, unless it fails
    may    it may write them

Labels form a lattice: the join of two covers what either does, and the whole shard is the top. A transaction under
the whole shard's label may touch any key. It runs once everything before it is resolved, and everything after it
waits for it. Keys are bytes; only the code that makes labels knows what they stand for.

*Program.* It is a pure function of its candidate and of the values that it has read (R17). It runs from the beginning
until it ends or needs a value that it doesn't have. Then it runs again, with that value.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from operator import attrgetter
from typing import Any, Final, NamedTuple

from msgspec import Struct

from quarkparsec.errors import InvalidInput

# --- labels

Key = bytes
"""The smallest thing that can be read and written."""

Keys = Set[Key]

NO_KEYS: Final[Keys] = frozenset()


class Label(Struct, frozen=True, gc=False):
    """The keys of one transaction. Raises InvalidInput if a set contradicts another (R6)."""

    eager: Keys = NO_KEYS
    lazy: Keys = NO_KEYS
    will: Keys = NO_KEYS
    may: Keys = NO_KEYS
    is_whole: bool = False
    """The whole shard, whatever the sets say."""

    def __post_init__(self) -> None:
        if self.lazy and not self.lazy.isdisjoint(self.eager):
            raise InvalidInput("a key can't be read both eagerly and lazily")
        if self.may and not self.may.isdisjoint(self.will):
            raise InvalidInput("a key can't be one that will and one that may be written")

    @property
    def writes(self) -> bool:
        """Whether it may write anything."""
        return self.is_whole or bool(self.will or self.may)

    def may_read(self, key: Key) -> bool:
        """Return whether reading `key` is within the label."""
        return self.is_whole or key in self.eager or key in self.lazy

    def may_write(self, key: Key) -> bool:
        """Return whether writing `key` is within the label."""
        return self.is_whole or key in self.will or key in self.may

    def join(self, other: Label) -> Label:
        """Return the least label that covers both."""
        return join_all((self, other))


def join_all(labels: Sequence[Label]) -> Label:
    """Return the least label that covers all `labels`."""
    if len(labels) == 1:
        return labels[0]
    if any(map(_is_whole, labels)):
        return WHOLE_SHARD
    eagers, mays = [label.eager for label in labels], [label.may for label in labels]
    eager = _union(eagers)
    may = eager if mays == eagers else _union(mays)  # usually the same keys
    others = [label for label in labels if label.lazy or label.will]
    if not others:
        return Label(eager=eager, may=may)
    lazy, will = _union([label.lazy for label in others]), _union([label.will for label in others])
    return Label(eager, lazy - eager, will, may - will)


WHOLE_SHARD: Final = Label(is_whole=True)
"""The top: it reads everything, and may write everything."""


_is_whole = attrgetter("is_whole")


def _union(sets: Sequence[Keys]) -> Keys:
    return frozenset().union(*sets)


# --- how a program ends


Value = Any
"""What a key holds. The machine passes values on without looking at them."""

Values = Mapping[Key, Value]


class Success(NamedTuple):
    """The transaction ran to its end. Keys of the label that aren't in `writes` were not written."""

    writes: Values
    result: Any = None
    """What the transaction's issuer is told: for an EVM transaction, the facts of its receipt."""


class Wants(NamedTuple):
    """The transaction can't continue without these values."""

    keys: Iterable[Key]


class NoEffect(NamedTuple):
    """The transaction has no effect, and won't have one in this epoch."""

    reason: str


class Miss(NamedTuple):
    """The transaction has no effect here because its label was too small (R16). It runs again later, with this
    label."""

    label: Label


Ending = Success | NoEffect | Miss
Outcome = Ending | Wants

Program = Callable[[Any, Values], Outcome]
"""Runs a candidate on the values known so far."""
