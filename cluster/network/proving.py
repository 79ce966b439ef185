"""Fetches the proof of a root block (`quarkparsec.network.block_proof`), and cross-checks it with other nodes.

Errors are RpcError, Unavailable and InvalidInput.
"""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.network.fetching import ClusterView, Quantity, learn_producers, tenure_proof
from cluster.network.source_client import SourceClient
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate, Statement
from quarkparsec.chain.signed import SignedBlock
from quarkparsec.codec.quantities import data, parse_data, quantity
from quarkparsec.crypto.signatures import SIGNATURE_BYTES
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected, Unavailable
from quarkparsec.jsonrpc.rpc_error import PRUNED_HISTORY, RpcError
from quarkparsec.limits import SIGNER_CHANGES_PER_ANSWER
from quarkparsec.network.block_proof import (
    BlockProof,
    Proven,
    after_member_change,
    check_leads,
    first_authority,
    pack_headers,
)
from quarkparsec.network.block_range import decode_verified_root
from quarkparsec.network.tenure_exchange import PAGES_MAX, highest_of, pack_succession
from quarkparsec.root.signers.authority import Authority, Tenure
from quarkparsec.types import Epoch, Hash32, Recipient

CERTIFICATE_WAIT_S: Final = 5
"""How long a new block is given to get its certificate."""

HEADERS_MAX: Final = 2**16
"""The headers between a block and its certificate. A node that has kept its checkpoints needs far fewer."""

NEAR_ANCHOR_BLOCKS: Final = 2_048
"""The blocks before an anchor that are proved by headers alone, even if its members have certified them."""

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
        signatures = (parse_data(signature, size=SIGNATURE_BYTES) for signature in self.signatures)
        return Certificate(
            Statement(*numbers, Hash32(parse_data(self.hash, size=32))), tuple(signatures)
        )


class _Change(msgspec.Struct):
    block: bytes
    certificate: _Certificate | None


class _Numbered(msgspec.Struct):
    number: Quantity


class Uncertified(Unavailable):
    """The members haven't certified a block, as far as a node says."""


class Unconfirmed(Unavailable):
    """A node proves that a block's signers have been replaced, but can't confirm that the block is canonical."""


class Contradiction(Rejected):
    """Two nodes prove different histories."""


class Prover:
    """Proves blocks with the help of some nodes."""

    def __init__(
        self,
        genesis: Genesis,
        trusted: Recipient | None,
        clients: Sequence[SourceClient],
        warn: Callable[[str], None],
        anchor: RootBlock | None = None,
    ) -> None:
        """`trusted`: the first producer, if the genesis file names none. `anchor`: a block that is trusted."""
        self.first: Final = first_authority(genesis, trusted, anchor)
        self.warn: Final = warn
        self._genesis, self._trusted, self._anchor = genesis, trusted, anchor
        self._clients: Final = clients
        self._highest: Tenure | None = None

    async def highest(self) -> Tenure:
        """Return the highest tenure that any of the nodes proves. The result is cached."""

        async def proof(client: SourceClient) -> list[SignedBlock]:
            try:
                return [] if self.first.has_members else await tenure_proof(client, self.first)
            except QuarkparsecError as error:
                if len(self._clients) > 1:
                    self.warn(f"{client.name} didn't report its producer: {error}")
                return []

        if self._highest is None:
            self._highest = highest_of(
                self.first, await asyncio.gather(*map(proof, self._clients))
            )
        return self._highest

    async def prove(self, client: SourceClient, number: int | None) -> tuple[BlockProof, Proven]:
        """Prove block `number` like `prove_alone`, and cross-check it with the other nodes. Raises Contradiction,
        too."""
        highest = await self.highest()
        proof, proven = await self.prove_alone(client, number)
        if proof.signed:
            proven.authority.check_is_current(highest)
        await self.compare(proven, client)
        return proof, proven

    async def prove_alone(
        self, client: SourceClient, number: int | None, wait_s: float = CERTIFICATE_WAIT_S
    ) -> tuple[BlockProof, Proven]:
        """Fetch and verify one node's proof of block `number`, and return the proof and the proven block.

        None means the node's latest block, or on a chain with members its last certified one. `wait_s` is how long to
        wait for a new block's certificate.
        """
        head, anchor = await _head(client, self._genesis), self._anchor
        if (wanted := head if number is None else number) > head:
            raise Unavailable(f"it has no block {number}; its latest is {head}")
        authority, taken = await learn_producers(client, self.first)
        has_members = bool(authority.quorum_of(wanted).members)
        if (
            anchor
            and wanted <= anchor.number
            and (anchor.number - wanted <= NEAR_ANCHOR_BLOCKS or not has_members)
        ):
            proof = await _fetch_header_chain(client, wanted, anchor.number)
        elif has_members:
            certificate = await _certificate(client, number, wait_s)
            wanted = certificate.number if number is None else number
            proof = replace(
                await _fetch_header_chain(client, wanted, certificate.number),
                member_changes=await _member_changes(client, authority),
                certificate=certificate.encode(),
            )
        else:
            packed = await client.find(bytes, "qp_getSignedRoot", wanted) if wanted else None
            if packed is None:
                raise Unavailable(f"the node has no signature for block {wanted}")
            proof = BlockProof([], packed)
        proof = replace(
            proof,
            successions=list(map(pack_succession, taken)),
            anchor=anchor.encode() if anchor else b"",
        )
        proven = proof.check(self._genesis, self._trusted, anchor.hash if anchor else None)
        if proven.block.number != wanted:
            raise InvalidInput(f"it sent block {proven.block.number} in place of {wanted}")
        return proof, proven

    async def compare(self, proven: Proven, client: SourceClient | None) -> None:
        """Raise Contradiction if another node disproves `proven`, which came from `client`, or from a file if that is
        None.

        A node that proves nothing gets only a warning, or anybody could veto a valid proof. Raises Unconfirmed, too,
        unless another node confirms the block.
        """
        name = client.name if client else "the file"
        others, errors = [other for other in self._clients if other is not client], []
        for other in others:
            try:
                reason = await self._find_contradiction(proven, client, other)
            except QuarkparsecError as error:
                self.warn(f"{other.name} can't confirm block {proven.block.number}: {error}")
                errors.append(error)
                continue
            if reason:
                raise Contradiction(f"{name} and {other.name} contradict each other: {reason}")
        if len(errors) == len(others) and any(
            isinstance(failure, Unconfirmed) for failure in errors
        ):
            raise Unconfirmed(
                f"the keys that signed block {proven.block.number} are retired, so it may be forged; "
                "name a node that still has that block with --url"
            )

    async def _find_contradiction(
        self, proven: Proven, client: SourceClient | None, other: SourceClient
    ) -> str | None:
        """Return how the node `other` contradicts `proven`, or None if it agrees."""
        _, latest = await self.prove_alone(other, None, wait_s=0)
        # A deposed producer's blocks are no contradiction.
        latest.authority.check_is_current(await self.highest())
        ours, theirs = proven.block.number, latest.block.number
        if (reason := proven.contradiction(latest)) or ours == theirs:
            return reason or None
        if client and theirs < ours:
            with suppress(QuarkparsecError):  # it may have pruned that block
                reason = latest.contradiction((await self.prove_alone(client, theirs))[1])
            if reason:
                return reason
        try:
            return proven.contradiction((await self.prove_alone(other, ours))[1])
        except RpcError as error:
            retired = latest.authority.end_of_signers(ours)
            if error.code != PRUNED_HISTORY or retired is None:
                raise
            return await _find_ancestry_error(
                client, proven, await _kept_after(other, latest, ours, retired)
            )


async def fetch_anchor(
    clients: Sequence[SourceClient],
    genesis: Genesis,
    block_hash: Hash32,
    trusted: Recipient | None = None,
) -> RootBlock:
    """Fetch the root block with the trusted `block_hash` from the first of `clients` that has it. Raises
    Unavailable."""
    reasons = []
    for client in clients:
        try:
            await _head(client, genesis)
            block = await _block_by_hash(client, block_hash)
            # The last block without members is never pruned.
            if block is None and (genesis.producer or trusted):
                _, taken = await learn_producers(client, Authority.first(genesis, trusted))
                block = next(
                    (change.root for change in taken if change.root.hash == block_hash), None
                )
            if block and block.hash == block_hash:
                return block
            reasons.append(f"{client.name} doesn't have it, or has pruned it")
        except QuarkparsecError as error:
            reasons.append(f"{client.name}: {error}")
    raise Unavailable(f"no node serves the block of --anchor: {'; '.join(reasons)}")


async def _block_by_hash(client: SourceClient, block_hash: Hash32) -> RootBlock | None:
    try:
        found = await client.find(_Numbered, "eth_getBlockByHash", data(block_hash), False)
        return (
            decode_verified_root(await client.call(bytes, "qp_getRootBlock", found.number))
            if found
            else None
        )
    except RpcError as error:
        if error.code != PRUNED_HISTORY:
            raise
        return None


async def _kept_after(
    client: SourceClient, latest: Proven, number: int, last: tuple[int, bytes]
) -> tuple[int, bytes]:
    """Return the number and hash of the next block from `number` on that a pruned node can prove: a checkpoint, or
    else `last`, its signers' last block."""
    with suppress(QuarkparsecError):
        certificate = await _certificate(client, number, 0)
        latest.authority.check_certificate(certificate)
        if number <= certificate.number < last[0]:
            return certificate.statement[1:]
    return last


async def _find_ancestry_error(
    client: SourceClient | None, proven: Proven, kept: tuple[int, bytes]
) -> str | None:
    """Check that `proven`, which retired keys have signed, is an ancestor of the block `kept`. Returns why it isn't,
    or None. Raises Unconfirmed or Unavailable if that can't be checked."""
    block, (last, last_hash) = proven.block, kept
    if last_hash in (block.hash, proven.certificate and proven.certificate.statement.block_hash):
        return None
    if client is None or last - block.number > HEADERS_MAX:
        # Without members, no checkpoint is near, and an honest node couldn't do better.
        kind = Unavailable if client and not proven.certificate else Unconfirmed
        raise kind("it has pruned that block, whose signers have been replaced")
    try:
        check_leads(
            block, (await _fetch_header_chain(client, block.number, last)).headers, last_hash
        )
    except QuarkparsecError as error:
        return f"retired keys have signed block {block.number}, and nothing connects it to block {last}: {error}"
    return None


async def _head(client: SourceClient, genesis: Genesis) -> int:
    """Return the number of a node's latest block. Raises Unavailable if its chain isn't that of `genesis`."""
    view = await client.call(ClusterView, "qp_getCluster")
    if view.network is None or view.network.genesis_hash != data(genesis.hash):
        raise Unavailable(
            "it has another chain than --genesis and --shards say, by default the devnet"
        )
    return int(view.epoch, 16)


async def _fetch_header_chain(client: SourceClient, number: int, last: int) -> BlockProof:
    """Fetch the root block `number`, and the headers that link it to the block `last`."""
    if not 0 <= last - number <= HEADERS_MAX:
        raise Unavailable(
            f"it has no certificate near block {number}, and --anchor names no block near it"
        )
    root, headers = await client.call(bytes, "qp_getRootBlock", quantity(number)), []
    for first in range(number + 1, last + 1, HEADERS_AT_ONCE):
        numbers = range(first, min(first + HEADERS_AT_ONCE, last + 1))
        replies = await client.batch(
            [("debug_getRawHeader", [quantity(height)]) for height in numbers]
        )
        headers += [parse_data(reply.value(str)) for reply in replies]
    return BlockProof([], root=root, headers=pack_headers(headers))


async def _member_changes(client: SourceClient, authority: Authority) -> list[tuple[bytes, bytes]]:
    """Fetch and verify the member changes after the last block that `authority` knows. Returns each block with its
    certificate."""
    taken, known = [], authority.tenure.last
    for seen in range(0, PAGES_MAX * SIGNER_CHANGES_PER_ANSWER, SIGNER_CHANGES_PER_ANSWER):
        page = await client.call(list[_Change], "qp_getMemberChanges", seen)
        for change in page:
            if (block := decode_verified_root(change.block)).number > known:
                certificate = change.certificate.read().encode() if change.certificate else b""
                authority = after_member_change(authority, block, certificate)
                taken.append((change.block, certificate))
        if len(page) < SIGNER_CHANGES_PER_ANSWER:
            break
    return taken


async def _certificate(client: SourceClient, number: int | None, wait_s: float) -> Certificate:
    """Fetch the certificate for block `number`, or the latest one, waiting up to `wait_s`. Raises Uncertified."""
    block = "finalized" if number is None else quantity(number)
    for attempt in range(int(wait_s / _POLL_S) + 1):
        if attempt:
            await asyncio.sleep(_POLL_S)
        if (found := await client.find(_Certificate, "qp_getCertificate", block)) is not None:
            return found.read()
    which = "any block" if number is None else f"block {number}"
    raise Uncertified(
        f"the members haven't certified {which} yet; `quarkparsec status` says who is missing"
    )
