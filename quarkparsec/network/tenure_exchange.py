"""Anti-entropy for tenures: how two clusters synchronize them, and how a light client fetches one
(`root.signers.tenures`).

Each answer of a source names its tenure. If that isn't the follower's, each gets the signer changes that it may lack.
"""

from collections.abc import AsyncIterator, Sequence
from functools import reduce
from typing import Final, Protocol

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import SignedBlock, is_succession
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SIGNER_CHANGES_PER_ANSWER
from quarkparsec.network.block_range import (
    ROOT_BYTES_MAX,
    BlockRange,
    check_signed_headers,
    read_root,
)
from quarkparsec.root.signers.authority import Authority, Tenure
from quarkparsec.root.signers.tenures import admitting
from quarkparsec.types import Hash32

PAGES_MAX: Final = 256
"""The most pages that one peer sends in an exchange, so that no source can prolong it for ever."""

SUCCESSION_BYTES_MAX: Final = 2 * ROOT_BYTES_MAX
"""The largest decompressed signer change: a root block with its order metadata."""


class Peer(Protocol):
    """One side of an exchange."""

    async def proof_after(self, known: Hash32) -> Sequence[SignedBlock]:
        """Return a page of the blocks that changed the signers, which prove who produces according to the peer.

        The page starts after the block with the hash `known`, or at the beginning if the peer lacks that.
        """

    async def show(self, succession: SignedBlock) -> None:
        """Send the peer `succession`, a block that changes the signers.

        It is accepted if it leads to a later tenure.
        """


async def exchange(ours: Peer, our_tenure: Hash32, theirs: Peer, their_tenure: Hash32) -> None:
    """Have two peers send each other their changes of the producer, so that both know who produces now.

    `our_tenure` and `their_tenure` identify the last change that each knows. Their errors propagate.
    """
    await send_signer_changes(theirs, ours, our_tenure)
    await send_signer_changes(ours, theirs, their_tenure)


async def send_signer_changes(sender: Peer, receiver: Peer, receiver_tenure: Hash32) -> None:
    """Send `receiver` the changes of signers that `sender` knows after `receiver_tenure`. Their errors propagate."""
    async for succession in proof_of(sender, receiver_tenure):
        await receiver.show(succession)


async def proof_of(peer: Peer, known: Hash32) -> AsyncIterator[SignedBlock]:
    """Yield the signer changes in the proof of `peer` after the one with the hash `known`."""
    for _ in range(PAGES_MAX):
        page = await peer.proof_after(known)
        for succession in page:
            yield succession
        if len(page) < SIGNER_CHANGES_PER_ANSWER:
            return
        known = page[-1].root.hash


def highest_of(first: Authority, proofs: Sequence[Sequence[SignedBlock]]) -> Tenure:
    """Return the latest producer's term (tenure) that can be proved from `first`, the signers trusted at the start.

    Each of `proofs` is one source's list of blocks that change the signers. They may be combined, and blocks that
    prove nothing are skipped.
    """
    # Apply proofs with members first, so that the producer can't override them.
    proofs = sorted(proofs, key=lambda proof: not reduce(admitting, proof, first).has_members)
    # Repeat them, because a proof may continue where a later one ends.
    successions = [succession for proof in proofs for succession in proof] * len(proofs)
    return reduce(admitting, successions, first).tenure


def pack_succession(succession: SignedBlock) -> bytes:
    """Serialize a signer change."""
    return BlockRange.of([succession], with_bodies=0).pack()


def read_succession(genesis: Genesis, packed: bytes) -> SignedBlock:
    """Decode a block that changes the signers, with its signature. The signer isn't checked. Raises InvalidInput."""
    block_range = BlockRange.unpack(packed, SUCCESSION_BYTES_MAX)
    headers, signature, _ = check_signed_headers(genesis, block_range)
    block = read_root(block_range.roots[-1], headers[-1])
    if not is_succession(block):
        raise InvalidInput(f"block {block.number} changes neither the producer nor the owner")
    return SignedBlock(block, (), signature)
