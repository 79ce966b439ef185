"""Light-client proofs of a root block, for a verifier that trusts only the genesis file or one block. They can be
checked offline.

Under a producer alone, that is the chain of signer changes and its signature. Once a chain has members, it is the
chain of their changes, a certificate, and the headers that lead from the block to the certified one.

A source can hide the latest successions, and retired keys can then prove a false block. Two things help: a recent
trusted block, the *anchor*, and a second source, whose proof contradicts the first.
"""

import zlib
from collections.abc import Sequence
from itertools import pairwise
from typing import Final, NamedTuple

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.chain.signed import SignedBlock
from quarkparsec.codec import rlp
from quarkparsec.codec.plurals import counted
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.network.block_range import (
    BlockRange,
    check_signed_headers,
    decode_verified_root,
    inflate,
    read_root,
)
from quarkparsec.network.tenure_exchange import read_succession
from quarkparsec.root.signers.authority import Authority
from quarkparsec.types import Hash32, Recipient

HEADER_BYTES_MAX: Final = 2**26
"""The headers of one proof, inflated: those of about a hundred checkpoints. Usually there are less than one's."""


class Proven(NamedTuple):
    """A verified root block, and who has signed it."""

    block: RootBlock
    authority: Authority
    voucher: str
    """Who has signed it, as the end of a sentence."""
    certificate: Certificate | None = None

    def check_members_from(self, block_hash: Hash32) -> None:
        """Raise InvalidInput unless this block is certified, and the chain's first members come from block
        `block_hash`.

        If the genesis file names no members, the first producer's key could sign a history with other members, or
        with none. So the verifier names the block that introduced the real ones.
        """
        if self.certificate is None:
            raise InvalidInput(
                f"no members have certified block {self.block.number}; for one from before them, use --anchor"
            )
        named_by = next(
            tenure.last_hash for tenure in self.authority.tenures if tenure.quorum.members
        )
        if named_by != block_hash:
            raise InvalidInput(f"its members come from another block, {data(named_by)}")

    def contradiction(self, other: Proven) -> str | None:
        """Return why this block and `other` can't belong to one history, or None if they can."""
        ours, theirs = self.block, other.block
        if ours.number == theirs.number and ours.hash != theirs.hash:
            return (
                f"they prove two blocks {ours.number}, {data(ours.hash)} and {data(theirs.hash)}"
            )
        for proven, counterpart in ((self, other), (other, self)):
            last = (proven.certificate or proven.block).number
            for change in counterpart.authority.changes:
                if change.quorum.since <= last and change not in proven.authority.changes:
                    return f"they disagree on the change of the members in block {change.number}"
        return None


class BlockProof(msgspec.Struct, frozen=True, omit_defaults=True):
    """The proof of one root block. Nothing in it has been checked."""

    successions: list[bytes]
    """The packed changes of the producer, up to the one that introduces members."""
    signed: bytes = b""
    """Without members: the packed root blocks from this one up to the producer's signature."""
    member_changes: list[tuple[bytes, bytes]] = []
    """Root blocks, each with its certificate, or b"" for an appointment."""
    root: bytes = b""
    headers: bytes = b""
    """The later headers up to the certified one, or else up to the anchor (`pack_headers`)."""
    certificate: bytes = b""
    anchor: bytes = b""
    """The root block with which the proof begins, unless that is the genesis file."""

    def check(
        self, genesis: Genesis, trusted: Recipient | None, anchor: Hash32 | None = None
    ) -> Proven:
        """Verify the proof, and return the proven block.

        `trusted` is the first producer, if the genesis file names none. `anchor` is the hash of a trusted block from
        which the proof starts, or None for the genesis file. Raises InvalidInput, and Unavailable if the proof starts
        elsewhere.
        """
        first = decode_verified_root(self.anchor) if self.anchor else None
        if (first and first.hash) != anchor:
            begins = f"block {first.number}, {data(first.hash)}" if first else "the genesis file"
            raise Unavailable(
                f"the proof begins with {begins}; name that with --anchor only if you know it to be the chain's"
            )
        authority = first_authority(genesis, trusted, first)
        if first and not (self.signed or self.certificate):
            check_leads(block := decode_verified_root(self.root), self.headers, first.hash)
            return Proven(block, authority, f"the trusted block {first.number} vouches for")
        for packed in self.successions:
            authority = after_succession(authority, read_succession(genesis, packed))
        return (
            self._verify_certified(authority)
            if self.certificate
            else self._verify_signed(authority)
        )

    def _verify_signed(self, authority: Authority) -> Proven:
        """Verify the block by its producer's signature."""
        block_range = BlockRange.unpack(self.signed)
        headers, _, signer = check_signed_headers(authority.genesis, block_range)
        authority.check_producer(headers[0].number, signer)
        block = read_root(block_range.roots[0], headers[0])
        _check_has_no_members(authority, block)
        return Proven(block, authority, f"{data(signer)} has signed")

    def _verify_certified(self, authority: Authority) -> Proven:
        """Verify the changes of the members, and then the block by their certificate."""
        for encoded, proof in self.member_changes:
            authority = after_member_change(authority, decode_verified_root(encoded), proof)
        certificate, block = Certificate.decode(self.certificate), decode_verified_root(self.root)
        authority.check_certificate(certificate)
        check_leads(block, self.headers, certificate.statement.block_hash)
        members = authority.quorum_of(certificate.number).members
        if block.number > certificate.number:
            raise InvalidInput(
                f"block {block.number} comes with the certificate of an earlier one"
            )
        signers = {
            attestation.signer(authority.genesis.hash) for attestation in certificate.attestations
        }
        labels = ", ".join(label for address, label in members if address in signers)
        verb = "has" if len(signers) == 1 else "have"
        voucher = (
            f"{len(signers)} of {counted(len(members), 'member')} {verb} certified ({labels})"
        )
        return Proven(block, authority, voucher, certificate)


def first_authority(
    genesis: Genesis, trusted: Recipient | None, anchor: RootBlock | None
) -> Authority:
    """Return who may sign blocks at the start of a proof: at the trusted block `anchor`, or else at genesis."""
    return Authority.at(genesis, anchor, trusted) if anchor else Authority.first(genesis, trusted)


def after_succession(authority: Authority, succession: SignedBlock) -> Authority:
    """Verify `succession`, the next block that changes the signers of a chain without members.

    Returns who may sign after it. `authority` says who could before. Raises InvalidInput.
    """
    block = succession.root
    _check_has_no_members(authority, block)
    if block.number <= authority.tenure.last:
        raise InvalidInput(f"block {block.number} isn't the next change of the producer")
    return authority.after(block, succession.signature)


def after_member_change(authority: Authority, block: RootBlock, certificate: bytes) -> Authority:
    """Verify that `block` is the next change of the members, and return who may sign after it. Raises InvalidInput.

    `certificate` has the former members' signatures of the block. It is empty if they have signed an appointment in
    the block instead.
    """
    after = authority.after(block, Certificate.decode(certificate) if certificate else None)
    if after.quorums[:-1] != authority.quorums:
        raise InvalidInput(f"block {block.number} isn't the next change of the members")
    return after


def check_leads(block: RootBlock, packed_headers: bytes, last_hash: bytes) -> None:
    """Raise InvalidInput unless `packed_headers` link `block` to the block with the hash `last_hash`."""
    later = rlp.decode_list(inflate(packed_headers, HEADER_BYTES_MAX))
    headers = [block.header, *map(Header.from_item, later)]
    is_chain = all(child.parent_hash == parent.hash for parent, child in pairwise(headers))
    if not is_chain or headers[-1].hash != last_hash:
        raise InvalidInput(f"block {block.number} doesn't lead to the block {data(last_hash)}")


def pack_headers(headers: Sequence[bytes]) -> bytes:
    """Return encoded headers as a proof has them: their list in RLP, deflated."""
    return zlib.compress(rlp.encode_sequence(headers))


def _check_has_no_members(authority: Authority, block: RootBlock) -> None:
    """Raise InvalidInput if `block` needs a certificate. A proof can omit the block that introduced the members,
    but later blocks still name them."""
    if authority.quorum_of(block.number).members or (block.rules and block.rules.members):
        raise InvalidInput(f"block {block.number} needs a certificate of the members")
