"""Certificate aggregation: combines the members' attestations, and detects members that lag or equivocate.

Every cluster does that by itself, with the attestations that it receives. Its chain must have each certified block:

- it imports no blocks that contradict one, and admits no appointment that drops one (`allows`, `is_dropped_by`);
- if it lacks one, it doesn't produce (`signers.role`), and if it has another block there, that is orphaned.
"""

from collections import deque
from collections.abc import Collection, Iterable, Sequence
from typing import Any, Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Attestation, Certificate, Statement
from quarkparsec.chain.members.quorum import ChainMember, Quorum
from quarkparsec.chain.signed import SignedBlock
from quarkparsec.errors import Rejected
from quarkparsec.primitives.cache import Cache
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.root.members.certificates import CHECKPOINT_BLOCKS, Certificates
from quarkparsec.root.members.pool import AttestationPool
from quarkparsec.root.store import BOUNDARIES_ROW, CERTIFIED_ROW, RootStore
from quarkparsec.types import Epoch, Hash32, Recipient
from quarkparsec.wire.members import MemberProgress

MISSING_AFTER_MS: Final = 5_000
"""A member is missing if it hasn't signed a block that this cluster has had for so long."""

_CACHED_HASHES_MAX: Final = 256


class Equivocated(NamedTuple):
    """A member has signed two histories. This chain lacks the block of `stray`, and may have that of `later`."""

    member: ChainMember
    stray: Attestation
    later: Attestation


class Certifier:
    """The attestations and certificates of one leading master."""

    def __init__(self, genesis: Genesis, reader: Reader, effects: Effects[Any]) -> None:
        self.certificates: Final = Certificates(genesis, reader)
        self.pool: Final = AttestationPool()
        self._chain: Final = RootStore(reader)
        self._effects: Final = effects
        self.head = self._chain.head_number()
        self.source_head = 0
        """The last block that a follower's source claims to have."""
        self._hashes: Final[Cache[int, Hash32]] = Cache(_CACHED_HASHES_MAX)
        self._due: Final[deque[tuple[int, Epoch]]] = deque()
        """Recent values of `due`, each with the time at which it was first seen, oldest first."""
        self._accused: Final[set[Recipient]] = set()
        """The members for which `Equivocated` has been announced in this term."""
        last = reader.get(CERTIFIED_ROW)
        self._unsynced: WriteBatch = {} if last is None else {CERTIFIED_ROW: last}
        """The certificate rows that `batch` repeats in the next block's synced write."""
        self.durably_certified: int | None = None
        """The last certified block that every master knows once the last `batch` is durable; None without members."""

    # --- this chain

    def statement(self, number: int) -> Statement | None:
        """Return the statement that members sign for block `number`, or None if that is pruned or beyond the head."""
        block_hash = self._hashes.get(number)
        if block_hash is None:
            block_hash = self._chain.hash_of(number) if number <= self.head else None
            if block_hash is None:
                return None
            self._hashes.put(number, block_hash)
        return Statement(
            self.certificates.authority.quorum_of(number).since, Epoch(number), block_hash
        )

    def has(self, statement: Statement) -> bool:
        """Return whether a statement is about a block of this chain."""
        return self.statement(statement.number) == statement

    def contradicts(self, statement: Statement) -> bool:
        """Return whether this chain's statement at the height of `statement` is a different one."""
        return self.statement(statement.number) not in (None, statement)

    @property
    def due(self) -> Epoch:
        """The last block that the members are to sign now: the head, or else the next checkpoint or boundary."""
        certificates = self.certificates
        last = min(self.head, certificates.next_boundary or self.head)
        # The keys that an appointment has replaced may be unable to certify their last checkpoints.
        appointed = (
            change.number for change in certificates.authority.changes if not change.is_boundary
        )
        after = max(self.wanted_after, max(appointed, default=0) - 1)
        return Epoch(min(last, (after // CHECKPOINT_BLOCKS + 1) * CHECKPOINT_BLOCKS))

    @property
    def wanted_after(self) -> int:
        """The block number after which this cluster needs its next certificate: usually the last certified block.
        Pruned blocks are skipped, because their certificates can't be checked, but an uncertified boundary never
        is."""
        after = max(self.certificates.certified, self._chain.oldest() - 1)
        boundary = self.certificates.next_boundary
        return after if boundary is None else min(after, boundary - 1)

    @property
    def lost_from(self) -> int:
        """The height of a block of this chain at which the members have certified a different block; 0 if there is
        none."""
        missed = self.certificates.missed
        return missed.number if missed and self.contradicts(missed.statement) else 0

    def allows(self, blocks: Sequence[SignedBlock]) -> bool:
        """Return whether `blocks`, which follow the head, can lead to the certified block that this chain lacks, if
        there is one."""
        if (missed := self.certificates.missed) is None:
            return True
        others = (block.root for block in blocks if block.root.hash != missed.statement.block_hash)
        return not self.lost_from and all(root.number != missed.number for root in others)

    def is_dropped_by(self, block: RootBlock) -> bool:
        """Return whether `block`, which this chain lacks, would replace a certified block."""
        if not self.certificates.has_members or block.number > self.certificates.certified + 1:
            return False
        last = self.statement(self.certificates.certified)
        return last is not None and block.header.parent_hash != last.block_hash

    def batch(self) -> WriteBatch:
        """Return the rows of the certificates stored since the previous block, to be repeated in the next block's
        synced write.

        Standbys only get synced writes. Without these rows, a standby could report a block as finalized whose state
        has been deleted.
        """
        batch, self._unsynced = self._unsynced, {}
        if self.certificates.has_members:
            self.durably_certified = self.certificates.certified
        return batch

    @property
    def first_kept_state(self) -> int | None:
        """The block from which shards must keep all states: the one before the last certified block, because snap
        sync begins there. None on a chain without members."""
        return self.durably_certified and self.durably_certified - 1

    def committed(self, head: RootBlock) -> None:
        """Advance to the new `head`. Of the blocks committed together, only the last can change the signers."""
        self.head = head.number
        self.certificates.authority = self.certificates.authority.after_valid(head)
        self.retry_missed()

    def retry_missed(self) -> None:
        """Retry the stored certificate whose block was missing. A crash may separate the writes of the block and
        the certificate."""
        if self.certificates.missed is not None:
            self._take_certificate(self.certificates.missed)

    # --- attestations

    def take(
        self, attestations: Iterable[tuple[Attestation, Recipient]], *, is_for_sources: bool
    ) -> None:
        """Add `attestations`, each paired with its signer, to the pool, and make a certificate of each statement that
        reaches the threshold. Ignore signers that aren't members. `is_for_sources`: whether to forward them to this
        cluster's sources."""
        quorums = {quorum.since: quorum for quorum in self.certificates.authority.quorums}
        for attestation, signer in attestations:
            statement = attestation.statement
            quorum = quorums.get(statement.since, Quorum())
            member = quorum.member(signer) if statement.number >= statement.since else None
            if member is None:
                continue
            if self.pool.add(signer, attestation, is_for_sources=is_for_sources, head=self.head):
                self._detect_equivocation(member)
            signatures = self.pool.signatures(statement)
            if len(signatures) >= quorum.threshold:
                self._take_certificate(Certificate(statement, tuple(signatures.values())))

    def last_of(self, member: Recipient) -> Statement | None:
        """Return the highest block of this chain that a member is known to have signed."""
        reached = (
            statement for statement in self.pool.of(member) if statement.number <= self.head
        )
        fitting = (statement for statement in reached if not self.contradicts(statement))
        return max(fitting, key=lambda statement: statement.number, default=None)

    def ahead(self, member: Recipient) -> list[Statement]:
        """Return the statements of `member` beyond the head, in order. Their blocks may not exist."""
        return sorted(
            statement for statement in self.pool.of(member) if statement.number > self.head
        )

    def strays(self, member: Recipient) -> list[Statement]:
        """Return the statements of `member` that conflict with this chain, in order."""
        return sorted(filter(self.contradicts, self.pool.of(member)))

    def shown_after(self, after: int) -> list[Attestation]:
        """Return the attestations to send to a cluster that needs a certificate for a block after `after`.

        If a stored certificate other than the latest fits, return only its attestations. Otherwise return those of
        the latest certificate, and each member's last ones.
        """
        last, found = self.certificates.last, self.certificates.from_block(after + 1)
        if found is not None and found != last:
            return found.attestations
        return list(dict.fromkeys([*(last.attestations if last else ()), *self.latest()]))

    def latest(self) -> list[Attestation]:
        """Return up to three attestations for each member: its last for a block of this chain, its last beyond the
        head, and its last for a conflicting block."""
        return [
            Attestation(statement, self.pool.of(address)[statement].signature)
            for address, _ in self.quorum.members
            for statement in (
                self.last_of(address),
                *self.ahead(address)[-1:],
                *self.strays(address)[-1:],
            )
            if statement is not None
        ]

    def _take_certificate(self, certificate: Certificate) -> None:
        """Store `certificate` if it advances the certified block, or as `missed` if this chain lacks its block."""
        certificates, statement = self.certificates, certificate.statement
        certified, boundary = certificates.certified, certificates.next_boundary
        if statement.number <= certified or self.lost_from:
            return
        if self.has(statement):
            if boundary is None or statement.number <= boundary:
                self._write(certificates.add(certificate))
                self._drop_counted()
            return
        first = certificates.authority.quorum_of(certified + 1).since
        are_in_office = first <= statement.since <= (boundary or statement.since)
        is_ahead = statement.number > self.head and certificates.missed is None
        if are_in_office and (is_ahead or self.contradicts(statement)):
            self._write(certificates.miss(certificate))

    def _write(self, batch: WriteBatch) -> None:
        """Persist `batch`. Sync only a boundary's certificate: that delays the next block, and other clusters can
        resend lost certificates."""
        self._unsynced |= batch
        self._effects.persist(batch, sync=BOUNDARIES_ROW in batch)

    def _drop_counted(self) -> None:
        """Remove the attestations for certified blocks from the pool, except each member's last one, and those that
        conflict with this chain."""
        for member, (statement, _), _ in list(self.pool):
            is_counted = statement.number <= self.certificates.certified
            if (
                is_counted
                and not self.contradicts(statement)
                and statement != self.last_of(member)
            ):
                self.pool.drop(member, statement)

    def _detect_equivocation(self, member: ChainMember) -> None:
        """Announce `Equivocated`, at most once, if the pool has two conflicting attestations of `member`."""
        held = self.pool.of(member.address)
        for stray in () if member.address in self._accused else self.strays(member.address):
            conflicts = (
                statement
                for statement in held
                if statement.number >= stray.number
                and statement.block_hash != stray.block_hash
                and (statement.number == stray.number or self.has(statement))
            )
            later = min(conflicts, key=lambda statement: statement.number, default=None)
            if later is not None and not self._has_block(stray):
                self._accused.add(member.address)
                pair = (
                    Attestation(statement, held[statement].signature)
                    for statement in (stray, later)
                )
                self._effects.announce(Equivocated(member, *pair))
                return

    def _has_block(self, statement: Statement) -> bool:
        """Return whether this chain has the block hash in `statement`. Unlike `has`, ignore which set of members it
        names."""
        own = self.statement(statement.number)
        return own is not None and own.block_hash == statement.block_hash

    # --- members' progress

    @property
    def quorum(self) -> Quorum:
        """The members that are to certify the next block."""
        return self.certificates.authority.quorum_of(
            max(self.certificates.certified + 1, self.due)
        )

    def check_can_change_members(self, now_ms: int) -> None:
        """Raise Rejected if the current members couldn't certify the boundary before a change of members."""
        if (boundary := self.certificates.next_boundary) is not None:
            raise Rejected(
                f"block {boundary}, the last one before the previous change of the members, has no certificate yet"
            )
        absent = [member.label for member in self.progress(now_ms) if member.is_missing]
        if len(self.quorum.members) - len(absent) < self.quorum.threshold:
            raise Rejected(
                f"the present members must certify the last block before the change, but too many are missing: "
                f"{', '.join(absent)}. If they can't come back, stop this cluster, and name others "
                "with `quarkparsec handover --appoint` on a follower"
            )

    def progress(self, now_ms: int, accused: Collection[Recipient] = ()) -> list[MemberProgress]:
        """Return how far each member has signed. Call this a few times a second.

        A member *is missing* if it hasn't signed the block that was due MISSING_AFTER_MS ago, and *is astray* if it
        has signed a block that isn't in this chain. `accused` are the members against whom there is evidence.
        """
        due = self._due
        if not due or due[-1][1] != self.due:
            due.append((now_ms, self.due))
        while len(due) > 1 and due[1][0] <= now_ms - MISSING_AFTER_MS:
            due.popleft()
        overdue = due[0][1] if due[0][0] <= now_ms - MISSING_AFTER_MS else 0
        quorum, found = self.quorum, []
        for address, label in quorum.members:
            last = self.last_of(address)
            signed = last.number if last else 0
            is_missing: bool | None = signed < overdue and overdue >= quorum.since
            if is_missing and any(
                statement.number <= self.source_head for statement in self.ahead(address)
            ):
                is_missing = None  # this cluster can tell once it has that block
            is_astray = bool(self.strays(address))
            found.append(
                MemberProgress(address, label, signed, is_missing, is_astray, address in accused)
            )
        return found
