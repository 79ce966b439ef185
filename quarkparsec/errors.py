"""All errors, in one small tree. The type of an error says whose fault it is.

    QuarkparsecError
    ├── InvalidInput         the bytes or values are malformed: a retry won't help
    │   └── UnknownRules     a block names rules that only a later release knows
    ├── Rejected             well-formed, but a rule forbids it; the message names the rule
    │   ├── Incompatible     another release wrote this data: it isn't damaged, and must be left alone
    │   ├── NeedsMoreGas     a call runs out of gas with the highest limit that it may have
    │   ├── WouldFail        a development chain was told to take a transaction only if it succeeds
    │   ├── TooManyResults   a search found more than one answer may hold
    │   └── NAMED_REFUSALS   those on which a command acts; they keep their class on the way to it
    ├── Unavailable          not now: a shard is unreachable, a queue is full, a deadline has passed; a retry may help
    │   ├── PrunedHistory    a state so old is no longer kept, and won't come back
    │   ├── DiskFault        the disk takes no writes; work resumes when it does
    │   │   └── DiskFull     the disk has no free space
    │   ├── ExecutionFault   this node has failed to run a transaction; that says nothing about the transaction
    │   └── Elsewhere        the shard has been split or moved: retry at its new location
    └── Corrupt              the disk or a peer contradicts itself: the shard stops and serves nothing
        ├── InvalidBlock     a block doesn't follow from the state before it
        ├── Outdated         a replica is sound, but blocks alone can't bring it up to date
        └── Damaged          the disk has other bytes than were written: only a copy from elsewhere helps

    InvariantBroken          a bug of ours; none of the errors above may hide it

Code that parses bytes raises InvalidInput and nothing else, whatever the bytes. A shard that meets Corrupt or
InvariantBroken stops, because it can't trust its state. If only its draft of a block is affected, it drops that.
"""

from collections.abc import Callable
from typing import Final

from msgspec import MsgspecError

MALFORMED: Final = (MsgspecError, UnicodeDecodeError, RecursionError)
"""What msgspec raises for malformed bytes: also if a text isn't UTF-8, or values are nested too deeply."""

ReportFinding = Callable[[str], None]
"""A callback that receives the description of each problem that a check finds."""


class QuarkparsecError(Exception):
    """The base of all errors that are expected in normal operation."""


class InvalidInput(QuarkparsecError):
    """Malformed bytes or values."""


class UnknownRules(InvalidInput):
    """A block has a later revision of the rules than this release knows. It may well be valid."""


class Rejected(QuarkparsecError):
    """A rule forbids something that is well-formed."""


class Incompatible(Rejected):
    """Data has a format that this release doesn't read."""


class NeedsMoreGas(Rejected):
    """A call runs out of gas with the highest limit that it may have."""


class WouldFail(Rejected):
    """A development chain has refused a transaction that it was to take only if it succeeds."""


class TooManyResults(Rejected):
    """A search found more than a single answer may hold."""


class KeyMissing(Rejected):
    """The leading master lacks a private key that it is asked to use."""


class CatchingUp(Rejected):
    """A follower must first reach the head of its sources."""


class UnknownSigner(Rejected):
    """A signature isn't a member's, or it is of another text."""


class ProducerReachable(Rejected):
    """A source still reports a route to the producer. Such a route outlasts a lost producer by some seconds."""


class TransactionGasOutOfRange(Rejected):
    """After a change of rules, `transaction_gas_limit` wouldn't suit `gas_limit` or the fork."""


class UnknownField(Rejected):
    """A change of rules has a field that the gateway's release doesn't know."""


NAMED_REFUSALS: Final[dict[str, type[Rejected]]] = {
    kind.__name__: kind
    for kind in (
        KeyMissing,
        CatchingUp,
        UnknownSigner,
        ProducerReachable,
        TransactionGasOutOfRange,
        UnknownField,
    )
}
"""The refusals on which commands act. A name travels between processes, and is the `reason` in the data of a JSON-RPC
error. So it must never change."""


class Unavailable(QuarkparsecError):
    """Something isn't available now, but perhaps later."""


class PrunedHistory(Unavailable):
    """The state of the requested epoch has been pruned."""


class DiskFault(Unavailable):
    """A disk refuses writes, or hangs. What it has stored isn't damaged."""


class DiskFull(DiskFault):
    """A disk has no free space, or too little for new work."""


class ExecutionFault(Unavailable):
    """A bug or a lack of memory has kept this node from running a transaction."""


class Elsewhere(Unavailable):
    """The shard has been split or moved since the query was sent."""


class Corrupt(QuarkparsecError):
    """Stored or received data contradicts itself."""


class InvalidBlock(Corrupt):
    """A block breaks a rule, or its execution gives another block."""


class Damaged(Corrupt):
    """The bytes read from a disk differ from those that were written."""


class Outdated(Corrupt):
    """A shard's database is sound, but blocks alone can't bring it up to date."""


class InvariantBroken(AssertionError):
    """A fact that the code relies on is not true."""


def invariant(condition: object, words: str, **values: object) -> None:
    """Raise InvariantBroken unless `condition` is true. Unlike `assert`, `python -O` doesn't remove it."""
    if not condition:
        detail = ", ".join(f"{name}={value!r}" for name, value in values.items())
        raise InvariantBroken(f"{words} ({detail})" if detail else words)


def answer_of[Answer](
    source: str, answer: object, kind: type[Answer], error: type[QuarkparsecError] = InvalidInput
) -> Answer:
    """Return `answer`, which the process `source` has sent. Raise `error` unless it is an instance of `kind`."""
    if not isinstance(answer, kind):
        raise error(f"{source} answered with {type(answer).__name__} instead of {kind.__name__}")
    return answer


class malformed_as:  # noqa: N801 - it is used like a function, as contextlib.suppress is
    """A context manager that re-raises any MALFORMED exception as `error`, with `what` before its message."""

    __slots__ = ("_error", "_what")

    def __init__(self, error: type[QuarkparsecError], what: str) -> None:
        self._error: Final = error
        self._what: Final = what

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, cause: BaseException | None, traceback: object) -> None:
        if isinstance(cause, MALFORMED):
            raise self._error(f"{self._what}: {cause}") from cause
