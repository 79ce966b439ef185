"""A running cluster's blocks for its continuous backup. They are read over the bus, as a gateway reads them for a
follower, so they need no port, token or budget of JSON-RPC."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import closing
from typing import Any, Final, cast

from msgspec.structs import replace

from cluster.commands.backups.bus_client import BusClient
from quarkparsec.backups.timelines import KeptBlocks
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.errors import PrunedHistory, Unavailable
from quarkparsec.following.block_range import BlockRange
from quarkparsec.following.range_assembly import read_range
from quarkparsec.queries.query import Query, Result, ShardQuery
from quarkparsec.queries.table import encode_query, read_response
from quarkparsec.root.topology import Topology
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.members import ReadCertificate
from quarkparsec.wire.network import NetworkQuery, ReadSignedRoots, ShowSuccession, SignedRoots
from quarkparsec.wire.queries import BusMessage, Encoded, QueryRequest, Response
from quarkparsec.wire.root_queries import ChainEnds, ReadChainEnds, ReadRootBlock


class ChainReader:
    """Implements `BlockSource`. It asks only one master, so it gets nothing once another one leads."""

    def __init__(self, genesis: Genesis, client: BusClient, master: str) -> None:
        self._genesis: Final = genesis
        self._client: Final = client
        self._master: Final = master

    def kept(self) -> KeptBlocks:
        ends = self._client.request_master(self._master, ReadChainEnds(), ChainEnds)
        return KeptBlocks(max(ends.oldest, self._genesis.first_block), ends.head, ends.follows)

    def block(self, number: int) -> RootBlock:
        found = self._client.request_master(self._master, ReadRootBlock(number, b""), Encoded)
        return RootBlock.decode(found.value)

    def certificate(self, block: int) -> Certificate | None:
        found = self._client.request_master(self._master, ReadCertificate(block), BusMessage)
        return Certificate.decode(found.value) if isinstance(found, Encoded) else None

    def block_range(self, first: int, count: int, *, is_signed: bool) -> BlockRange | None:
        reader = _RangeReader(self._client, self._master, is_signed=is_signed)
        # Before Python 3.12, `asyncio.run` would turn the whole result into text, which costs more than reading it.
        with closing(asyncio.new_event_loop()) as loop:
            return loop.run_until_complete(read_range(reader, first, count))


class _RangeReader:
    """Implements `RangeReader`. Its methods block, because nothing else runs in their event loop."""

    def __init__(self, client: BusClient, master: str, *, is_signed: bool) -> None:
        self._client: Final = client
        self._master: Final = master
        self._is_signed: Final = is_signed

    async def ask_master(self, query: NetworkQuery | ShowSuccession) -> Message:
        asked = replace(cast("ReadSignedRoots", query), is_signed=self._is_signed)
        try:
            return self._client.request_master(self._master, asked, SignedRoots)
        except Unavailable as error:
            if isinstance(error, PrunedHistory) or not self._is_signed:
                raise
            return SignedRoots([], [], b"")  # the cluster can't sign, at least now

    async def request_all(self, queries: Sequence[Query[Any, Result]]) -> Sequence[Result]:
        ends = self._client.request_master(self._master, ReadChainEnds(), ChainEnds)
        topology, results = Topology.decode(ends.topology), []
        for query in cast("Sequence[ShardQuery[Any, Result]]", queries):
            request = QueryRequest(query.shard_id, topology.shard_count, encode_query(query))
            answer = self._client.request_leader(topology, request, Response)
            results.append(read_response(query, answer.value))
        return results
