"""Fetches the proof of a root block from any node (`quarkparsec.following.block_proof`).

Errors are RpcError, Unavailable and InvalidInput.
"""

from __future__ import annotations

import asyncio
from typing import Final

import msgspec

from cluster.following.fetching import ClusterView, Quantity, learn_producers
from cluster.following.source_client import SourceClient
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate, Statement
from quarkparsec.codec.quantities import data, parse_data, quantity
from quarkparsec.crypto.signatures import SIGNATURE_BYTES
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.following.block_proof import BlockProof, Proven, pack_headers
from quarkparsec.following.producers import Producers
from quarkparsec.following.quorums import Quorums
from quarkparsec.following.tenure_exchange import pack_succession
from quarkparsec.limits import SUCCESSIONS_AT_ONCE
from quarkparsec.types import Epoch, Hash32, Recipient

CERTIFICATE_WAIT_S: Final = 5
"""How long a new block is given to get its certificate."""

HEADERS_MAX: Final = 2**16
"""The headers between a block and its certificate. A node that has kept its checkpoints needs far fewer."""

HEADERS_AT_ONCE: Final = 100
"""Headers in one batch, which any node accepts."""

_POLL_S: Final = 0.25


class _Certificate(msgspec.Struct, rename="camel"):
    number: Quantity
    hash: str
    members_since: Quantity
    signatures: list[str]

    def read(self) -> Certificate:
        numbers = Epoch(int(self.members_since, 16)), Epoch(int(self.number, 16))
        signatures = (parse_data(each, size=SIGNATURE_BYTES) for each in self.signatures)
        return Certificate(
            Statement(*numbers, Hash32(parse_data(self.hash, size=32))), tuple(signatures)
        )


class _Change(msgspec.Struct):
    block: bytes
    certificate: _Certificate | None


async def prove_block(
    client: SourceClient, genesis: Genesis, trusted: Recipient | None, number: int | None
) -> tuple[BlockProof, Proven]:
    """The proof of a block, and what it proves. By default the node's latest, or on a chain with members, its last
    certified one."""
    view = await client.call(ClusterView, "qp_getCluster")
    if view.network is None or view.network.genesis_hash != data(genesis.hash):
        raise Unavailable(
            "it has another chain than --genesis and --shards say, by default the devnet"
        )
    head = int(view.epoch, 16)
    if number is not None and number > head:
        raise Unavailable(f"it has no block {number}; its latest is {head}")
    producers, wanted = Producers(genesis, trusted), head if number is None else number
    taken = await learn_producers(client, producers)
    if producers.has_members and wanted >= producers.tenure.quorum.since:
        proof, wanted = await _certified(client, Quorums(genesis, producers.tenure.quorum), number)
    else:
        packed = await client.find(bytes, "qp_getSignedRoot", wanted) if wanted else None
        if packed is None:
            raise Unavailable(f"the node has no signature for block {wanted}")
        proof = BlockProof([], packed)
    proof = msgspec.structs.replace(proof, successions=list(map(pack_succession, taken)))
    proven = proof.check(genesis, trusted)
    if proven.block.number != wanted:
        raise InvalidInput(f"it sent block {proven.block.number} in place of {wanted}")
    return proof, proven


async def _certified(
    client: SourceClient, quorums: Quorums, number: int | None
) -> tuple[BlockProof, int]:
    certificate = await _certificate(client, number)
    number = certificate.number if number is None else number
    if not 0 <= certificate.number - number <= HEADERS_MAX:
        raise Unavailable(f"it has no certificate near block {number}; ask another node")
    while True:
        page = await client.call(list[_Change], "qp_getMemberChanges", len(quorums.taken))
        for each in page:
            quorums.take(each.block, each.certificate.read().encode() if each.certificate else b"")
        if len(page) < SUCCESSIONS_AT_ONCE:
            break
    root, headers = await client.call(bytes, "qp_getRootBlock", quantity(number)), []
    for first in range(number + 1, certificate.number + 1, HEADERS_AT_ONCE):
        numbers = range(first, min(first + HEADERS_AT_ONCE, certificate.number + 1))
        replies = await client.batch(
            [("debug_getRawHeader", [quantity(each)]) for each in numbers]
        )
        headers += [parse_data(each.value(str)) for each in replies]
    proof = BlockProof([], b"", quorums.taken, root, pack_headers(headers), certificate.encode())
    return proof, number


async def _certificate(client: SourceClient, number: int | None) -> Certificate:
    block = "finalized" if number is None else quantity(number)
    for _ in range(int(CERTIFICATE_WAIT_S / _POLL_S)):
        if (found := await client.find(_Certificate, "qp_getCertificate", block)) is not None:
            return found.read()
        await asyncio.sleep(_POLL_S)
    which = "any block" if number is None else f"block {number}"
    raise Unavailable(
        f"the members haven't certified {which} yet; `quarkparsec status` says who is missing"
    )
