"""Proves a backup without believing its maker, who may have the producer's key.

The audit has shown that the backup fits its last block, and that the members have approved its rules. Their last
certificate vouches for the blocks up to there, or else the operator's anchor does. The later ones are executed again.

Release 0.9.0 didn't keep all that this needs, and neither does a chain that prunes before it has members. Such
backups must open, so without an anchor, they get a warning in place of a refusal.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.revisions import CERTIFIED_LANDMARKS
from quarkparsec.errors import Rejected
from quarkparsec.network.certified_chain import has_provable_landmarks
from quarkparsec.primitives.store import Reader
from quarkparsec.root.members.attester import InheritedChanges
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.signers.anchor import LATE_MEMBERS, has_anchor
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch, Hash32


def prove_backup(
    genesis: Genesis, reader: Reader, anchor: Hash32 | None, replay_after: Callable[[Epoch], bool]
) -> list[str]:
    """Notes and warnings on who vouches for an audited root chain. Raises Rejected if it should prove more.

    `replay_after` executes the blocks after one, and returns False if it lacks the state to begin with.
    """
    chain, stored = RootStore(reader), Certificates(genesis, reader)
    if not (stored.has_members or anchor):
        return []
    anchored = _number_of(anchor, chain, stored) if anchor else Epoch(0)
    first = stored.authority.introduction
    knows_members = first is None or anchored >= first.number
    trusted = max(stored.certified, anchored) if knows_members or not anchor else anchored
    lacks = [*_lacks(reader, stored, trusted, replay_after)]
    must_prove = chain.require(max(trusted, chain.oldest())).revision >= CERTIFIED_LANDMARKS
    # Before the first certificate, nobody but the producer can vouch for pruned blocks.
    needs_landmarks = stored.last or (stored.has_members and anchored > stored.certified)
    if needs_landmarks and chain.oldest() and not has_provable_landmarks(genesis, chain):
        must_prove = must_prove and bool(lacks or _always_certifies_landmarks(genesis, chain))
        lacks.append("no certificate vouches for what it keeps of pruned blocks")
    doubt = f"the backup isn't proved: {', and '.join(lacks)}"
    if lacks and anchor and not knows_members:
        raise Rejected(
            f"--anchor is from before the members, so their certificates don't count, and {doubt}. "
            "Name a recent finalized block"
        )
    if lacks and (anchor or must_prove):
        raise Rejected(
            f"{doubt}. Join with --sync snap, or restore it with --force if you trust its maker"
        )
    lines = (
        [f"Note: the members have certified its blocks up to {stored.certified:,}"]
        if stored.last
        else []
    )
    if lacks:
        lines.append(
            f"Warning: {doubt}. An honest one may lack that; use it only if you trust its maker"
        )
    elif stored.has_members and stored.certified < chain.head_number():
        lines.append(f"Note: its blocks after {stored.certified:,} are valid, but not certified")
    inherited = InheritedChanges(reader, stored)
    lines += (
        f"Warning: {inherited.description(each)}. A member signs that only if its operator accepts it"
        for each in inherited.due()
        if not inherited.replaces_members(each)
    )
    if not knows_members:
        lines.append(f"Warning: {LATE_MEMBERS}")
    return lines


def _always_certifies_landmarks(genesis: Genesis, chain: RootStore) -> bool:
    """Whether no cluster can have pruned this chain before its members have certified the landmarks."""
    return (
        bool(genesis.members)
        and next(chain.landmarks(1), chain.head()).revision >= CERTIFIED_LANDMARKS
    )


def _lacks(
    reader: Reader, stored: Certificates, trusted: Epoch, replay_after: Callable[[Epoch], bool]
) -> Iterator[str]:
    """Why the blocks after the trusted one aren't proved."""
    if trusted < RootStore(reader).oldest():
        yield "no certificate vouches for its state"
    elif not replay_after(trusted):
        yield f"it lacks the state of block {trusted:,}, so the later blocks can't be executed again"
    inherited = InheritedChanges(reader, stored)
    for block in filter(inherited.replaces_members, inherited.due()):
        yield f"the members have neither approved nor certified those of block {block.number + 1:,}"


def _number_of(anchor: Hash32, chain: RootStore, stored: Certificates) -> Epoch:
    block = chain.block_by_hash(anchor)
    if block is None or not has_anchor(chain, stored.authority, block):
        raise Rejected(
            f"the backup doesn't have the block of --anchor. If that is one of the blocks {chain.oldest():,} to "
            f"{chain.head_number():,}, the backup is of another history; if not, name one of those"
        )
    return block.number
