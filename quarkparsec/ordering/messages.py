"""The messages between the engines.

Names and contents are those of Anoma's specification, with two liberties. What happens together travels together, so
most messages are about several transactions. And messages for an executor go through its supervisor, which knows
which one may work.

    request   user → worker          TransactionRequest
              worker → user          TransactionAck
    order     shard → worker         SealOrder
              worker → supervisor    SpawnExecutor, ExecuteTransaction
              supervisor → worker    ExecutorPIDAssigned
              worker → timeline      KVSAcquireLock, UpdateSeenAll
              timeline → worker      KVSLockAcquired
    execute   timeline → executor    KVSRead
              executor → timeline    KVSReadRequest, KVSWrite
              executor → worker      ExecutorFinished
              executor → user        ExecutionSummary
    broken    timeline → outside     ProtocolViolation
"""

from typing import Final

from msgspec import Struct

from quarkparsec.ordering.program import Ending, Key, Label, Values
from quarkparsec.types import Epoch, Fingerprint, Hash32
from quarkparsec.wire.queries import TransactionAck

BEFORE_ALL: Final = Fingerprint(Epoch(-1), 0, 0)
"""Below every fingerprint."""


class TransactionCandidate(Struct, frozen=True, gc=False):
    """A transaction before it has a place in the order. Its issuer adds what its program needs."""

    hash: Hash32
    sender: bytes
    nonce: int
    """The order among a sender's candidates."""
    label: Label


class TransactionRequest(Struct, frozen=True):
    """Candidates, in the order of their arrival."""

    candidates: tuple[TransactionCandidate, ...]
    resubmission: Fingerprint | None = None
    """If not None, the candidates are ordered again unless they already have a place after this one (R3)."""


class SealOrder(Struct, frozen=True):
    """Give numbers to all waiting candidates."""

    seed: Hash32 | None = None
    """The seed that shuffles the candidates; None keeps the order of arrival."""

    ahead: int = 0
    """How many of the first candidates stay before the others, and are shuffled among themselves."""


class SpawnExecutor(Struct, frozen=True):
    """A request for a new executor for each of some strands, which follow one another in the order."""

    fingerprints: tuple[Fingerprint, ...]
    after: Fingerprint | None
    """The last strand before these."""


class ExecutorPIDAssigned(Struct, frozen=True):
    """The executor of each strand. The fingerprints are repeated because answers may overtake one another."""

    executors: tuple[tuple[Fingerprint, int], ...]


class Strand(Struct, frozen=True, gc=False):
    """Transactions with consecutive numbers that one executor runs one after the other; usually just one.

    A strand has the place of its first transaction, and locks for all of them: the whole shard if one of them needs
    it. Reads between its transactions need no messages.
    """

    candidates: tuple[TransactionCandidate, ...]
    label: Label
    """The join of its transactions' labels."""


Execution = tuple[Fingerprint, Strand]
"""A strand and its place."""


class ExecuteTransaction(Struct, frozen=True):
    """Run these as soon as they have their reads."""

    executions: tuple[Execution, ...]


Lock = tuple[Fingerprint, Label]
"""What one strand may touch."""


class KVSAcquireLock(Struct, frozen=True):
    """Record the markers of these transactions, each completely (R6)."""

    worker: int
    locks: tuple[Lock, ...]


class KVSLockAcquired(Struct, frozen=True):
    """The answer that the locks of some strands are recorded (R7)."""

    fingerprints: tuple[Fingerprint, ...]


class UpdateSeenAll(Struct, frozen=True):
    """`worker` will send no new locks at or below `fingerprint`: none that write (R18), or none that read (R20)."""

    worker: int
    fingerprint: Fingerprint
    write: bool


class KVSReadRequest(Struct, frozen=True):
    """A lazy read is needed, or never will be (R9)."""

    fingerprint: Fingerprint
    key: Key
    actual: bool


Reading = tuple[Fingerprint, Values]
"""What one strand reads. If it's empty, a strand under the whole shard's label may begin."""


class KVSRead(Struct, frozen=True):
    """Values that will never change."""

    readings: tuple[Reading, ...]


class Writing(Struct, frozen=True, gc=False):
    """What one strand wrote. All other markers of its label become NOWRITE."""

    fingerprint: Fingerprint
    values: Values
    aborted: bool
    """Whether a transaction had no effect, so that even keys that had to be written may have no value."""


class KVSWrite(Struct, frozen=True):
    """Resolve all markers of these transactions (R15)."""

    writings: tuple[Writing, ...]


class Ended(Struct, frozen=True, gc=False):
    """How one strand ended."""

    fingerprint: Fingerprint
    endings: tuple[Ending, ...]
    """The endings of the strand's transactions, in order."""
    values_read: Values


class ExecutorFinished(Struct, frozen=True):
    """The report to the worker that some strands have ended. Everything that they wrote was sent before."""

    ended: tuple[Ended, ...]


class ExecutionSummary(Struct, frozen=True):
    """The report that some strands have ended, for the users who issued their transactions."""

    ended: tuple[Ended, ...]


class ProtocolViolation(Struct, frozen=True):
    """An engine broke a promise. The message had no effect."""

    fingerprint: Fingerprint
    reason: str


Message = (
    TransactionRequest
    | TransactionAck
    | SealOrder
    | SpawnExecutor
    | ExecutorPIDAssigned
    | ExecuteTransaction
    | KVSAcquireLock
    | KVSLockAcquired
    | UpdateSeenAll
    | KVSReadRequest
    | KVSRead
    | KVSWrite
    | ExecutorFinished
    | ExecutionSummary
    | ProtocolViolation
)
