"""A kernel that encodes the logs of a block's receipts, and computes their bloom filters (`log`)."""

from typing import Final

from quarkparsec.kernels.buffers import RLP_LIST, Buffer, Unpacker
from quarkparsec.kernels.subset import Bytes, Record, entry, hash_into, rest, sized

RECEIPT_OVERHEAD_BYTES: Final = 300
"""The most bytes by which the results for one receipt exceed twice the size of its packed logs."""

_BLOOM_BYTES: Final = 256
_NO_BITS: Final = bytes(_BLOOM_BYTES)


class LogEncoder(Record):
    """The kernel that encodes the logs of many receipts, and computes their bloom filters."""

    union: memoryview = sized(_BLOOM_BYTES)
    """The bloom filter of all logs."""
    _bloom: memoryview = sized(_BLOOM_BYTES)
    _digest: memoryview = sized(32)
    _input: Unpacker
    results: Buffer = rest()
    """A list with two items for each receipt: the RLP of its logs, and its filter."""

    @entry
    def encode(self, receipts: Bytes) -> None:
        """Fill `results` and `union` from `receipts`, a MessagePack list that has the logs of each receipt."""
        results = self.results
        results.begin_list()
        self._input.position, self.union[:] = 0, _NO_BITS
        for _ in range(self._input.count(receipts)):
            self._bloom[:] = _NO_BITS
            value = results.open_value()
            start = results.size
            for _ in range(self._input.count(receipts)):
                self._add_log(receipts)
            results.wrap(RLP_LIST, start)
            results.close_bytes(value)
            results.count += 1
            results.append(self._bloom)

    def _add_log(self, receipts: Bytes) -> None:
        """Read the next log from `receipts`, append its RLP to `results`, and add it to the bloom filters."""
        results, start = self.results, self.results.size
        self._input.count(receipts)
        self._add_term(self._input.item(receipts))
        topics = results.size
        for _ in range(self._input.count(receipts)):
            self._add_term(self._input.item(receipts))
        results.wrap(RLP_LIST, topics)
        results.add_string(self._input.item(receipts))
        results.wrap(RLP_LIST, start)

    def _add_term(self, term: Bytes) -> None:
        """Encode `term`, a recipient or a topic, and set its three bits in both bloom filters."""
        self.results.add_string(term)
        hash_into(self._digest, term)
        for pair in range(3):
            bit = (self._digest[2 * pair] << 8 | self._digest[2 * pair + 1]) % (8 * _BLOOM_BYTES)
            self._bloom[-1 - (bit >> 3)] |= 1 << (bit & 7)
            self.union[-1 - (bit >> 3)] |= 1 << (bit & 7)
