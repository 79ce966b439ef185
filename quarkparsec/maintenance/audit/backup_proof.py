"""Verifies a backup without trusting its creator, who may have the producer's key.

The audit has shown that the backup is consistent with its last block, and that the members have approved its rules.
The blocks up to the members' last certificate, or up to the operator's anchor, are trusted. Later blocks are
re-executed.

Release 0.9.0 didn't keep all data that this needs, and neither does a chain that prunes before it has members. Such
backups must still open, so without an anchor they get a warning instead of a refusal.
"""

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
    """Verify that the members' certificates or the trusted block hash `anchor` cover the audited backup in `reader`.

    Returns notes and warnings for the operator. `replay_after(block)` re-executes the blocks after the last covered
    one, and returns False if the state to start from is missing. Raises Rejected if a proof is missing that the
    backup ought to have.
    """
    chain, stored = RootStore(reader), Certificates(genesis, reader)
    if not (stored.has_members or anchor):
        return []
    anchored = _anchor_number(anchor, chain, stored) if anchor else Epoch(0)
    first = stored.authority.introduction
    knows_members = first is None or anchored >= first.number
    trusted = max(stored.certified, anchored) if knows_members or not anchor else anchored
    missing = [*_missing_proofs(reader, stored, trusted, replay_after)]
    must_prove = chain.require(max(trusted, chain.oldest())).revision >= CERTIFIED_LANDMARKS
    # Before the first certificate, only the producer attests to pruned blocks.
    needs_landmarks = stored.last or (stored.has_members and anchored > stored.certified)
    if needs_landmarks and chain.oldest() and not has_provable_landmarks(genesis, chain):
        must_prove = must_prove and bool(missing or _always_certifies_landmarks(genesis, chain))
        missing.append("no certificate covers what it keeps of pruned blocks")
    problem = f"the backup isn't proved: {', and '.join(missing)}"
    if missing and anchor and not knows_members:
        raise Rejected(
            f"--anchor is from before the members, so their certificates don't count, and {problem}. "
            "Name a recent finalized block"
        )
    if missing and (anchor or must_prove):
        raise Rejected(
            f"{problem}. Join with --sync snap, or restore it with --force if you trust its maker"
        )
    lines = (
        [f"Note: the members have certified its blocks up to {stored.certified:,}"]
        if stored.last
        else []
    )
    if missing:
        lines.append(
            f"Warning: {problem}. An honest backup may lack that proof; use it only if you trust its maker"
        )
    elif stored.has_members and stored.certified < chain.head_number():
        lines.append(f"Note: its blocks after {stored.certified:,} are valid, but not certified")
    inherited = InheritedChanges(reader, stored)
    lines += (
        f"Warning: {inherited.description(change)}. A member signs that only if its operator accepts it"
        for change in inherited.due()
        if not inherited.replaces_members(change)
    )
    if not knows_members:
        lines.append(f"Warning: {LATE_MEMBERS}")
    return lines


def _always_certifies_landmarks(genesis: Genesis, chain: RootStore) -> bool:
    """Return whether the members have always had to certify the landmarks, the root blocks that survive pruning.

    That holds if the chain began with members and with the revision CERTIFIED_LANDMARKS. A backup of it then has no
    excuse for lacking that certificate.
    """
    return (
        bool(genesis.members)
        and next(chain.landmarks(1), chain.head()).revision >= CERTIFIED_LANDMARKS
    )


def _missing_proofs(
    reader: Reader, stored: Certificates, trusted: Epoch, replay_after: Callable[[Epoch], bool]
) -> Iterator[str]:
    """Yield the reasons why the backup's blocks after `trusted` aren't proved. This re-executes them if it can."""
    if trusted < RootStore(reader).oldest():
        yield "no certificate covers its state"
    elif not replay_after(trusted):
        yield f"it lacks the state of block {trusted:,}, so the later blocks can't be executed again"
    inherited = InheritedChanges(reader, stored)
    for block in filter(inherited.replaces_members, inherited.due()):
        yield f"the members have neither approved nor certified the new members of block {block.number + 1:,}"


def _anchor_number(anchor: Hash32, chain: RootStore, stored: Certificates) -> Epoch:
    """Return the number of the block with the hash `anchor`. Raises Rejected if the backup doesn't have it."""
    block = chain.block_by_hash(anchor)
    if block is None or not has_anchor(chain, stored.authority, block):
        raise Rejected(
            f"the backup doesn't have the block of --anchor. If that is one of the blocks {chain.oldest():,} to "
            f"{chain.head_number():,}, the backup is of another history; if not, name one of those"
        )
    return block.number
