"""A gateway's access to the filters that all gateways share (quarkparsec/jsonrpc/gateway/filter_store.py).

Each filter is stored by two slaves, so it survives the restart of one. Rendezvous hashing of its name chooses them.
"""

import asyncio
from typing import Final

from cluster.gateway.slaves import Slaves
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Unavailable
from quarkparsec.wire.queries import FilterResponse, ReadFilter, StoredFilter, WriteFilter, Written

_COPIES: Final = 2


class SharedFilters:
    """Reads and writes filters."""

    def __init__(self, slaves: Slaves) -> None:
        self._slaves: Final = slaves

    async def read(self, name: bytes) -> StoredFilter | None:
        """Return the newest version of the filter `name`, or None. Raises Unavailable if it isn't found, and a slave
        that may have it is unreachable.
        """
        reads = (self._read(slave, name) for slave in self._slaves_of(name))
        outcomes = await asyncio.gather(*reads)
        filters = [outcome for outcome in outcomes if isinstance(outcome, StoredFilter)]
        if filters:
            return max(filters, key=lambda stored: stored.version)
        for outcome in outcomes:
            if isinstance(outcome, Unavailable):
                raise outcome
        return None

    async def write(self, order: WriteFilter) -> bool:
        """Write a filter. Returns False if somebody else has written a newer one. Raises Unavailable.

        The first slave that answers decides; the other one has a copy.
        """
        decided: bool | None = None
        error = Unavailable("no slave can be reached")
        for slave in self._slaves_of(order.name):
            try:
                is_newest = (await self._slaves.request(slave, order, Written)).is_newest
            except Unavailable as unreachable:
                error = unreachable
                continue
            decided = is_newest if decided is None else decided
            if not decided:
                return False
        if decided is None:
            raise error
        return True

    async def _read(self, slave: str, name: bytes) -> StoredFilter | Unavailable | None:
        try:
            return (await self._slaves.request(slave, ReadFilter(name), FilterResponse)).stored
        except Unavailable as error:
            return error

    def _slaves_of(self, name: bytes) -> list[str]:
        """Return the slaves that store the filter `name`, in the same order at every gateway."""
        ranked = sorted(self._slaves.names, key=lambda slave: keccak(name + slave.encode()))
        return ranked[:_COPIES]
