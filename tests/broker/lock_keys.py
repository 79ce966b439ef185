"""Keys and short commands for tests of locks."""

from quarkparsec.broker.lock_table import LockTable
from quarkparsec.broker.ticket_states import Granted, Reply
from quarkparsec.types import RECIPIENT_BYTES, LockType, Recipient, home_key
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.lanes import Needs, TryLock

READ, WRITE = LockType.READ, LockType.WRITE


def key_of(name: str) -> bytes:
    """The key of a letter's account."""
    return name.encode() * RECIPIENT_BYTES


A, B, C = map(key_of, "ABC")


def need(key: bytes, lock_type: LockType) -> Need:
    """A need for an account at home, or for something of it."""
    return Need(key, home_key(Recipient(key[:RECIPIENT_BYTES])), lock_type)


def read(*keys: bytes) -> Needs:
    return tuple([need(key, READ) for key in keys])


def write(*keys: bytes) -> Needs:
    return tuple([need(key, WRITE) for key in keys])


def lock(table: LockTable, ticket: int, needs: Needs, attempt: int = 1) -> tuple[Reply, ...]:
    return table.apply(TryLock(ticket, attempt, needs))


def hold(table: LockTable, ticket: int, needs: Needs, attempt: int = 1) -> None:
    """Take locks that are free."""
    assert Granted(ticket, attempt, needs) in lock(table, ticket, needs, attempt)
