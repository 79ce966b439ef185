"""The host's table: the slots and the codes that a block has used, and which of them are warm. It is a kernel.

Rows are found by *multiply-shift hashing* (Dietzfelbinger, 1996) with secret factors. Whatever two keys a contract
chooses, they share a bucket once in 2^15 times, so a lookup visits hardly more than one row.
"""

from typing import Final

from quarkparsec.kernels.buffers import number_in
from quarkparsec.kernels.subset import Array, Bytes, Record, array, sized
from quarkparsec.runners.evm.native.layout import WORD

ROWS_MAX: Final = 2**14
"""A full table is emptied. A block of transfers uses about 5,000 rows."""

KEY_BYTES_MAX: Final = 52
"""A recipient and a slot."""
SEED_BYTES: Final = 4 * (KEY_BYTES_MAX // 2 + 2)
"""A factor of 32 bits for each two bytes of a key and for its kind, and one summand."""

SLOT, TRANSIENT_SLOT, ACCOUNT = range(3)

_BUCKET_BITS: Final = 15


class Row(Record):
    """A slot, or an account with its code."""

    kind: int
    key_bytes: int
    key: memoryview = sized(KEY_BYTES_MAX)
    earlier: int
    """The previous row of the same bucket, or -1."""
    transaction: int
    visit: int
    """The host's counters of transactions and visits when it last used the row (`Host`)."""
    knows_warmth: bool
    is_warm: bool
    has_value: bool
    lasts: bool
    """Whether later transactions may use the value, too."""
    word: memoryview = sized(WORD)
    """A slot's word; for an account that delegates, the delegate."""
    original: memoryview = sized(WORD)
    """A slot's word from before the transaction."""
    code: int
    marks: int
    code_bytes: int
    code_kind: int
    is_called: bool


class Table(Record):
    """A hash table of rows, by kind and key."""

    rows: Array[Row] = array(ROWS_MAX)
    count: int
    _first: int
    """The number of rows that `empty` has dropped so far. A bucket holds `_first` + its last row's index + 1, and
    counts as empty if that is ≤ `_first`. So emptying clears no bucket."""
    _buckets: Array[int] = array(2**_BUCKET_BITS)
    _factors: Array[int] = array(SEED_BYTES // 4)

    def seed(self, secret: Bytes) -> None:
        """Choose the hash function, with SEED_BYTES that nobody can guess."""
        for index in range(len(self._factors)):
            self._factors[index] = number_in(secret[4 * index : 4 * index + 4])

    def empty(self) -> None:
        self._first, self.count = self._first + self.count, 0

    def find(self, kind: int, key: Bytes) -> int:
        """Return the index of `key`'s row, which is created if missing. A new row has no value, and belongs to no
        transaction.
        """
        bucket = self.bucket_of(kind, key)
        last = max(self._buckets[bucket] - self._first - 1, -1)
        index = last
        while index >= 0:
            row = self.rows[index]
            if row.kind == kind and row.key[: row.key_bytes] == key:
                return index
            index = row.earlier
        row = self.rows[self.count]
        row.kind, row.key_bytes, row.earlier = kind, len(key), last
        row.key[: len(key)] = key
        row.transaction, row.visit, row.lasts = 0, 0, False
        self.count += 1
        self._buckets[bucket] = self._first + self.count
        return self.count - 1

    def bucket_of(self, kind: int, key: Bytes) -> int:
        factors = self._factors
        total = factors[-1] + kind * factors[-2]
        for index in range(len(key) >> 1):
            total += (key[2 * index] << 8 | key[2 * index + 1]) * factors[index]
        return (total & 0xFFFF_FFFF) >> 32 - _BUCKET_BITS
