"""Transaction journal: an append-only log of what waits in pools, so that it outlives the process.

    header    a mark, and the hash of the chain's genesis
    frames    length (4) ‖ CRC-32 (4) ‖ transactions that have come, and hashes of those that have left

Only differences are appended. Once most of the log is about transactions that have left, it is written anew. So all
writes together are a few times the size of the saved transactions, however long those wait.

A damaged frame costs only its own transactions. Nothing that is read is trusted: senders are recovered from their
signatures, and a pool checks the rest (`stranded`).
"""

from collections.abc import Iterable, Iterator, Sequence
from struct import Struct as Layout
from typing import Final, NamedTuple
from zlib import crc32

from msgspec import Struct, msgpack

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import MALFORMED, InvalidInput, Rejected
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.stranded import Stranded, copy_of
from quarkparsec.types import Hash32, Recipient, ShardKey
from quarkparsec.wire.replication import TransactionCopy

FRAME_TRANSACTIONS_MAX: Final = 8
"""Transactions that share a checksum, and are lost together if it fails."""

JOURNAL_SLACK_BYTES: Final = 2**20
"""A journal may exceed twice the size of its transactions by this much. Smaller ones aren't worth rewriting."""

_MARK: Final = b"quarkparsec txpool 1\n"
_FRAME: Final = Layout(">II")
_OVERHEAD_BYTES: Final = 80
"""The bytes that a transaction takes besides its raw form: its other fields, and its hash once it leaves."""

Waiting = Pooled | Stranded | TransactionCopy


class _Saved(Struct, frozen=True, array_like=True, gc=False):
    hash: bytes
    raw: bytes
    sender: bytes
    frame_key: int
    runs_code: bool
    arrived_ms: int
    """By the wall clock."""
    replaced: tuple[bytes, ...]


class _Change(Struct, frozen=True, array_like=True):
    come: list[_Saved]
    left: Sequence[bytes]
    crashes: int = 0
    """Unused, but releases up to 0.10.0 can't read a frame without it."""


_decoder: Final = msgpack.Decoder(_Change)


class JournalWrite(NamedTuple):
    """The write that brings a journal's file up to date."""

    pieces: Iterable[bytes] | None
    """The bytes to write, encoded lazily by whichever thread iterates. None if nothing waits, and the file isn't
    needed."""
    is_whole: bool
    """Whether the pieces replace the file. Otherwise they are appended."""


class JournalContents(NamedTuple):
    """What was found in a journal."""

    stranded: list[Stranded]
    is_damaged: bool


class Journal:
    """Tracks the contents of a journal's file, and computes the writes that update it. The first write replaces
    the file.
    """

    def __init__(self, genesis: Genesis) -> None:
        self._header: Final = _MARK + genesis.hash
        self._chain_id: Final = genesis.chain_id
        self._saved: dict[Hash32, int] = {}
        """The size of each transaction in the file."""
        self._waiting_bytes = 0
        self._file_bytes: int | None = None
        """None if the contents of the file aren't known."""

    def update(
        self, waiting: Iterable[Waiting], due_ms: float, clock_ahead_ms: int
    ) -> JournalWrite | None:
        """Return the write that makes the file hold exactly the transactions `waiting`; None if it does already.

        The write appends the differences, or replaces the file if that is mostly outdated. Transactions that arrived
        after `due_ms` aren't added yet: a block will probably take them first. `clock_ahead_ms` is the wall clock
        minus the clock of arrivals.
        """
        saved = self._saved
        due = {
            item.hash: item for item in waiting if item.arrived_ms <= due_ms or item.hash in saved
        }
        come = [item for key, item in due.items() if key not in saved]
        left = list(saved.keys() - due.keys()) if len(due) - len(come) < len(saved) else []
        if not (come or left) and self._file_bytes is not None:
            return None
        come_bytes = self._note(come, left)
        if (
            due
            and self._file_bytes
            and self._file_bytes <= 2 * self._waiting_bytes + JOURNAL_SLACK_BYTES
        ):
            self._file_bytes += come_bytes
            return JournalWrite(_frames(b"", come, left, clock_ahead_ms), is_whole=False)
        self._file_bytes = self._waiting_bytes
        whole = _frames(self._header, list(due.values()), (), clock_ahead_ms)
        return JournalWrite(whole if due else None, is_whole=True)

    def write_failed(self) -> None:
        """Make the next write replace the file, which may end in half a frame."""
        self._file_bytes = None

    def read(self, file: bytes, clock_ahead_ms: int, *, is_signed: bool = True) -> JournalContents:
        """Return the transactions in a file, in the order in which they were saved.

        `is_signed` is False for a development chain, whose accounts can be impersonated.
        """
        if not file.startswith(self._header):
            return JournalContents([], is_damaged=True)
        found: dict[bytes, _Saved] = {}
        is_damaged = False
        for change in _changes(memoryview(file)[len(self._header) :]):
            if change is None:
                is_damaged = True
                continue
            for key in change.left:
                found.pop(key, None)
            found.update((saved.hash, saved) for saved in change.come)
        stranded = []
        for saved in found.values():
            try:
                stranded.append(self._stranded(saved, clock_ahead_ms, is_signed=is_signed))
            except InvalidInput, Rejected:
                is_damaged = True
        return JournalContents(stranded, is_damaged)

    def _stranded(self, saved: _Saved, clock_ahead_ms: int, *, is_signed: bool) -> Stranded:
        """Decode the transaction `saved`. If `is_signed`, verify its sender against its signature. Raises
        InvalidInput, Rejected.
        """
        sender = None if is_signed else Recipient(saved.sender)
        transaction = decode_transaction(saved.raw, sender, cluster=self._chain_id)
        if transaction.sender != saved.sender:
            raise InvalidInput("the signature isn't the sender's")
        return Stranded(
            Candidate(transaction, ShardKey(saved.frame_key), saved.runs_code),
            saved.arrived_ms - clock_ahead_ms,
            tuple(map(Hash32, saved.replaced)),
        )

    def _note(self, come: Sequence[Waiting], left: Sequence[Hash32]) -> int:
        """Record that the transactions `come` are added to the file, and those with the hashes `left` removed. Return
        the size of the added ones.
        """
        sizes = {item.hash: len(_raw(item)) + _OVERHEAD_BYTES for item in come}
        come_bytes = sum(sizes.values())
        self._waiting_bytes += come_bytes - sum(map(self._saved.pop, left))
        self._saved |= sizes
        return come_bytes


def _frames(
    header: bytes, come: Sequence[Waiting], left: Sequence[Hash32], clock_ahead_ms: int
) -> Iterator[bytes]:
    """Yield `header`, then checksummed frames with the added transactions `come`. The first frame also has the hashes
    that have `left`.
    """
    yield header
    for start in range(0, len(come) or 1, FRAME_TRANSACTIONS_MAX):
        some = [
            _saved(item, clock_ahead_ms) for item in come[start : start + FRAME_TRANSACTIONS_MAX]
        ]
        encoded = msgpack.encode(_Change(some, () if start else left))
        yield _FRAME.pack(len(encoded), crc32(encoded)) + encoded


def _raw(waiting: Waiting) -> bytes:
    return (waiting if isinstance(waiting, TransactionCopy) else waiting.candidate.transaction).raw


def _saved(waiting: Waiting, clock_ahead_ms: int) -> _Saved:
    copy = waiting if isinstance(waiting, TransactionCopy) else copy_of(waiting)
    return _Saved(
        copy.hash,
        copy.raw,
        copy.sender,
        copy.frame_key,
        copy.runs_code,
        copy.arrived_ms + clock_ahead_ms,
        copy.replaced,
    )


def _changes(frames: memoryview) -> Iterator[_Change | None]:
    """Yield the decoded contents of each of `frames`; None for a frame that is damaged or incomplete."""
    while frames:
        size_bytes, checksum = _FRAME.unpack_from(frames) if len(frames) > _FRAME.size else (0, 0)
        if not size_bytes:  # a power cut may leave zeros
            yield None
            return
        end = _FRAME.size + size_bytes
        encoded, frames = frames[_FRAME.size : end], frames[end:]
        is_intact = len(encoded) == size_bytes and crc32(encoded) == checksum
        try:
            yield _decoder.decode(encoded) if is_intact else None
        except MALFORMED:
            yield None
