"""The follower's sync driver in the leading master: it feeds the root machine from the sources, and reports the
sync status.

The caller does the I/O. For each source, it waits until `due_ms`, sends `request`, passes the answer through
`sources.read_answer`, and reports with `take` or `fail`. Before that, it exchanges tenures with the source if
`begin_exchange` says so, and fetches the `missing_signatures`. After a refusal, it fetches the source's proof if
`asks_for_proof` says so, and the proofs of the blocks `to_prove`.

After evidence, nothing more is imported. On a chain with members, that ends when they replace the accused key, so the
sources are still asked for their tenures.
"""

from collections.abc import Sequence
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import revision_of, rules_in_force, upgrade_advice
from quarkparsec.chain.signed import BlockSignature, SignedBlock, is_appointed, rules_after
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.network.block_range import BlockRange, check_signed_headers
from quarkparsec.network.evidence import Evidence, invalid_block
from quarkparsec.network.signed_chain import SignedChain
from quarkparsec.network.sources import (
    NO_RESPONSE_YET,
    PAUSE_MS_MAX,
    Answer,
    Pauses,
    Request,
    Sources,
    nearest,
)
from quarkparsec.primitives.store import Reader
from quarkparsec.root.clock import FOLLOWER_WAITS
from quarkparsec.root.directory import Directory
from quarkparsec.root.importing.importer import QUEUED_RANGES_MAX, Importer
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.signers.authority import Appointment
from quarkparsec.root.signers.role import RESUME, Role
from quarkparsec.root.states import Effect, Refuted
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch, Hash32
from quarkparsec.wire.network import NetworkStatus, TenureStatus

PROOF_WAIT_MS: Final = 3 * PAUSE_MS_MAX
"""The longest that an appointment waits for a proof. Each source is queried in that time."""

PAUSED: Final = "paused by its operator; resume with `quarkparsec pause --resume`"
BEFORE_ANCHOR: Final = "this cluster shows no blocks until it has the one of its --anchor"
OTHER_HISTORY: Final = (
    "this cluster has another history than its --anchor; "
    "if that hash is right, begin again with other sources and a new --data-dir"
)


class Follower:
    """The leading master's state for fetching blocks from other clusters, its *sources*.

    While this cluster produces, it only asks them who the producer is. So a deposed producer learns of its successor.
    """

    def __init__(
        self,
        now_ms: int,
        genesis: Genesis,
        machine: RootMachine,
        role: Role,
        importer: Importer,
        reader: Reader,
    ) -> None:
        """Connect to `machine`, whose `role` and `importer` are only read here: every change is a step of the
        machine."""
        self.accusation = ""
        """The producer's misbehaviour that has stopped this follower, or "". The caller stores the evidence, and
        sets this."""
        self.urls: tuple[str, ...] = ()
        self._follows, self._tenure = role.follows, role.tenures.own
        self._genesis: Final = genesis
        self._machine: Final = machine
        self._role: Final = role
        self._importer: Final = importer
        self._reader: Final = reader
        self._sources = Sources(now_ms, (), 0)
        self._exchanges, self._proofs = Pauses(), Pauses()
        self._certified: Final = Pauses()
        self._awaited_since_ms: Final[dict[Epoch, int]] = {}
        """For each appointment's block number, when the wait for its proof started."""
        self._proven: RootBlock | None = None
        """The latest block that a source has proved."""
        self._missing: Final = MissingSignatures(genesis, reader)
        role.attester.await_sources(role.sources)

    def update(self, now_ms: int) -> bool:
        """Adopt any change in whether this cluster follows, in its sources, or in its own term as the producer.

        Returns whether there was one. The caller must then cancel all requests.
        """
        role = self._role
        urls = () if self.accusation and not role.tenures.authority.has_members else role.sources
        # A new producer asks as soon as its proof is durable, so that the deposed one gives no more receipts.
        is_durable = self._machine.head.number >= role.tenures.own.last
        tenure = role.tenures.own if is_durable else self._tenure
        has_new_tenure = not role.follows and tenure != self._tenure
        if (urls, role.follows) == (self.urls, self._follows) and not has_new_tenure:
            return False
        self._follows, self._tenure = role.follows, tenure
        self._exchanges, self._proofs = Pauses(), Pauses()
        role.attester.await_sources(role.sources)
        self.urls, self._sources = urls, Sources(now_ms, urls, self._machine.head.number)
        return True

    @property
    def tip(self) -> RootBlock:
        """The block that the next block range must follow."""
        return self._importer.tip(self._machine.head)

    @property
    def revision(self) -> int:
        """The highest revision of the rules that all processes of this cluster know."""
        return self._machine.revision_max

    def due_ms(self, url: str) -> int:
        """Return when to send the source `url` its next request."""
        return self._sources.due_ms(url, has_room=self._can_queue_more)

    def request(self, url: str) -> Request:
        """Return the next request for the source `url`: for the blocks after `tip`, or only for its status."""
        known = RootStore(self._reader).last_signature() if self._follows else None
        return self._sources.request(url, self.tip.number, known, has_room=self._can_queue_more)

    @property
    def tenure(self) -> Hash32:
        """The hash that identifies the latest producer's term (tenure) that this cluster knows of."""
        return self._role.tenures.highest.last_hash

    def begin_exchange(self, now_ms: int, url: str, answer: Answer) -> Hash32 | None:
        """Decide whether to exchange proofs of who produces with the source `url`, whose `answer` may name another
        tenure.

        Returns the source's tenure if so, or else None. Exchanges are rate-limited, and needless while the source's
        own blocks are bringing the change. But an appointment doesn't wait for its import, which may stall: the
        deposed producer gives receipts until it is told.
        """
        theirs = answer.tenure
        if theirs in (None, self.tenure):
            return None
        if answer.packed and not answer.is_other and not self._role.tenures.ahead:
            return None
        waiting = [block.root for block in self._importer.waiting]
        if any(root.hash == theirs for root in waiting) and not any(map(is_appointed, waiting)):
            return None
        return theirs if self._exchanges.take(now_ms, url) else None

    def asks_for_proof(self, now_ms: int, url: str) -> bool:
        """Return whether to ask the source `url` for its proof of who produces. This is only a rate limit.

        Call it after the source has refused blocks, or sent some that don't fit. This cluster's own blocks may be the
        cause: if they are orphaned, no source will ever send the next one.
        """
        return self._proofs.take(now_ms, url)

    def to_prove(self, now_ms: int, url: str, answer: Answer) -> list[Epoch | None]:
        """Return the numbers of the blocks whose certificates to request from the source `url` now, within a rate
        limit.

        None stands for its last certified block, which shows whether the members have replaced an accused producer.
        The others show whether they have certified the last appointment, this cluster's head, or a next block that
        must wait for their certificate.
        """
        role, head = self._role, self._machine.head.number
        number, is_other = role.unproven, answer.tenure != self.tenure
        wanted: list[Epoch | None] = [None] if self.accusation and is_other else []
        if number and number <= answer.head and (is_other or self._awaits_proof(now_ms)):
            wanted.append(number)
        if (held := self._importer.held) and held.number <= answer.head:
            wanted.append(held.number)
        certificates = role.certifier.certificates
        if (
            certificates.missed
            and certificates.certified < head <= answer.head
            and not role.disproved
        ):
            has_failed = any(
                status.url == url and status.trouble not in ("", NO_RESPONSE_YET)
                for status in self._sources.statuses()
            )
            wanted += [head] if has_failed else []
        return wanted if wanted and self._certified.take(now_ms, url) else []

    def _awaits_proof(self, now_ms: int) -> bool:
        """Return whether to delay importing the last appointment of a producer until a source proves it certified.

        The members have certified a later block, which may not descend from it. The delay needs at least two sources,
        and ends after `PROOF_WAIT_MS`.
        """
        number, missed = self._role.unproven, self._role.certifier.certificates.missed
        if number is None or missed is None or missed.number <= number or len(self.urls) < 2:
            return False
        return now_ms < self._awaited_since_ms.setdefault(number, now_ms) + PROOF_WAIT_MS

    def take_proven(self, now_ms: int, block: RootBlock) -> list[Effect]:
        """Record that the members have certified `block` or a descendant. This is a step of the machine."""
        self._proven = max(block, self._proven or block, key=lambda proven: proven.number)
        return self._machine.request(now_ms, self._role.take_proven, block)

    @property
    def last_final(self) -> RootBlock:
        """The last block that can't be undone, from which a source's proof must start. Raises Corrupt."""
        chain = RootStore(self._reader)
        return chain.require(max(self._role.certifier.certificates.certified, chain.oldest()))

    def is_stopped_by(self, evidence: Evidence) -> bool:
        """Return whether `evidence` against a producer must stop this follower from importing blocks.

        On a chain with members, only evidence against the present producer does, so that a replaced key can't stop
        it.
        """
        highest, proven = self._role.tenures.highest, self._proven
        producer = highest.producer
        if proven is not None and proven.number > highest.last:
            producer = rules_after(self._genesis, proven).producer
        return not highest.quorum.members or evidence.signer == data(producer or b"")

    def missing_signatures(self, now_ms: int, url: str) -> list[Epoch]:
        """Return the numbers of the blocks whose missing signatures to request from the source `url` now."""
        return self._missing.to_ask(now_ms, url, self._role.tenures.own.appointment)

    def read_signature(self, number: Epoch, packed: bytes) -> BlockSignature:
        """Verify and return the producer's signature of block `number` in `packed`. Raises InvalidInput, Corrupt."""
        return self._missing.read(number, packed)

    def take_signature(self, now_ms: int, signature: BlockSignature) -> list[Effect]:
        """Store `signature`, which `read_signature` has verified. This is a step of the machine."""
        return self._machine.request(now_ms, self._importer.keep_signature, signature)

    @property
    def accepts_unsolicited_successions(self) -> bool:
        """Whether to accept changes of the producer from clusters other than the sources.

        A follower doesn't while it catches up, because it would still take former producers and owners for the
        present ones.
        """
        is_caught_up = (
            self._machine.head.number >= self._sources.highest and not self._role.lacks_anchor
        )
        return is_caught_up or not self._follows or bool(self._lost_from)

    def take(
        self,
        now_ms: int,
        url: str,
        request: Request,
        answer: Answer,
        blocks: Sequence[SignedBlock],
    ) -> list[Effect]:
        """Record the `answer` of the source `url`, and queue its authenticated `blocks` for import.

        The source counts as failed instead if its blocks need a newer release, contradict the known producer or a
        trusted block, or end with an appointment that awaits confirmation. This is a step of the machine.
        """
        revision = max((revision_of(block.root.next_rules) for block in blocks), default=0)
        if revision > self.revision:
            self.fail(now_ms, url, upgrade_advice(revision, self.revision))
            return []
        machine, tenures, effects = self._machine, self._role.tenures, []
        if blocks and is_appointed(blocks[-1].root) and tenures.authority.has_members:
            effects = machine.learn(now_ms, blocks[-1]._replace(bodies=()))
        is_next = bool(blocks) and blocks[0].root.header.parent_hash == self.tip.hash
        if is_next and not machine.is_valid_continuation(blocks):
            is_allowed = self._role.allows([*self._importer.waiting, *blocks])
            earlier = f"its blocks are of an earlier tenure: {tenures.highest}"
            lacked = "the block of --anchor" if self._role.lacks_anchor else "a certified block"
            self.fail(now_ms, url, earlier if is_allowed else f"its history lacks {lacked}")
            return effects
        if (
            is_next
            and blocks[-1].root.number == self._role.unproven
            and self._awaits_proof(now_ms)
        ):
            self.fail(now_ms, url, "waiting for the other sources to confirm its appointment")
            return effects
        # Such a source leads to a former producer. If that is this cluster, requests would go round in a loop.
        lacks_handover = answer.head < tenures.own.since - 1
        if lacks_handover or (tenures.ahead and answer.tenure != self.tenure):
            answer = answer._replace(hops=None)
        if self.accusation:  # its blocks may be the accused producer's
            answer = answer._replace(head=min(answer.head, machine.head.number), hops=None)
        self._sources.answered(now_ms, url, request, answer)
        if not blocks or self.accusation or self._role.is_paused or not self._role.follows:
            return effects
        return effects + machine.queue_blocks(now_ms, blocks, answer.head)

    def fail(self, now_ms: int, url: str, reason: str) -> None:
        """Record that the source `url` hasn't answered, or has sent invalid data."""
        self._sources.failed(now_ms, url, reason)

    def refuted(self, now_ms: int, effect: Refuted) -> Evidence | None:
        """Handle a block that failed validation. Return the evidence against its producer if that stops this
        follower.

        Otherwise the source may be to blame, or the key is retired: back off from the current source, and return
        None.
        """
        if effect.is_provable:
            evidence = invalid_block(self._genesis, effect.blocks, effect.reason)
            if self.is_stopped_by(evidence):
                return evidence
        for source in self._sources.statuses():
            if source.is_current:
                number = effect.blocks[0].root.number
                self.fail(now_ms, source.url, f"its block {number} is invalid: {effect.reason}")
        return None

    def tick(self, now_ms: int, clock_ms: int) -> None:
        """Update the sync status, and leave a source that lags. Call this a few times a second.

        `clock_ms`: the wall clock.
        """
        head, is_idle = self._machine.head, not self._importer.range_count
        self._sources.tick(
            now_ms, head.number, clock_ms - head.header.timestamp * 1_000, is_idle=is_idle
        )
        self._role.certifier.source_head = self._sources.highest if self._role.follows else 0

    def status(self, now_ms: int) -> NetworkStatus:
        """Return the status that gateways show: the role, the producer, the sync progress, and any problem."""
        role, head, sources = self._role, self._machine.head, self._sources
        highest = role.tenures.highest
        tenure = TenureStatus(
            highest.appointment.number,
            highest.handovers,
            highest.producer,
            highest.since,
            highest.last_hash,
        )
        if not role.follows:
            last = self._machine.last_block
            has_producer = rules_after(self._genesis, last).producer and role.appointed is None
            signed = SignedChain(self._genesis, self._reader, role)
            return NetworkStatus(
                candidate=role.candidate,
                trouble=(signed.obstacle(last.number + 1) or "") if has_producer else "",
                tenure=tenure,
            )
        is_syncing = sources.is_syncing(now_ms, head.number)
        trouble = self.accusation or self._tenure_trouble(is_syncing=is_syncing) or self._trouble()
        if role.anchor.is_contradicted:
            trouble = OTHER_HISTORY
        elif role.lacks_anchor:
            trouble = "; ".join(filter(None, (BEFORE_ANCHOR, trouble)))
        return NetworkStatus(
            True,
            role.candidate,
            sources.statuses(),
            sources.starting,
            sources.highest,
            is_syncing,
            trouble,
            bool(self.accusation),
            tenure=tenure,
            lost_from=self._lost_from,
            is_paused=role.is_paused,
            lacks_anchor=role.lacks_anchor,
        )

    @property
    def _lost_from(self) -> int:
        """The first block of this cluster that is known to be orphaned; 0 if there is none."""
        role = self._role
        return role.disproved or role.tenures.lost_from(self._machine.last_block)

    def _tenure_trouble(self, *, is_syncing: bool) -> str:
        """Return the status text for a new producer whose blocks this cluster lacks, or for orphaned blocks of its
        own.

        Returns "" if there is neither, or if the cluster is still syncing towards the new producer's blocks.
        """
        tenures = self._role.tenures
        if lost := self._role.disproved:
            return (
                f"the members have certified a different block {lost}, so this cluster's history is lost; "
                "stop it, run `quarkparsec rewind`, and follow a member"
            )
        is_appointed = tenures.highest.appointment != tenures.own.appointment
        appointers = "the members have" if tenures.own.quorum.members else "the owner has"
        news = (
            f"{appointers} appointed another producer"
            if is_appointed
            else "the chain is handed over"
        )
        if tenures.highest.quorum.members and not tenures.own.quorum.members:
            news = f"the chain has members from block {tenures.highest.quorum.since} on"
        if self._lost_from:
            return (
                f"{news}: {tenures.highest}. This cluster's blocks from {self._lost_from} on are lost; "
                "stop it, run `quarkparsec rewind`, and follow the new producer"
            )
        if not tenures.ahead or is_syncing:
            return ""
        return (
            f"{news}: {tenures.highest}; {self._trouble() or 'no source has sent that block yet'}"
        )

    def _trouble(self) -> str:
        """Return why this follower imports no blocks or may miss some, or ""."""
        machine, statuses = self._machine, self._sources.statuses()
        if self._importer.failure:
            return self._importer.failure
        if self._role.is_paused:
            return PAUSED
        if self._importer.early is not None:
            return FOLLOWER_WAITS
        if self._importer.held is not None:
            return self._role.attester.inherited.objection(self._importer.held)
        is_producer = rules_after(self._genesis, machine.head).producer in self._role.keys
        is_at_the_end = not self._importer.range_count and all(
            status.head <= machine.head.number for status in statuses
        )
        # A source that doesn't answer may be a later producer.
        is_reachable = not statuses or not all(status.trouble for status in statuses)
        is_behind = self._role.tenures.ahead or self._role.certifier.certificates.missed
        may_resume = is_producer and is_reachable and not is_behind
        if may_resume and is_at_the_end and all(status.hops != 0 for status in statuses):
            return f"this cluster follows, but is the producer; if no later block exists anywhere, run {RESUME}"
        if not statuses:
            return "this cluster follows, but has no source; start it with --follow URL"
        if all(status.trouble for status in statuses):
            return f"no source is usable: {'; '.join(dict.fromkeys(status.trouble for status in statuses))}"
        if not nearest(statuses):
            return "no source has a route to the producer, so there may be newer blocks"
        return ""

    @property
    def _can_queue_more(self) -> bool:
        imports = self._follows and not (self._role.is_paused or self.accusation)
        return imports and self._importer.range_count < QUEUED_RANGES_MAX


class MissingSignatures:
    """Fetches the missing signatures of the blocks just before appointments, so that others can follow this
    cluster.

    The last block before an owner's appointment needs its own producer's signature. But a follower gets a
    signature only with the last block of a range. After a rewind or an interrupted import, its blocks may end
    inside a range whose rest is orphaned. It can continue with the appointment, since it has checked those blocks
    already.
    """

    def __init__(self, genesis: Genesis, reader: Reader) -> None:
        self._genesis: Final = genesis
        self._chain: Final = RootStore(reader)
        self._directory: Final = Directory(reader, genesis)
        self._searched = Appointment()
        """The chain's last appointment when `_numbers` was found."""
        self._numbers: list[Epoch] = []
        self._pauses: Final = Pauses()

    def to_ask(self, now_ms: int, url: str, last: Appointment) -> list[Epoch]:
        """Return the numbers of the blocks whose signatures to request from the source `url` now, within a rate
        limit.

        These are the unsigned blocks just before appointments. They are searched again whenever `last`, the chain's
        last appointment, has changed.
        """
        if last != self._searched and last.block <= self._chain.head_number():
            successions = {*self._directory.successions(Epoch(0)), last.block}
            self._searched = last
            self._numbers = [Epoch(number - 1) for number in sorted(successions)]
        self._numbers = list(filter(self._is_missing, self._numbers))
        return self._numbers if self._numbers and self._pauses.take(now_ms, url) else []

    def read(self, number: Epoch, packed: bytes) -> BlockSignature:
        """Return the signature in `packed`, a source's signed root block, if it is the producer's of block `number`.

        Raises InvalidInput if it isn't, and Corrupt.
        """
        _, signature, signer = check_signed_headers(self._genesis, BlockRange.unpack(packed))
        block = self._chain.require(number)
        producer = rules_in_force(block.rules, self._genesis.rules).producer
        if not signature.is_of(block) or signer != producer:
            raise InvalidInput(f"that is not the producer's signature of block {number}")
        return signature

    def _is_missing(self, number: int) -> bool:
        """Return whether block `number` is served to followers, precedes an appointment, and is unsigned."""
        chain = self._chain
        is_passed_on = number >= max(chain.first_kept(), self._genesis.first_block + 1)
        return (
            is_passed_on
            and chain.signature(number) is None
            and is_appointed(chain.require(number + 1))
        )
