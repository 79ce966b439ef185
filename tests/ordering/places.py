"""Short names for values that the tests of the engines often need."""

from collections.abc import Mapping
from typing import Any

from quarkparsec.crypto.keccak import keccak
from quarkparsec.ordering.messages import (
    KVSAcquireLock,
    KVSRead,
    KVSWrite,
    TransactionCandidate,
    UpdateSeenAll,
    Writing,
)
from quarkparsec.ordering.program import Label
from quarkparsec.types import Epoch, Fingerprint

EPOCH = Epoch(3)


class Issued(TransactionCandidate, frozen=True):
    """A candidate with the program that it runs."""

    executable: Any


def at(n: int) -> Fingerprint:
    """Position n of the epoch's lane 1."""
    return Fingerprint(EPOCH, 1, n)


def lock(n: int, label: Label, worker: int = 0) -> KVSAcquireLock:
    return KVSAcquireLock(worker, ((at(n), label),))


def write(n: int, *, aborted: bool = False, **values: Any) -> KVSWrite:
    """Keys are single letters."""
    named = {key.encode(): value for key, value in values.items()}
    return KVSWrite((Writing(at(n), named, aborted),))


def seen(n: int, worker: int = 0) -> UpdateSeenAll:
    return UpdateSeenAll(worker, at(n), write=True)


def finished(n: int, worker: int = 0) -> UpdateSeenAll:
    return UpdateSeenAll(worker, at(n), write=False)


def readings(replies: list[Any]) -> dict[int, dict[str, Any]]:
    """The values that were read, by position and letter."""
    found: dict[int, dict[str, Any]] = {}
    for reply in replies:
        if isinstance(reply, KVSRead):
            for fingerprint, values in reply.readings:
                row = found.setdefault(fingerprint.n, {})
                row |= {key.decode(): value for key, value in values.items()}
    return found


def candidate(
    name: int, label: Label | None = None, executable: Any = None, sender: bytes | None = None
) -> Issued:
    """`name` is the nonce."""
    sender = bytes([name]) if sender is None else sender
    return Issued(keccak(bytes([name])), sender, name, label or Label(), executable)


def values(letters: Mapping[bytes, Any]) -> dict[str, Any]:
    return {key.decode(): value for key, value in letters.items()}
