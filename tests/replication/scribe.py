"""A shard's machine reduced to its disk: it seals numbers, and commits them when it is told to."""

from typing import Any, Final, NamedTuple

from quarkparsec.codec import rlp
from quarkparsec.primitives.effects import Effects, Persisted
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.sealed_record import round_of
from quarkparsec.types import Epoch


class SealNumber(NamedTuple):
    """Make a number durable for an epoch."""

    epoch: int
    number: int


class CommitNumber(NamedTuple):
    """The epoch is committed with this number."""

    epoch: int
    number: int


class Ready(NamedTuple):
    """The first write is on a majority."""


class SealedNumber(NamedTuple):
    """The number is on a majority."""

    epoch: int
    number: int


class Scribe:
    """The machine. `head` is the last committed epoch."""

    def __init__(self, reader: Reader) -> None:
        self.head = committed(reader)[0]
        self.is_ready = False
        self._effects: Final = Effects[Ready | SealedNumber]()
        self._sealing: dict[int, SealNumber] = {}
        self._start_token = 0

    def start(self, now_ms: int) -> list[Any]:
        self._start_token = self._effects.persist({rows.INCARNATION: b"1"}, sync=True)
        return self._effects.take()

    def step(self, now_ms: int, event: Any) -> list[Any]:
        match event:
            case SealNumber() if self.is_ready and event.epoch == self.head + 1:
                token = self._effects.persist(sealed_batch(event.epoch, event.number), sync=True)
                self._sealing[token] = event
            case CommitNumber() if event.epoch == self.head + 1:
                self.head = event.epoch
                self._effects.persist(commit_batch(event.epoch, event.number), sync=False)
            case Persisted() if event.token == self._start_token:
                self.is_ready = True
                self._effects.announce(Ready())
            case Persisted() if event.token in self._sealing:
                self._effects.announce(SealedNumber(*self._sealing.pop(event.token)))
        return self._effects.take()


def sealed_batch(epoch: int, number: int, term: int = 1) -> WriteBatch:
    """A record that has only its round. The number stands for the attempt."""
    sealed_round = rlp.encode_sequence([rlp.encode_scalar(each) for each in (epoch, term, number)])
    return {rows.SEALED: rlp.encode_sequence([sealed_round])}


def commit_batch(epoch: int, number: int) -> WriteBatch:
    return {rows.epoch_key(rows.ROOT, epoch): number.to_bytes(32, "big")}


def sealed(reader: Reader) -> tuple[int, int]:
    """The epoch and number that were sealed last."""
    row = reader.get(rows.SEALED)
    return (0, 0) if row is None else (round_of(row).epoch, round_of(row).attempt)


def committed(reader: Reader) -> tuple[int, int]:
    """The epoch and number that were committed last."""
    found = list(reader.scan(rows.ROOT, rows.epoch_key(rows.ROOT, 2**64 - 1)))
    if not found:
        return 0, 0
    key, value = found[-1]
    return rows.epoch_of(key, rows.ROOT), int.from_bytes(value, "big")


GENESIS_EPOCH: Final = Epoch(0)
