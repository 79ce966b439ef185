"""Caches the master's Bloom filter of the directory (quarkparsec/root/contract_filter.py), which gateways copy.

The filter is built when a gateway first asks for it. A directory may have millions of contracts, so that is done in
slices, between which the master continues with its epochs.
"""

import asyncio
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.root.contract_filter import ContractFilter
from quarkparsec.root.directory import Directory
from quarkparsec.wire.queries import Nothing
from quarkparsec.wire.root_queries import FilterOfContracts

SLICE_CONTRACTS: Final = 500
"""Contracts that are added at once: two milliseconds."""

SLICE_PAUSE_MS: Final = 2
"""The pause after a slice. A million contracts take ten seconds."""


class ContractFilterCache:
    """Builds and updates the contract filter of one leading master."""

    def __init__(self, directory: Directory) -> None:
        self._directory: Final = directory
        self._filter: ContractFilter | None = None
        self._next_slice: asyncio.TimerHandle | None = None
        """The timer for the next slice. While it is set, the filter is incomplete, and isn't served."""

    def answer(self) -> FilterOfContracts | Nothing:
        """Return the filter, or Nothing while it is being built. The first call starts the build. Raises Damaged."""
        if self._filter is None:
            self._build(ContractFilter(self._directory.head()), b"")
        elif self._filter.is_outgrown and self._next_slice is None:
            self._build(self._filter.larger(), b"")
        if self._filter is None or self._next_slice is not None:
            return Nothing()
        return self._filter.message()

    def take(self, block: RootBlock) -> None:
        """Add the contracts that `block` has created to the filter."""
        if self._filter is not None:
            self._filter.take(block)

    def close(self) -> None:
        """Stop reading the directory."""
        if self._next_slice is not None:
            self._next_slice.cancel()

    def _build(self, growing: ContractFilter, after: bytes) -> None:
        """Add the next slice of contracts after the address `after` to `growing`, and schedule the following
        slice."""
        if growing.is_outgrown:
            growing, after = growing.larger(), b""
        self._filter = self._next_slice = None  # a filter that lacks contracts must never be sent
        found = self._directory.recipients(after, SLICE_CONTRACTS)
        growing.add(found)
        self._filter = growing
        if len(found) == SLICE_CONTRACTS:
            self._next_slice = asyncio.get_running_loop().call_later(
                SLICE_PAUSE_MS / 1000, self._build, growing, found[-1]
            )
