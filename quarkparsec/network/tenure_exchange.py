"""How two clusters tell each other of their tenures, and how a light client asks for one (`root.signers.tenures`).

Each answer of a source names its tenure. If that isn't the follower's, each gets the successions that it may lack.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from functools import reduce
from typing import Final, Protocol

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import SignedBlock, is_succession
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SUCCESSIONS_AT_ONCE
from quarkparsec.network.block_range import ROOT_BYTES_MAX, BlockRange, read_root, vouch
from quarkparsec.root.signers.authority import Authority, Tenure
from quarkparsec.root.signers.tenures import admitting
from quarkparsec.types import Hash32

PAGES_MAX: Final = 256
"""The answers of one exchange, so that no source can draw it out for ever."""

SUCCESSION_BYTES_MAX: Final = 2 * ROOT_BYTES_MAX
"""A root block with its outlines, once it is inflated."""


class Peer(Protocol):
    """One side of an exchange."""

    async def proof_after(self, known: Hash32) -> Sequence[SignedBlock]:
        """The next page of its proof after a succession; the first page if its proof lacks that one."""

    async def show(self, succession: SignedBlock) -> None:
        """Let it admit a succession, if that leads to a higher tenure."""


async def exchange(ours: Peer, our_tenure: Hash32, theirs: Peer, their_tenure: Hash32) -> None:
    """Bring two peers to the higher of their tenures. Raises their errors."""
    await tell(theirs, ours, our_tenure)
    await tell(ours, theirs, their_tenure)


async def tell(teller: Peer, listener: Peer, listener_tenure: Hash32) -> None:
    """Show one peer the successions of another that it may lack. Raises their errors."""
    async for succession in proof_of(teller, listener_tenure):
        await listener.show(succession)


async def proof_of(peer: Peer, known: Hash32) -> AsyncIterator[SignedBlock]:
    """What a peer's proof has after a succession."""
    for _ in range(PAGES_MAX):
        page = await peer.proof_after(known)
        for succession in page:
            yield succession
        if len(page) < SUCCESSIONS_AT_ONCE:
            return
        known = page[-1].root.hash


def highest_of(first: Authority, proofs: Sequence[Sequence[SignedBlock]]) -> Tenure:
    """The tenure that a cluster reaches which is shown several proofs, again and again."""
    # The producer's key must not be able to outbid the members' coming.
    proofs = sorted(proofs, key=lambda each: not reduce(admitting, each, first).has_members)
    # One proof may go on from where a later one ends.
    successions = [each for proof in proofs for each in proof] * len(proofs)
    return reduce(admitting, successions, first).tenure


def pack_succession(succession: SignedBlock) -> bytes:
    """A succession as the bytes that travel."""
    return BlockRange.of([succession], with_bodies=0).pack()


def read_succession(genesis: Genesis, packed: bytes) -> SignedBlock:
    """A succession with a signature, by whichever key. Raises InvalidInput."""
    block_range = BlockRange.unpack(packed, SUCCESSION_BYTES_MAX)
    headers, signature, _ = vouch(genesis, block_range)
    block = read_root(block_range.roots[-1], headers[-1])
    if not is_succession(block):
        raise InvalidInput(f"block {block.number} changes neither the producer nor the owner")
    return SignedBlock(block, (), signature)
