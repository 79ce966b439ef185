"""qp_*: the certificates of a chain's members, for bridges, light clients and other clusters."""

from base64 import b64encode
from typing import Any, Final

from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.codec.quantities import data
from quarkparsec.errors import answer_of
from quarkparsec.jsonrpc.answers.network import (
    BlockCertificate,
    LandmarkSignatures,
    LaterAttestations,
    MemberChange,
)
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import Height, Tag, find_block, number_at, parse_height
from quarkparsec.jsonrpc.arguments.network import parse_attestations, parse_number
from quarkparsec.jsonrpc.arguments.scalars import parse_bool
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.network.attestation_exchange import answer_from_status, with_signers
from quarkparsec.root.members.landmarks import landmark_signers
from quarkparsec.types import Hash32
from quarkparsec.wire.members import (
    Attestations,
    QuorumChanges,
    ReadCertificate,
    ReadQuorumChanges,
    ShareAttestations,
    ShareLandmarkSignatures,
)
from quarkparsec.wire.network import ReadCertifiedLandmarks
from quarkparsec.wire.queries import Encoded


async def get_certificate(node: Node, height: Height) -> dict[str, Any] | None:
    """The members' certificate of a block, or of a later one; by default the last. Null if there is none yet."""
    number = number_at(node, height)
    if node.network.status.certification is None or number > node.last_seen_head().number:
        return None
    query = ReadCertificate(0 if height is Tag.FINALIZED else max(1, number))
    found = await node.network.ask_master(query)
    return (
        _certificate(node.network.genesis.hash, found.value).view()
        if isinstance(found, Encoded)
        else None
    )


async def get_member_changes(node: Node, skipped: int) -> list[dict[str, Any]]:
    """A page of the root blocks that change the members, each with the former members' certificate."""
    if node.network.status.certification is None:
        return []
    answer = await node.network.ask_master(ReadQuorumChanges(skipped))
    return [
        MemberChange(
            block=b64encode(block).decode(),
            certificate=_certificate(node.network.genesis.hash, certificate)
            if certificate
            else None,
        ).view()
        for block, certificate in answer_of("the master", answer, QuorumChanges).changes
    ]


async def get_root_block(node: Node, height: Height) -> str | None:
    """A root block with its shards' summaries and its rules, in Base64, for a light client."""
    block = await find_block(node, number_at(node, height))
    return None if block is None else b64encode(block.encode()).decode()


async def exchange_attestations(
    node: Node, client: Client, after: int, shown: list[bytes]
) -> dict[str, Any]:
    """Exchange attestations: pass on yours, and get a later block's certificate and each member's latest one."""
    network = node.network
    client.pay(Cost.SUBMIT * len(shown))
    if (status := network.status.certification) is None:
        answer: Attestations | None = Attestations(0, [])
    else:
        answer = None if shown else answer_from_status(status, after)
    if answer is None:
        signed = await node.render_view(
            len(shown), lambda: with_signers(network.genesis.hash, shown)
        )
        query = ShareAttestations(
            after, [(attestation.encode(), signer) for attestation, signer in signed]
        )
        answer = answer_of("the master", await network.ask_master(query), Attestations)
    return LaterAttestations(answer.after, list(map(data, answer.attestations))).view()


async def exchange_landmark_signatures(
    node: Node, client: Client, shown: list[bytes]
) -> dict[str, Any]:
    """Exchange the members' signatures of landmarks, and learn up to which block the next ones are wanted."""
    network, answer = node.network, Attestations(0, [])
    client.pay(Cost.SUBMIT * len(shown))
    if network.status.certification is not None:
        signed = await node.render_view(
            len(shown), lambda: landmark_signers(network.genesis.hash, shown)
        )
        query = ShareLandmarkSignatures(
            [(signature.encode(), signer) for signature, signer in signed]
        )
        answer = answer_of("the master", await network.ask_master(query), Attestations)
    return LandmarkSignatures(answer.after, list(map(data, answer.attestations))).view()


async def get_certified_landmarks(
    node: Node, certified: int, first: int, wants_parent: bool
) -> str | None:
    """A page of the root blocks that snap sync needs, with the members' certificate. Null without members."""
    if node.network.status.certification is None:
        return None
    found = await node.network.ask_master(ReadCertifiedLandmarks(certified, first, wants_parent))
    return b64encode(answer_of("the master", found, Encoded).value).decode()


def _certificate(genesis_hash: Hash32, encoded: bytes) -> BlockCertificate:
    certificate = Certificate.decode(encoded)
    since, number, block_hash = certificate.statement
    return BlockCertificate(
        number=number,
        hash=data(block_hash),
        members_since=since,
        message=certificate.statement.text(genesis_hash),
        signers=[
            data(attestation.signer(genesis_hash)) for attestation in certificate.attestations
        ],
        signatures=list(map(data, certificate.signatures)),
    )


METHODS: Final = (
    Method(
        "qp_getCertificate",
        get_certificate,
        (Argument("block", parse_height, Tag.FINALIZED),),
        Cost.SEARCH,
    ),
    Method(
        "qp_getMemberChanges",
        get_member_changes,
        (Argument("count", parse_number, 0),),
        Cost.TRACE,
    ),
    Method(
        "qp_getRootBlock",
        get_root_block,
        (Argument("block", parse_height, Tag.LATEST),),
        Cost.BLOCK,
    ),
    Method(
        "qp_exchangeAttestations",
        exchange_attestations,
        (Argument("block number", parse_number), Argument("attestations", parse_attestations, [])),
        Cost.LOOKUP,
        sees_client=True,
    ),
    Method(
        "qp_exchangeLandmarkSignatures",
        exchange_landmark_signatures,
        (Argument("signatures", parse_attestations, []),),
        Cost.SEARCH,
        sees_client=True,
    ),
    Method(
        "qp_getCertifiedLandmarks",
        get_certified_landmarks,
        (
            Argument("block number", parse_number),
            Argument("first block", parse_number),
            Argument("up to its parent", parse_bool, False),
        ),
        Cost.TRACE,
    ),
)
