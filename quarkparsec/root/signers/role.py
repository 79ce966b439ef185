"""Role state machine: whether a cluster produces the chain's blocks or follows them, and when it may sign.

    producer ── a block names a producer whose key it lacks ──> follower
    follower ── a block names a producer whose key it has, the owner appoints it, or its operator resumes ──> producer

The role is a row of the root chain, written with the block that changes it. A producer that receives a higher tenure
follows from that moment on (`tenures`), and so does one that receives the certificate of a block that it lacks.

A key must never sign two histories. So a follower takes over by itself only if it was already following when the
handover was made, and knows of no later block. Otherwise it may be reading its own past. For the same reason, a
restored producer signs nothing until its operator resumes, and neither does one that receives its own signature on a
block that it doesn't have. A retired key's signature stops nothing: it may have been replaced because it was stolen.

A producer without the key still makes blocks, which nobody can follow. One later signature covers them all.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Attestation, Statement
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.rules import ChainRules
from quarkparsec.chain.signed import (
    BlockSignature,
    Key,
    SignedBlock,
    appointment_number_max,
    appointment_text,
    is_appointed,
    is_succession,
    numbered,
    rules_after,
)
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Corrupt, KeyMissing, ProducerReachable, Rejected, malformed_as
from quarkparsec.limits import RANGE_UNSIGNED_MAX
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import MemoryStore, Reader, WriteBatch
from quarkparsec.root.importing.importer import Importer
from quarkparsec.root.members.attester import Attester
from quarkparsec.root.members.certificates import restored_certificates
from quarkparsec.root.members.certifier import Certifier
from quarkparsec.root.members.landmarks import LandmarkCertifier
from quarkparsec.root.signers.anchor import Anchor
from quarkparsec.root.signers.authority import Appointment
from quarkparsec.root.signers.tenures import Tenures, is_same_succession
from quarkparsec.root.store import ROLE_ROW, RootStore
from quarkparsec.types import Epoch, Hash32, Recipient
from quarkparsec.wire.network import SourceStatus

Keys = Mapping[Recipient, Key]
"""The keys of a cluster, by their addresses."""

RESUME: Final = "`quarkparsec handover --resume`"


class NetworkSettings(NamedTuple):
    """The network settings with which a master starts."""

    sources: tuple[str, ...]
    """The URLs of the clusters to follow."""
    keys: Keys
    anchor: Hash32 | None = None
    """The hash of a block that its chain must have."""


ALONE: Final = NetworkSettings((), {})


class StoredRole(msgspec.Struct, frozen=True):
    """The row of the root chain that holds the role."""

    follows: bool | None = None
    """Whether the cluster follows. None: it does if it has sources."""
    sources: tuple[str, ...] = ()
    """The URLs that a handover has named."""
    since_s: int = 0
    """Since when this database has followed, by the wall clock; 0 if it never has."""
    signing_refusal: str = msgspec.field(default="", name="doubt")
    """Why the cluster signs nothing; "" if it may sign."""
    left: tuple[str, ...] = ()
    """The sources that were configured when the cluster last became the producer. Configuring any other source
    makes it a follower again."""
    is_paused: bool = False
    """Whether the operator has paused the follower."""

    def is_follower(self, settings: NetworkSettings) -> bool:
        """Return whether a master that starts with `settings` is a follower."""
        has_new_source = not set(settings.sources) <= set(self.left)
        return bool(settings.sources) if self.follows is None else self.follows or has_new_source

    def batch(self) -> WriteBatch:
        """Return the write batch that stores this role."""
        return {ROLE_ROW: msgspec.json.encode(self)}

    @classmethod
    def read(cls, reader: Reader) -> StoredRole:
        """Return the role in a root chain. Raises Corrupt."""
        with malformed_as(Corrupt, "the role of the cluster"):
            return read_typed_json(reader.get(ROLE_ROW) or b"{}", cls)


def without_urls(key: bytes, row: bytes) -> bytes:
    """Return the database `row` under `key` as a backup stores it: the role's row loses its source URLs, which may
    contain secrets. Other rows are unchanged. Raises Corrupt."""
    if key != ROLE_ROW:
        return row
    role = StoredRole.read(MemoryStore({key: row}))
    return msgspec.json.encode(replace(role, sources=(), left=()))


def restored_batch(genesis: Genesis, reader: Reader, *, follows: bool = False) -> WriteBatch:
    """Return the rows that set the role of a root chain restored from a backup. A follower stays a follower, and a
    producer stops signing. `follows`: the new cluster was created as a follower."""
    role, head = StoredRole.read(reader), RootStore(reader).head()
    rows = restored_certificates(genesis, reader)
    if role.follows:
        return rows | StoredRole(follows=True, sources=role.sources).batch()
    if follows:
        return rows | StoredRole(follows=True).batch()
    if rules_after(genesis, head).producer is None:
        return rows
    signing_refusal = (
        f"it was restored from a backup of block {head.number}, and may have signed later ones"
    )
    return rows | StoredRole(signing_refusal=signing_refusal).batch()


class Role:
    """The leading master's role. Its writes are ordered with those of blocks, so a change takes effect at once."""

    def __init__(
        self,
        genesis: Genesis,
        reader: Reader,
        settings: NetworkSettings,
        importer: Importer,
        effects: Effects[Any],
    ) -> None:
        self.keys = settings.keys
        self.appointed: ChainRules | None = None
        """The rules of the next block, if this cluster has just been appointed."""
        self.tenures: Final = Tenures(genesis, reader)
        self.anchor: Final = Anchor(settings.anchor, reader, self.tenures, effects)
        self.certifier: Final = Certifier(genesis, reader, effects)
        self.attester: Final = Attester(reader, self.certifier, effects)
        self.landmarks: Final = LandmarkCertifier(reader, self.certifier.certificates, effects)
        self._genesis: Final = genesis
        self._chain: Final = RootStore(reader)
        self._configured: Final = settings.sources
        self._importer: Final = importer
        importer.holds = self.holds
        self._effects: Final = effects
        self._stored = StoredRole.read(reader)
        self._has_resumed = False
        """Whether the operator has resumed signing in this term. If so, `witness` doesn't stop it again."""
        self._pause_write: int | None = None
        """The token of the last `pause`'s write, until that is durable."""
        self._proven: Final[dict[Epoch, RootBlock]] = {}
        """Certified blocks by number, at the heights of pending appointments, orphaned blocks and held blocks."""
        self._witnessed = 0
        """The highest block for which a follower has sent the current producer's signature; 0 after each signer
        change."""
        if self._stored.follows is False and self._stored.is_follower(settings):
            self._stored = replace(self._stored, follows=True, since_s=0, sources=())

    @property
    def follows(self) -> bool:
        """Whether this cluster imports the next block instead of producing it."""
        stored = bool(self.tenures.ahead) or self._stored.follows
        return self.appointed is None and (bool(self._configured) if stored is None else stored)

    @property
    def sources(self) -> tuple[str, ...]:
        """The URLs to follow, the best one first."""
        return tuple(dict.fromkeys((*self._stored.sources, *self._configured)))

    @property
    def signing_refusal(self) -> str:
        """Why this cluster signs nothing; "" if it may sign."""
        return self._stored.signing_refusal

    @property
    def lacks_anchor(self) -> bool:
        """Whether this follower's blocks may be of another history than its operator trusts."""
        return self.follows and self.anchor.missing is not None

    @property
    def is_paused(self) -> bool:
        """Whether this follower takes no further block range, and its members sign nothing."""
        return self._stored.is_paused and self.follows

    @property
    def is_pause_settled(self) -> bool:
        """Whether the last `pause` is durable, and a paused follower has imported its last block."""
        return self._pause_write is None and not (self.is_paused and self._importer.range_count)

    def pause(self, is_paused: bool) -> None:
        """Pause this follower, or resume it if `is_paused` is false. Raises Rejected.

        Queued block ranges are still imported, because only the last block of each has the producer's signature.
        """
        if is_paused and not self.follows:
            raise Rejected("this cluster produces the chain; only a follower can be paused")
        if is_paused != self._stored.is_paused:
            self._stored = replace(self._stored, is_paused=is_paused)
            self._pause_write = self._effects.persist(self._stored.batch(), sync=True)

    def to_attest(self) -> list[tuple[Recipient, Statement]]:
        """Return the statements that this cluster's member keys should sign now. There are none while an
        appointment is pending, because a deposed key may have produced the last blocks."""
        return (
            []
            if self.is_paused or self.tenures.ahead or self.lacks_anchor
            else self.attester.wanted(produces=not self.follows)
        )

    def written(self, token: int) -> None:
        """Record that the write batch `token` is durable."""
        self.attester.written(token)
        if token == self._pause_write:
            self._pause_write = None

    def check_produces(self) -> None:
        """Raise Rejected if only another cluster can change the chain."""
        if self.follows:
            raise Rejected("this cluster follows the chain; only its producer can change it")

    def note_time(self, clock_ms: int) -> None:
        """Pass the wall clock's time `clock_ms` on to the check of proposals' expiry. In a follower, also store it as
        the time at which following began, unless that is set."""
        self.attester.expiries.clock_s = clock_ms // 1_000
        if self.follows and not self._stored.since_s:
            self._store(since_s=max(1, clock_ms // 1_000))

    def batch(self, parent: RootBlock, block: RootBlock) -> WriteBatch:
        """Update the role for the new `block`, the child of `parent`, and return the rows to write with the block.

        A follower becomes the producer if `block` hands the chain over to one of its keys, was made while it was
        following, and is the newest known block. A producer becomes a follower if `block` names a key that it lacks.
        """
        before, after = (rules_after(self._genesis, root).producer for root in (parent, block))
        old, followed, self.appointed = self._stored, self.follows, None
        rows = self.tenures.follow(block) | self.landmarks.batch() | self.anchor.batch()
        if followed:
            is_handed = after != before and after in self.keys and not is_appointed(block)
            is_live_handover = (
                0 < old.since_s <= block.header.timestamp
                and self._importer.is_last(block)
                and not self.anchor.missing
                and not (old.signing_refusal or self.tenures.ahead or self._lacks_certified(block))
            )
            self._stored = replace(old, follows=not (is_handed and is_live_handover))
        elif is_appointed(block):
            self._stored = replace(old, follows=False, signing_refusal="")
        elif after != before and after not in self.keys:
            self._stored = replace(old, follows=True, since_s=max(1, block.header.timestamp))
        if (followed and not self.follows) or is_appointed(block):
            self._stored = replace(self._stored, left=self._configured)
        if old.is_paused and not self.follows:
            self._stored = replace(self._stored, is_paused=False)
        if is_succession(block):
            self._witnessed = 0
        return rows if self._stored == old else rows | self._stored.batch()

    def learn(self, succession: SignedBlock) -> bool:
        """If the signer change `succession` proves a later producer (a higher tenure), persist it and become a
        follower. Return whether it does."""
        is_higher = not self._is_superseded(succession.root) and self.tenures.learn([succession])
        if is_higher:
            self.appointed, self._stored = None, replace(self._stored, follows=True)
            self._effects.persist(self.tenures.batch() | self._stored.batch(), sync=True)
        return is_higher

    def count_attestations(
        self, attestations: Iterable[tuple[Attestation, Recipient]], is_for_sources: bool
    ) -> bool:
        """Count `attestations`, each paired with its signer. Return whether they newly certify a block that this
        chain lacks; a producer then becomes a follower."""
        certifier = self.certifier
        before = certifier.certificates.missed
        certifier.take(attestations, is_for_sources=is_for_sources)
        self._drop_superseded()
        if certifier.certificates.missed in (None, before):
            return False
        if not self.follows:
            self.appointed = None
            self._store(follows=True)
        return True

    @property
    def unproven(self) -> Epoch | None:
        """The height of the last pending appointment, while it is unknown which block the members have certified
        there; else None."""
        if not (self.tenures.ahead and self.tenures.authority.has_members):
            return None
        number = self.tenures.ahead[-1].root.number
        return None if number in self._proven else number

    def take_proven(self, block: RootBlock) -> None:
        """Record that the members have certified `block` or one of its descendants, if that decides a pending
        appointment, a held import or a conflict with this chain. Drop the signer changes and held blocks that it
        rules out."""
        held = self._importer.held
        if block.number in (self.unproven, held and held.number) or self._has_conflicting_block(
            block
        ):
            self._proven[block.number] = block
            self._drop_superseded()
        if held and not self.allows(self._importer.waiting):
            self._importer.clear()

    def holds(self, block: RootBlock) -> bool:
        """Return whether the import of `block` must wait until the members certify it or the operator accepts it."""
        return block.number not in self._proven and self.attester.inherited.replaces_members(block)

    @property
    def disproved(self) -> int:
        """The height of a block of this chain at which the members have certified a different block; 0 if none is
        known."""
        lost = (
            block.number for block in self._proven.values() if self._has_conflicting_block(block)
        )
        return self.certifier.lost_from or min(lost, default=0)

    def allows(self, blocks: Sequence[SignedBlock]) -> bool:
        """Return whether `blocks`, which follow the head, are consistent with the anchor and every certified
        block."""
        fits = all(self._proven.get(root.number, root).hash == root.hash for root, _, _ in blocks)
        fits = fits and all(self.anchor.allows(root) for root, _, _ in blocks)
        return fits and not self.disproved and self.certifier.allows(blocks)

    def _has_conflicting_block(self, block: RootBlock) -> bool:
        """Return whether this chain has a different block at the height of `block`."""
        return self._chain.hash_of(block.number) not in (None, block.hash)

    def _is_superseded(self, succession: RootBlock) -> bool:
        """Return whether the members have certified a history that excludes `succession`."""
        proven = self._proven.get(succession.number, succession)
        return not is_same_succession(succession, proven) or self.certifier.is_dropped_by(
            succession
        )

    def _drop_superseded(self) -> None:
        """Discard the pending signer changes that a certified history excludes."""
        kept = [
            succession
            for succession in self.tenures.ahead
            if not self._is_superseded(succession.root)
        ]
        if len(kept) < len(self.tenures.ahead):
            self.tenures.replace_ahead(kept)
            self._effects.persist(self.tenures.batch(), sync=True)

    def is_valid_continuation(self, head: RootBlock, blocks: Sequence[SignedBlock]) -> bool:
        """Return whether those of `blocks` after `head` are consistent with the highest tenure and every certified
        block."""
        later = [block for block in blocks if block.root.number > head.number]
        if self.tenures.has_outranked_appointment(later):
            return False
        missed = self.certifier.certificates.missed or self.anchor.missing
        if not (self.tenures.ahead or missed or self._proven):
            return True
        return self.tenures.is_valid_continuation(head, later) and self.allows(later)

    def witness(self, head: RootBlock, shown: BlockSignature) -> None:
        """Check `shown`, a block signature that a follower has sent, against this chain, which ends with `head`. If
        this producer's own key has signed a block that the chain lacks, stop signing, so that the key never signs two
        histories. Raises InvalidInput."""
        signer = shown.signer(self._genesis)
        if signer == self.tenures.own.producer:
            self._witnessed = max(self._witnessed, shown.number)
        has_block = self._chain.hash_of(shown.number) == shown.block_hash
        is_known = shown.number > head.number or shown.number >= self._chain.oldest()
        if (
            self._is_in_use(signer)
            and is_known
            and not (has_block or self.follows or self.signing_refusal or self._has_resumed)
        ):
            self._store(
                signing_refusal=f"its key has signed a block {shown.number} that this chain lacks"
            )

    def _is_in_use(self, key: Recipient) -> bool:
        """Return whether `key` is this cluster's key for the current tenure, or a newer one, which blocks that
        this chain lacks may have named."""
        keys, authority = list(self.keys), self.tenures.authority
        first = next(
            (at for at, address in enumerate(keys) if address == authority.tenure.producer), 0
        )
        return key in keys[first:] and not authority.is_retired(key)

    # --- operators' requests

    def check_has_key(self, producer: Recipient | None) -> None:
        """Raise Rejected if a change of rules names a producer whose blocks this cluster couldn't sign."""
        if producer is not None and producer not in self.keys:
            raise KeyMissing(
                f"the leading master lacks the key of {data(producer)}; put it into producer.key on "
                "every master's host, or let `quarkparsec handover` give the chain to another cluster"
            )

    def check_hands_over(self, head: RootBlock, successor: Recipient) -> None:
        """Raise Rejected unless this cluster can sign a handover to `successor`, a key that it doesn't hold
        itself."""
        self.check_produces()
        if rules_after(self._genesis, head).producer not in self.keys or self.signing_refusal:
            raise Rejected(
                "this cluster doesn't sign its blocks, so no other could take them over"
            )
        if successor in self.keys:
            raise Rejected(
                f"this cluster has the key of {data(successor)} itself, so both would produce"
            )

    def expect_source(self, url: str) -> None:
        """Make `url` the first source to follow once a handover is complete."""
        self._store(sources=(url,))

    def resume(self, head: RootBlock) -> None:
        """Produce and sign blocks after `head`, on the operator's request, even if the key may have signed later
        blocks before. Raises Rejected."""
        producer = rules_after(self._genesis, head).producer
        if producer is None:
            raise Rejected("this chain has no producer")
        if self.tenures.ahead:
            raise Rejected(f"the chain has a later producer: {self.tenures.highest}")
        self._check_has_certified(head)
        if producer not in self.keys:
            raise Rejected(f"this cluster lacks the key of the producer, {data(producer)}")
        if not (self.follows or self.signing_refusal):
            raise Rejected("this cluster is already producing and signing blocks")
        self._check_is_idle()
        self._store(follows=False, signing_refusal="", left=self._configured, is_paused=False)
        self._has_resumed = True

    def appointment(self, head: RootBlock, quorum: Quorum | None = None) -> str:
        """Return the text that the owner or the members must sign to appoint this cluster. `quorum`: the new
        members, if they are to change. Raises Rejected."""
        if not self.follows:
            raise Rejected("this cluster produces already")
        rules = rules_after(self._genesis, head)
        if rules.owner is None and not rules.members:
            raise Rejected("this chain has no owner or members who could appoint a producer")
        self._check_has_certified(head)
        if self.candidate is None:
            raise Rejected("this cluster has no key to produce with")
        if not self._importer.is_stalled:
            self._check_is_idle()
        if not rules.members:
            self._check_head_is_signed(head)
        tenures = self.tenures
        if tenures.lost_from(head) and self.candidate == tenures.own.producer:
            raise Rejected(
                "this cluster's key has been deposed; `quarkparsec rewind` gives it a new one"
            )
        if quorum is not None and not (rules.members and quorum.members):
            raise Rejected(
                "an appointment can change the members only on a chain that has members"
            )
        after = rules.appointed(Epoch(head.number + 1), self.candidate, b"", quorum)
        if rules.members and (fault := after.fault()):
            raise Rejected(fault)
        others = (
            None
            if (after.members, after.threshold) == (rules.members, rules.threshold)
            else after.quorum
        )
        number = self._appointment_after(head)
        self._check_outranks_known(Appointment(number, after.since, head.hash, self.candidate))
        return appointment_text(
            self._genesis, head.number, head.hash, self.candidate, number, others
        )

    def check_loses_nothing(self, head: RootBlock, sources: Sequence[SourceStatus]) -> None:
        """Raise Rejected if appointing this cluster at `head` would orphan blocks: later ones are known to exist, or
        the producer still answers, as one of `sources` or behind one."""
        advice = "or add --force, which loses the missing blocks and their receipts"
        if self.tenures.ahead:
            raise Rejected(
                f"this cluster lacks the blocks of a later producer: {self.tenures.highest}. "
                f"Appoint a cluster that has them, {advice}"
            )
        if any(source.hops == 0 for source in sources):
            raise Rejected(
                "the producer still answers, and may be giving receipts. Stop it first, or run "
                f"`quarkparsec handover URL` there, which loses none; {advice}"
            )
        claimed = max([self._importer.tip(head).number, *(source.head for source in sources)])
        if (last := max(claimed, self._witnessed)) > head.number:
            first = head.number + 1
            blocks = f"block {last}" if first == last else f"blocks {first} to {last}"
            who = "a source" if claimed == last else "a follower"
            raise Rejected(
                f"{who} of this cluster has {blocks}, which this one lacks. Either fetch them with --follow "
                f"and that cluster's URL, or appoint that cluster instead, {advice}"
            )
        if any(source.hops is not None for source in sources):
            raise ProducerReachable(
                "a source of this cluster still reports a route to the producer, which may be giving receipts. "
                f"Stop it first, or run `quarkparsec handover URL` there, which loses none; {advice}"
            )

    def appoint(self, head: RootBlock, signature: bytes, quorum: Quorum | None = None) -> None:
        """Become the producer of the next block. `signature` is the owner's, or the members' signatures
        concatenated. Raises Rejected."""
        text, number = self.appointment(head, quorum), Epoch(head.number + 1)
        before = head.next_rules or self._genesis.rules.made_true(number)
        producer = self.candidate or Recipient(b"")
        appointment = numbered(signature, self._appointment_after(head))
        rules = before.appointed(number, producer, appointment, quorum)
        if fault := self.tenures.authority.appointment_fault(rules, head.hash):
            owners = (
                f"that is not the signature of the owner, {data(before.owner or b'')}, of {text!r}"
            )
            raise Rejected(fault if before.members else owners)
        self.appointed = rules
        self._importer.clear()

    @property
    def candidate(self) -> Recipient | None:
        """The address under which this cluster would produce: that of its newest key."""
        return list(self.keys)[-1] if self.keys else None

    @property
    def _next_appointment(self) -> int:
        return self.tenures.highest.appointment.number + 1

    def _appointment_after(self, head: RootBlock) -> int:
        """Return the number for an appointment after `head`: one more than the highest known, capped at the maximum
        that the rules allow. Appointments with equal numbers rank by their blocks."""
        revision = rules_after(self._genesis, head).revision
        return min(self._next_appointment, appointment_number_max(revision, head.number + 1))

    def _check_outranks_known(self, appointment: Appointment) -> None:
        """Raise Rejected unless `appointment` outranks the highest known one, because other clusters would ignore it.
        That can only fail once the numbers have reached their maximum."""
        known = self.tenures.highest.appointment
        if appointment > known:
            return
        advice = "Appoint a cluster that has that block"
        if appointment._replace(producer=known.producer) == known:
            advice += f", or give this one a key whose address is above {data(known.producer)}"
        raise Rejected(
            f"the appointment of block {known.block} has the highest number, {known.number}, "
            f"and would outrank this one. {advice}"
        )

    def _lacks_certified(self, head: RootBlock) -> bool:
        """Return whether a chain that ends with `head` lacks a certified block."""
        missed = self.certifier.certificates.missed
        return missed is not None and missed.statement.block_hash != head.hash

    def _check_has_certified(self, head: RootBlock) -> None:
        """Raise Rejected if the chain up to `head` lacks the anchor or a certified block."""
        if self.lacks_anchor:
            raise Rejected("this cluster lacks the block of its --anchor")
        missed = self.certifier.certificates.missed
        if missed is not None and self._lacks_certified(head):
            raise Rejected(
                f"the members have certified a block {missed.number} that this cluster lacks, and nothing may drop "
                "it. Follow a cluster that has it, or let that one produce. If blocks still come, the members must "
                "first run `quarkparsec pause`"
            )

    def _check_is_idle(self) -> None:
        if self._importer.range_count:
            raise Rejected(
                "this cluster is still importing blocks; try again when it has them all"
            )

    def _check_head_is_signed(self, head: RootBlock) -> None:
        """Raise Rejected unless the producer's signature of `head` is stored.

        Other clusters import the blocks before an owner's appointment only with that signature. It comes with the
        last block of a range, so it is missing after an interrupted import or a rewind.
        """
        numbers = range(head.number, max(-1, head.number - RANGE_UNSIGNED_MAX - 1), -1)
        last = next(
            (number for number in numbers if not number or self._chain.signature(number)), None
        )
        if last == head.number:
            return
        reason = f"no source has sent the signature that covers block {head.number}"
        is_own = rules_after(self._genesis, head).producer in self.keys
        if last is None or last < self._chain.oldest() or is_own:
            raise Rejected(reason)
        raise Rejected(
            f"{reason}. Follow a cluster that has later blocks, appoint another one, or stop this one and run "
            f"`quarkparsec rewind {last}`, which loses the receipts after that block"
        )

    def _store(self, **changes: Any) -> None:
        self._stored = replace(self._stored, **changes)
        self._effects.persist(self._stored.batch(), sync=True)
