"""Verification of a stored root chain against what its members have signed, for snap sync, restores and audits.

Three things are checked without trusting any producer:

- the members, by the proof of each change, and the stored certificates (of very many checkpoints, a sample);
- the rules, by the approvals that the landmarks record. That needs no certificate;
- what is kept of pruned blocks: by a certificate of landmarks (`root.members.landmarks`), and from there by the root
  blocks in a row. A young chain has all its root blocks instead.

The functions raise InvalidInput, and Corrupt for rows that are missing or malformed.
"""

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.revisions import CERTIFIED_LANDMARKS
from quarkparsec.chain.signed import is_appointed, rules_after
from quarkparsec.errors import InvalidInput
from quarkparsec.network.block_range import check_unhashed_fields, decode_verified_root
from quarkparsec.primitives.store import Reader
from quarkparsec.root.block_rows import is_landmark
from quarkparsec.root.importing.successor import check_rules
from quarkparsec.root.members.certificates import Certificates, checkpoint_rows
from quarkparsec.root.members.landmarks import LandmarkScan, can_link_all, stored_certificate
from quarkparsec.root.signers.authority import Authority
from quarkparsec.root.signers.tenures import successions_of
from quarkparsec.root.store import RootStore


def check_certified(genesis: Genesis, reader: Reader) -> bool:
    """Verify the root chain in `reader` against all that its members have signed, if it has members.

    Raises InvalidInput for a mismatch. Returns False if the chain is pruned, and has no proof for the root blocks
    that survive pruning (its landmarks).
    """
    authority, chain = check_members(genesis, reader), RootStore(reader)
    if authority.has_members and has_provable_landmarks(genesis, chain):
        check_landmarks(authority, chain)
        return True
    return not (authority.has_members and chain.oldest())


def check_members(genesis: Genesis, reader: Reader) -> Authority:
    """Verify a stored chain's changes of producer and members, its certificates, and the approvals of its rules.

    Returns the `Authority` that says who may sign which blocks. Raises InvalidInput.
    """
    chain, stored = RootStore(reader), Certificates(genesis, reader)
    authority, rules = Authority.first(genesis), rules_after(genesis, chain.head())
    if not rules.members and stored.authority.quorums == [Quorum()]:
        if stored.last is not None:
            raise InvalidInput("a chain without members has a certificate")
        return stored.authority
    # Snap sync of release 0.9.0 has stored no certificates at first.
    is_exempt = chain.head().revision < CERTIFIED_LANDMARKS
    proved = stored.certified if is_exempt else max(stored.certified, chain.oldest())
    for block in successions_of(genesis, reader):
        if authority.has_members and is_appointed(block):
            authority = authority.after(block, None)
        is_boundary = (
            authority.has_members and rules_after(genesis, block).quorum != authority.tenure.quorum
        )
        if is_boundary and block.number <= proved:
            authority = authority.after(block, stored.of_boundary(block.number))
        else:  # the members after a later boundary certify nothing until that has a certificate
            authority = authority.after_valid(block)
    if not rules.members or (
        authority.tenure.producer,
        authority.tenure.owner,
        authority.tenure.quorum,
    ) != (rules.producer, rules.owner, rules.quorum):
        raise InvalidInput("no signer changes lead to the last block's producer and members")
    checkpoints = map(Certificate.decode, checkpoint_rows(reader).values())
    for certificate in filter(None, (*checkpoints, stored.last)):
        authority.check_certificate(certificate)
        found = chain.hash_of(certificate.number)
        if found != certificate.statement.block_hash and (found or certificate is stored.last):
            raise InvalidInput(
                f"the members have certified a different block {certificate.number}"
            )
    check_approvals(genesis, chain)
    return authority


def check_approvals(genesis: Genesis, chain: RootStore) -> None:
    """Check that the members have approved all changes of rules up to the oldest kept block."""
    before, oldest = chain.require(0), chain.oldest()
    if before.rules or before.upcoming:
        raise InvalidInput(
            "block 0 must not name rules or schedule changes: the genesis file gives its rules"
        )
    rows = chain.rows(1, oldest + 1)
    for block in (chain.require(at) for at, row in rows if at == oldest or is_landmark(row)):
        if rules_after(genesis, before).members or (block.rules and block.rules.members):
            violations: list[str] = []
            if before.number + 1 < block.number and any(
                change.block <= block.number for change in before.upcoming
            ):
                violations.append("a landmark before it is missing")
            check_rules(block, before, genesis, violations.append)
            if violations:
                raise InvalidInput(f"block {block.number}: {violations[0]}")
        before = block


def has_provable_landmarks(genesis: Genesis, chain: RootStore) -> bool:
    """Return whether `chain` has what `check_landmarks` needs to verify the root blocks that survive pruning.

    That is the members' certificate of them, or all root blocks. Release 0.9.0 has pruned without keeping either.
    """
    return bool(chain.landmark_certificate()) or can_link_all(genesis, chain)


def check_landmarks(authority: Authority, chain: RootStore) -> None:
    """Verify the root blocks that `chain` keeps from before its pruning point. Raises InvalidInput.

    The landmarks, such as splits and changes of rules, must match the digest that the members have certified, so that
    none is missing. From that certificate's block, or from block 0, an unbroken hash chain must lead to the oldest
    kept block.
    """
    first, scan = 0, LandmarkScan()
    if (certificate := stored_certificate(chain)) is not None:
        authority.check_certificate(certificate)
        first = certificate.number
        while scan.stop <= first:
            scan = scan.towards(chain, first)
        if scan.digest(chain) != certificate.statement.block_hash:
            raise InvalidInput(f"the members have certified other landmarks up to block {first}")
    parent = decode_verified_root(chain.require(first).encode())
    if not first and (parent.participants or parent.demand):
        raise InvalidInput("block 0 has participants, or a demand")
    for number in range(first + 1, chain.oldest() + 1):
        block = decode_verified_root(chain.require(number).encode())
        if block.header.parent_hash != parent.hash:
            raise InvalidInput(f"block {number} doesn't follow the one before it")
        check_unhashed_fields(block, parent)
        chain.check_kind(block)
        parent = block
