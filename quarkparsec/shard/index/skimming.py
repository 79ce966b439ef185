"""Reads the accounts and logs in a transaction's row by their offsets, ten times as fast as decoding the row.

    rlp([earlier logs, [transaction, sender, key, abandoned gas], receipt])      (`shard.blocks.rows`)
    receipt: rlp([type, status, cumulative gas, gas used, price, contract, [[address, [topic …], data] …]])

The node wrote these rows itself, so nothing is validated. A row that is cut short raises IndexError.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from quarkparsec.chain.fees import TRANSACTION_GAS
from quarkparsec.chain.transaction import ACCESS_LIST, DYNAMIC_FEE, NATIVE, SET_CODE
from quarkparsec.codec import rlp
from quarkparsec.errors import Corrupt
from quarkparsec.types import RECIPIENT_BYTES

TOPIC_STEP: Final = 33
"""The size of a topic with its RLP prefix."""

_PREFIX: Final = bytes([0] * 0x80 + [1] * 56 + [*range(2, 10)] + [1] * 56 + [*range(2, 10)])
"""The size of an RLP item's prefix, indexed by the item's first byte."""

_SHORT: Final = bytes([1] * 0x80 + [*range(1, 57)] + [1] * 72)
"""The size of an encoded number or address with its prefix, indexed by its first byte."""

_FIELDS_BEFORE_TO: Final = {ACCESS_LIST: 4, DYNAMIC_FEE: 5, SET_CODE: 5, NATIVE: 7}
_LEGACY_FIELDS_BEFORE_TO: Final = 3

_NO_CODE_GAS: Final = rlp.encode_scalar(TRANSACTION_GAS)

_from_bytes: Final = int.from_bytes


def skim(row: bytes) -> tuple[bytes, bytes, bool, int]:
    """Return the sender, the target or new contract, whether code may have run, and the offset of the logs."""
    at = _PREFIX[row[0]]
    at += _SHORT[row[at]]
    start, end = _payload(row, at + _PREFIX[row[at]])
    sender = row[end + 1 : end + 1 + RECIPIENT_BYTES]
    fields = _FIELDS_BEFORE_TO.get(row[start])
    if fields is None:
        fields = _LEGACY_FIELDS_BEFORE_TO
    else:
        start += 1
    to = start + _PREFIX[row[start]]
    for _ in range(fields):
        to += _SHORT[row[to]]
    at = end + 1 + RECIPIENT_BYTES
    at += _SHORT[row[at]]  # the key
    at += _SHORT[row[at]]  # the abandoned gas
    at += _PREFIX[row[at]]
    at += _PREFIX[row[at]] + 2  # the type and the status
    at += _SHORT[row[at]]  # the cumulative gas
    has_run_code = not row.startswith(_NO_CODE_GAS, at)
    at += _SHORT[row[at]]
    at += _SHORT[row[at]]  # the price
    if row[to] == 0x80:
        to = at
    target = row[to + 1 : to + _SHORT[row[to]]]
    at += _SHORT[row[at]]
    return sender, target, has_run_code, at + _PREFIX[row[at]]


def skim_logs(row: bytes, at: int) -> Iterator[tuple[bytes, range, int]]:
    """Yield for each log from offset `at` on: its address, the offsets of its topics, and the offset of its end."""
    while at < len(row):
        start, at = _payload(row, at)
        topics = start + 1 + RECIPIENT_BYTES
        first, end = _payload(row, topics)
        yield row[start + 1 : topics], range(first + 1, end + 1, TOPIC_STEP), at


def data_of(row: bytes, topics: range, end: int) -> bytes:
    """Return the data of the log for which `skim_logs` yielded `topics` and `end`."""
    at = topics.stop - 1
    return row[at + _PREFIX[row[at]] : end]


def logs_before(row: bytes) -> int:
    """Return how many logs the block has before the transaction in `row`."""
    at = _PREFIX[row[0]]
    return _from_bytes(row[at + _PREFIX[row[at]] : at + _SHORT[row[at]]])


def signed_transaction(row: bytes) -> bytes:
    """Return the raw signed transaction in `row`."""
    at = _PREFIX[row[0]]
    at += _SHORT[row[at]]
    start, end = _payload(row, at + _PREFIX[row[at]])
    return row[start:end]


@contextmanager
def malformed_rows_as_corrupt() -> Iterator[None]:
    """Turn the errors of skimming a truncated row, or a row with an impossible size, into Corrupt."""
    try:
        yield
    except (IndexError, OverflowError) as error:
        raise Corrupt("the row of a transaction is malformed") from error


def _payload(row: bytes, at: int) -> tuple[int, int]:
    """Return the start and the end of the payload at offset `at`, which is a list or a string of several bytes."""
    first = row[at]
    start = at + _PREFIX[first]
    if start == at + 1:
        return start, start + (first & 0x3F)
    return start, start + (row[at + 1] if start == at + 2 else _from_bytes(row[at + 1 : start]))
