"""A Bloom filter of the directory: it tells which recipients are surely no contracts.

Nearly every payee is new to a gateway, and hardly any is a contract. So each gateway gets this filter from the master
once, adds the creations of every root block, and asks the master only about the recipients that pass it.

A recipient that passes by chance costs one lookup, and so does one that somebody has chosen to pass. A filter that is
full is replaced by a larger one, up to `FILTER_BYTES_MAX`. Beyond that, more recipients pass.
"""

from collections.abc import Iterable
from typing import Final, Self
from zlib import crc32

from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Epoch
from quarkparsec.wire.root_queries import FilterOfContracts

FILTER_BYTES_MIN: Final = 2**17
"""The first filter: capacity for 65,000 contracts."""

FILTER_BYTES_MAX: Final = 2**23
"""The largest filter: capacity for four million contracts. With ten million, one in 25 other recipients passes."""

_GROWTH: Final = 8
"""Each larger filter is built from the whole directory, so there are few sizes."""

_BYTES_PER_CONTRACT: Final = 2
_PROBES: Final = range(4)
"""The bits that are set for each contract. With four, a full filter has one false positive in 400."""


class ContractFilter:
    """A Bloom filter of the addresses of all contracts that root blocks up to `epoch` have registered."""

    def __init__(self, epoch: Epoch, bits: bytearray | None = None, count: int = 0) -> None:
        self.epoch = epoch
        self._bits: Final = bits or bytearray(FILTER_BYTES_MIN)
        self._count = count

    @classmethod
    def of(cls, message: FilterOfContracts) -> Self:
        """Return the filter in a message. Raises InvalidInput."""
        if not message.bits:
            raise InvalidInput("a filter of contracts has no bits")
        return cls(Epoch(message.epoch), bytearray(message.bits), message.count)

    def message(self) -> FilterOfContracts:
        """Return the filter as a message for another process."""
        return FilterOfContracts(self.epoch, bytes(self._bits), self._count)

    @property
    def is_outgrown(self) -> bool:
        """Whether the filter holds more contracts than it is sized for, and hasn't reached FILTER_BYTES_MAX."""
        return len(self._bits) < min(FILTER_BYTES_MAX, self._count * _BYTES_PER_CONTRACT)

    def larger(self) -> ContractFilter:
        """Return an empty filter of the next size."""
        size_bytes = min(FILTER_BYTES_MAX, len(self._bits) * _GROWTH)
        return ContractFilter(self.epoch, bytearray(size_bytes))

    def add(self, recipients: Iterable[bytes]) -> None:
        """Add the contract addresses `recipients`."""
        bits, size = self._bits, 8 * len(self._bits)
        for recipient in recipients:
            if not self.may_have(recipient):
                self._count += 1
                first, step = crc32(recipient), crc32(recipient[::-1]) | 1
                for probe in _PROBES:
                    bit = (first + probe * step) % size
                    bits[bit >> 3] |= 1 << (bit & 7)

    def take(self, block: RootBlock) -> None:
        """Add the contracts of the next root block."""
        self.add(address.recipient for summary in block.summaries for address in summary.created)
        self.epoch = block.number

    def may_have(self, recipient: bytes) -> bool:
        """Return False if `recipient` was certainly never added. True may be a false positive."""
        bits, size = self._bits, 8 * len(self._bits)
        first, step = crc32(recipient), crc32(recipient[::-1]) | 1
        for probe in _PROBES:
            bit = (first + probe * step) % size
            if not bits[bit >> 3] >> (bit & 7) & 1:
                return False
        return True
