"""A kernel that extracts the terms from transactions' rows (laid out as in `skimming`), and sorts their postings."""

from typing import Final

from quarkparsec.chain.transaction import ACCESS_LIST, NATIVE
from quarkparsec.kernels.buffers import (
    RLP_LIST,
    Buffer,
    Unpacker,
    rlp_end,
    rlp_payload,
    rlp_payload_start,
)
from quarkparsec.kernels.subset import Array, Bytes, Record, array, entry, rest
from quarkparsec.shard.index.segments import (
    ACCOUNT,
    BUCKETS,
    EVENT,
    LATER_TOPIC,
    LOG_ADDRESS,
    TERM_BITS,
)

POSTING_BYTES: Final = 5
"""The size of a buffered posting: one byte for its bucket, then four in big-endian order."""

_ONES: Final = 0xFFFF_FFFF
_CRC_POLYNOMIAL: Final = 0xEDB8_8320
_NO_CODE_GAS: Final = (21_000).to_bytes(2)
_TOPIC_BYTES: Final = 33
_SEEN_MAX: Final = 2**12
_SERIAL_MAX: Final = 2**30


class Postings(Record):
    """The kernel's memory for extracting and sorting postings."""

    ends: Array[int] = array(BUCKETS)
    """After `sort`, the offset in `results` at which each bucket ends."""
    _remainders: Array[int] = array(256)
    """The lookup table of CRC-32."""
    _seen: Array[int] = array(_SEEN_MAX)
    """A hash table of `serial << 32 | term`, which skips most repeated terms of one transaction to save space."""
    _serial: int
    """A counter of transactions, which makes older items of `_seen` stale. That is cleared when this wraps."""
    _input: Unpacker
    results: Buffer = rest()

    @entry
    def collect(self, rows: Bytes, first: int, is_untraced: bool) -> bool:
        """Write the postings of `rows`, a msgpack list, to `results`. Their transactions are numbered from `first`.

        Returns whether any of them may have run code. Raises IndexError if a row is cut short.
        """
        self._prepare()
        has_run_code = False
        for number in range(first, first + self._input.count(rows)):
            self._next_serial()
            has_run_code = (
                self._add_row(self._input.item(rows), number, is_untraced) or has_run_code
            )
        return has_run_code

    @entry
    def sort(self, postings: Bytes) -> None:
        """Sort `postings` by bucket (counting sort) into `results`, as 4 little-endian bytes each, and set `ends`."""
        count, ends = len(postings) // POSTING_BYTES, self.ends
        for bucket in range(BUCKETS):
            ends[bucket] = 0
        for index in range(count):
            ends[postings[POSTING_BYTES * index]] += 4
        self.results.size = 0
        for bucket in range(BUCKETS):
            size, ends[bucket] = ends[bucket], self.results.size
            self.results.take(size)
        for index in range(count):
            posting = postings[POSTING_BYTES * index :]
            for place in range(4):
                self.results.data[ends[posting[0]] + place] = posting[4 - place]
            ends[posting[0]] += 4

    def _prepare(self) -> None:
        """Reset the input and the results, and build the CRC table on first use."""
        self._input.position, self.results.size = 0, 0
        for byte in range(0 if self._remainders[-1] else 256):
            remainder = byte
            for _ in range(8):
                remainder = remainder >> 1 ^ (_CRC_POLYNOMIAL if remainder & 1 else 0)
            self._remainders[byte] = remainder

    def _next_serial(self) -> None:
        self._serial = self._serial % _SERIAL_MAX + 1
        for index in range(_SEEN_MAX if self._serial == 1 else 0):
            self._seen[index] = 0

    def _add_row(self, row: Bytes, number: int, is_untraced: bool) -> bool:
        """Add the postings of transaction `number` from its `row`. Return whether it may have run code."""
        fields = rlp_payload(row, 0)
        body, receipt = _item(fields, 1), rlp_payload(_item(fields, 2), 0)
        raw = _item(body, 0)
        if raw[0] >= RLP_LIST:
            target = _item(rlp_payload(raw, 0), 3)
        else:
            target = _item(
                rlp_payload(raw, 1), 4 if raw[0] == ACCESS_LIST else 7 if raw[0] == NATIVE else 5
            )
        self._add(_item(body, 1), ACCOUNT, number)
        self._add(target if len(target) else _item(receipt, 5), ACCOUNT, number)
        logs = _item(receipt, 6)
        while logs:
            self._add_log(rlp_payload(logs, 0), number, is_untraced)
            logs = logs[rlp_end(logs, 0) :]
        return _item(receipt, 3) != _NO_CODE_GAS

    def _add_log(self, log: Bytes, number: int, is_untraced: bool) -> None:
        address, topics = _item(log, 0), _item(log, 1)
        self._add(address, LOG_ADDRESS, number)
        if is_untraced:  # a log shows that its contract was called, even without a trace
            self._add(address, ACCOUNT, number)
        count = len(topics) // _TOPIC_BYTES
        for index in range(count):
            seed = LATER_TOPIC + index - 1 if index else EVENT + count
            self._add(rlp_payload(topics, _TOPIC_BYTES * index), seed, number)

    def _add(self, value: Bytes, seed: int, number: int) -> None:
        """Add the posting for the term `zlib.crc32(value, seed)`."""
        term = seed ^ _ONES
        for byte in value:
            term = self._remainders[(term ^ byte) & 255] ^ term >> 8
        term ^= _ONES
        if self._seen[term % _SEEN_MAX] != self._serial << 32 | term:
            self._seen[term % _SEEN_MAX] = self._serial << 32 | term
            self.results.add_number(
                term % BUCKETS << 32 | term & TERM_BITS | number, POSTING_BYTES
            )


def _item(items: Bytes, index: int) -> Bytes:
    """Return the payload of item `index` in a sequence of RLP `items`."""
    start = 0
    for _ in range(index):
        start = rlp_end(items, start)
    return items[rlp_payload_start(items, start) : rlp_end(items, start)]
