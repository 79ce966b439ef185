"""The requests of a follower or a light client to another cluster. Errors are RpcError, Unavailable and
InvalidInput."""

import asyncio
from base64 import b64encode
from typing import Annotated, Any, Final

import msgspec

from cluster.network.source_client import SourceClient
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import SignedBlock
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.errors import InvalidInput, QuarkparsecError
from quarkparsec.jsonrpc.rpc_error import METHOD_NOT_FOUND, PRUNED_HISTORY, RpcError
from quarkparsec.limits import SIGNER_CHANGES_PER_ANSWER
from quarkparsec.network.block_proof import after_succession
from quarkparsec.network.sources import Answer, Request
from quarkparsec.network.tenure_exchange import (
    pack_succession,
    proof_of,
    read_succession,
)
from quarkparsec.root.signers.authority import Authority
from quarkparsec.types import Hash32

PART_BYTES_MIN: Final = 2**18
"""The minimum size of every part of a block range but the last, so that a source can't stall a follower with tiny
parts."""

Quantity = Annotated[str, msgspec.Meta(pattern="^0x[0-9a-f]{1,15}$")]
_Hash = Annotated[str, msgspec.Meta(pattern="^0x[0-9a-f]{64}$")]
_Successions = Annotated[list[bytes], msgspec.Meta(max_length=SIGNER_CHANGES_PER_ANSWER)]


class _Part(msgspec.Struct, rename="camel"):
    genesis_hash: str
    head: Quantity
    hops: Quantity | None
    is_other: bool
    size: Quantity
    batch: bytes
    tenure: _Hash | None = None
    syncing: bool = False


class NetworkView(msgspec.Struct, rename="camel"):
    """A cluster's report of its chain and its role in the network."""

    genesis_hash: str
    genesis_shard_count: Quantity
    role: str
    candidate: str | None
    syncing: bool
    trouble: str | None
    certification: dict[str, Any] | None = None
    """None on a chain without members."""


class ClusterView(msgspec.Struct):
    """The part of `qp_getCluster` that followers and light clients read. An older release has no network."""

    epoch: Quantity
    network: NetworkView | None = None


async def fetch(
    client: SourceClient, genesis: Genesis, request: Request, name: bytes, bytes_max: int
) -> Answer:
    """Fetch the block range of `request`, in as many parts as needed, up to `bytes_max`. For `name`, see
    `sources.introduction`."""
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
    tenure = None if first.tenure is None else Hash32(parse_data(first.tenure))
    return Answer(int(first.head, 16), hops, bytes(packed), first.is_other, tenure, first.syncing)


class SourcePeer:
    """A source as the other side in an exchange of tenures."""

    def __init__(self, client: SourceClient, genesis: Genesis) -> None:
        self._client: Final = client
        self._genesis: Final = genesis

    async def proof_after(self, known: Hash32) -> list[SignedBlock]:
        page = await self._client.call(_Successions, "qp_getTenure", data(known))
        return await asyncio.to_thread(
            lambda: [read_succession(self._genesis, packed) for packed in page]
        )

    async def show(self, succession: SignedBlock) -> None:
        packed = b64encode(pack_succession(succession)).decode()
        await self._client.call(bool, "qp_showSuccession", packed)


async def tenure_proof(client: SourceClient, first: Authority) -> list[SignedBlock]:
    """Fetch the signer changes that lead to the highest tenure that the node behind `client` has seen."""
    peer = SourcePeer(client, first.genesis)
    try:
        return [succession async for succession in proof_of(peer, first.genesis.hash)]
    except RpcError as error:
        if error.code != METHOD_NOT_FOUND:
            raise
    # Release 0.3.0 knows only the successions of its own chain.
    return (await learn_producers(client, first))[1]


async def learn_producers(
    client: SourceClient, authority: Authority
) -> tuple[Authority, list[SignedBlock]]:
    """Fetch and verify a node's signer changes after `authority`, until the chain has members. Returns the resulting
    authority, and those changes."""
    taken: list[SignedBlock] = []
    while not authority.has_members:
        some = await client.call(list[bytes], "qp_getProducers", authority.tenure.last)
        for packed in some:
            if not authority.has_members:
                taken.append(read_succession(authority.genesis, packed))
                authority = after_succession(authority, taken[-1])
        if len(some) < SIGNER_CHANGES_PER_ANSWER:
            break
    return authority, taken


def check_chain(genesis: Genesis, genesis_hash: str) -> None:
    """Raise InvalidInput if a source names another chain."""
    if genesis_hash != data(genesis.hash):
        raise InvalidInput(
            "it has another chain; a follower needs the genesis file from its source's data directory"
        )


def describe_source_error(error: QuarkparsecError) -> str:
    """Return the message for a source's `error`, with advice if it has pruned the blocks."""
    if isinstance(error, RpcError) and error.code == PRUNED_HISTORY:
        advice = "follow another source, or begin in another --data-dir with --sync snap"
        return f"it has pruned the blocks that this node needs; {advice}"
    return str(error)
