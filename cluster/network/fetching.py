"""What a follower or a light client asks another cluster. Errors are RpcError, Unavailable and InvalidInput."""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

from cluster.network.client import SourceClient
from quarkparsec.chain.genesis import Genesis
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput, QuarkparsecError
from quarkparsec.jsonrpc.rpc_error import PRUNED_HISTORY, RpcError
from quarkparsec.limits import SUCCESSIONS_AT_ONCE
from quarkparsec.network.batch import Batch
from quarkparsec.network.producers import Producers
from quarkparsec.network.sources import Answer, Request

PART_BYTES_MIN: Final = 2**18
"""A part of a batch that isn't the last one. So a source can't keep a follower busy with crumbs."""

Quantity = Annotated[str, msgspec.Meta(pattern="^0x[0-9a-f]{1,15}$")]


class _Part(msgspec.Struct, rename="camel"):
    genesis_hash: str
    head: Quantity
    hops: Quantity | None
    is_other: bool
    size: Quantity
    batch: bytes
    syncing: bool = False


class NetworkView(msgspec.Struct, rename="camel"):
    """What a cluster says about its place in the network."""

    genesis_hash: str
    genesis_shard_count: Quantity
    role: str
    candidate: str | None
    syncing: bool
    trouble: str | None


class ClusterView(msgspec.Struct):
    """That much of `qp_getCluster`. An older release has no network."""

    epoch: Quantity
    network: NetworkView | None = None


async def fetch(
    client: SourceClient, genesis: Genesis, request: Request, name: bytes, bytes_max: int
) -> Answer:
    """Ask for blocks, in as many parts as it takes. `name`: see `sources.introduction`."""
    known = "0x" if request.known is None else data(request.known.encode())

    async def ask(offset: int, wait_ms: int) -> _Part:
        params = request.first, request.blocks, known, wait_ms, offset, data(name)
        return await client.poll(_Part, wait_ms, "qp_getSignedBlocks", *params)

    part = first = await ask(0, request.wait_ms)
    check_chain(genesis, first.genesis_hash)
    size, packed = int(first.size, 16), bytearray(first.batch)
    if size > bytes_max:
        raise InvalidInput(f"it offers a batch of more than {bytes_max:,} bytes")
    while len(packed) < size:
        if len(part.batch) < PART_BYTES_MIN or part.size != first.size:
            raise InvalidInput("the parts of its batch don't fit together")
        part = await ask(len(packed), 0)
        packed += part.batch
    hops = None if first.hops is None else int(first.hops, 16)
    return Answer(int(first.head, 16), hops, bytes(packed), first.is_other, first.syncing)


async def learn_producers(client: SourceClient, producers: Producers) -> list[Batch]:
    """Tell `producers` of all changes that a source knows. Returns the signed blocks that made them."""
    taken = []
    while True:
        some = await client.call(list[bytes], "qp_getProducers", producers.last)
        for batch in map(Batch.unpack, some):
            producers.take(batch)
            taken.append(batch)
        if len(some) < SUCCESSIONS_AT_ONCE:
            return taken


def check_chain(genesis: Genesis, genesis_hash: str) -> None:
    """Raise InvalidInput if a source names another chain."""
    if genesis_hash != data(genesis.hash):
        raise InvalidInput(
            "it has another chain; the genesis file must be the one in its data directory"
        )


def explained(error: QuarkparsecError) -> str:
    """Why a source has given no blocks, and what helps."""
    if isinstance(error, RpcError) and error.code == PRUNED_HISTORY:
        advice = "follow another source, or begin in another --data-dir with --sync snap"
        return f"it has pruned the blocks that this node needs; {advice}"
    return str(error)
