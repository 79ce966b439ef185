"""Signer authority: the producers, owners and members who may sign each block, as one immutable value.

It starts from the genesis file or from a trusted block, and advances by *signer changes* (`succession` in names):
the root blocks that change those keys. A client that hasn't executed a signer change needs its proof:

    signer change                  without members               with members
    the old signers' last block    the producer's signature      the members' certificate
    an appointed producer's first  the owner's appointment       their appointment, which proves only its own text

A producer's time in office is a *tenure*, with a number like a term of Raft. The first is 0.0. A handover or a new
key raises the second part, and an appointment the first. So a deposed producer can't catch up by handing over.

docs/internals/specification/signatures.md has the same rules for other clients, under "Who may sign".
"""

from dataclasses import dataclass
from functools import cached_property
from itertools import pairwise
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.rules import ChainRules
from quarkparsec.chain.signed import (
    BlockSignature,
    appointment_fault,
    appointment_number,
    is_appointed,
    is_succession,
    rules_after,
)
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Epoch, Hash32, Recipient

NO_PRODUCER: Final = (
    "the genesis file names no producer; if the chain has got one since, "
    "ask its operator for the first one's address, and name it with --trust"
)


class Appointment(NamedTuple):
    """The content of an appointment that the owner or the members have signed. The greater tuple wins, so clusters
    agree even if two appointments have the same number."""

    number: int = 0
    block: int = 0
    parent_hash: bytes = b""
    producer: bytes = b""

    @classmethod
    def of(cls, block: RootBlock) -> Appointment:
        """Return the appointment that `block` starts with, or the lowest possible one if it has none."""
        rules = block.rules
        if rules is None or not is_appointed(block):
            return cls()
        number, producer = appointment_number(rules), rules.producer or b""
        return cls(number, block.number, block.header.parent_hash, producer)


class Tenure(NamedTuple):
    """The signers that are in office after one signer change."""

    producer: Recipient | None
    owner: Recipient | None
    quorum: Quorum
    last_hash: Hash32
    """The hash of the signer change's block, or else of the genesis file or the trusted block. Clusters compare
    their tenures by this hash."""
    last: Epoch = Epoch(0)
    """The number of the block with `last_hash`."""
    since: Epoch = Epoch(0)
    """The producer's first block."""
    appointment: Appointment = Appointment()
    """The last appointment up to this tenure; the lowest possible one if there was none."""
    handovers: int = 0
    """How often the producer's key has changed since `appointment`."""

    @property
    def number(self) -> str:
        """The tenure's number as "appointments.handovers", such as "1.2"."""
        return f"{self.appointment.number}.{self.handovers}"

    def __str__(self) -> str:
        return f"{data(self.producer or b'')} produces from block {self.since} on (tenure {self.number})"


class QuorumChange(NamedTuple):
    """A change of the members. Block `number` proves it: the old members' last block (a boundary), or the first
    block of an appointment."""

    number: Epoch
    quorum: Quorum
    is_boundary: bool
    parent_hash: bytes
    """The hash of the last block before these members."""


@dataclass(frozen=True)
class Authority:
    """Who may sign the blocks of one history, as far as its signer changes are known."""

    genesis: Genesis
    tenures: tuple[Tenure, ...]
    """All known tenures, oldest first. Never empty, and tenures[i].last <= tenures[i + 1].last."""

    @classmethod
    def first(cls, genesis: Genesis, trusted: Recipient | None = None) -> Authority:
        """Return the authority that `genesis` defines. `trusted` is the producer if the file names none."""
        producer = genesis.producer or trusted
        return cls(genesis, (Tenure(producer, genesis.owner, genesis.rules.quorum, genesis.hash),))

    @classmethod
    def at(
        cls, genesis: Genesis, anchor: RootBlock, trusted: Recipient | None = None
    ) -> Authority:
        """Return the authority over the blocks after the trusted block `anchor`."""
        rules, number = rules_after(genesis, anchor), anchor.number
        keys = rules.producer or trusted, rules.owner, rules.quorum
        return cls(genesis, (Tenure(*keys, anchor.hash, number, Epoch(number + 1)),))

    # --- who signs

    @property
    def tenure(self) -> Tenure:
        """The last known tenure."""
        return self.tenures[-1]

    @property
    def has_members(self) -> bool:
        """Whether the chain has members after its last known signer change."""
        return bool(self.tenure.quorum.members)

    @cached_property
    def changes(self) -> list[QuorumChange]:
        """All changes of the members, in order. If there are none at first, the first change introduces them."""
        found = []
        for before, after in pairwise(self.tenures):
            if after.quorum != before.quorum:
                is_next = after.quorum.since > after.last
                parent_hash = after.last_hash if is_next else after.appointment.parent_hash
                is_boundary = is_next and bool(before.quorum.members)
                found.append(QuorumChange(after.last, after.quorum, is_boundary, parent_hash))
        return found

    @cached_property
    def quorums(self) -> list[Quorum]:
        """Every set of members that the chain has had, in order. The first set may be empty."""
        return [self.tenures[0].quorum, *(change.quorum for change in self.changes)]

    @property
    def introduction(self) -> QuorumChange | None:
        """The change that named the first members; None unless the chain started without members and got some
        later."""
        return self.changes[0] if self.changes and not self.quorums[0].members else None

    def quorum_of(self, number: int) -> Quorum:
        """Return the members and threshold for block `number`. For a future block, return the last known ones."""
        return next(
            (quorum for quorum in reversed(self.quorums) if quorum.since <= number), Quorum()
        )

    def producer_of(self, number: int) -> Recipient | None:
        """Return the producer of block `number`. A chain's first producer also signs the blocks from before its
        tenure."""
        return next(
            (tenure.producer for tenure in reversed(self.tenures) if tenure.since <= number), None
        )

    def end_of_signers(self, number: int) -> tuple[int, bytes] | None:
        """Return the number and hash of the last block that the signers of block `number` may sign, or None if
        they are still active. The signers are the block's members or, if it has none, its producer."""
        ends = [(change.quorum.since - 1, change.parent_hash) for change in self.changes]
        if not self.quorum_of(number).members:
            ends += [
                (
                    tenure.since - 1,
                    tenure.last_hash
                    if tenure.since > tenure.last
                    else tenure.appointment.parent_hash,
                )
                for before, tenure in pairwise(self.tenures)
                if tenure.since != before.since
            ]
        return min((end for end in ends if end[0] >= number), default=None)

    def descends_from(self, anchor: RootBlock) -> bool:
        """Return whether this history has the same signers after block `anchor` as `anchor` itself names: the same
        members or, without members, the same producer and owner."""
        then, rules = self._before(anchor.number + 1)[-1], rules_after(self.genesis, anchor)
        if rules.members or then.quorum.members:
            return then.quorum == rules.quorum
        return rules.producer is None or (then.producer, then.owner) == (
            rules.producer,
            rules.owner,
        )

    def was_ever_producer(self, producer: Recipient) -> bool:
        """Return whether `producer` is the current producer or a former one."""
        return any(tenure.producer == producer for tenure in self.tenures)

    def is_retired(self, producer: Recipient) -> bool:
        """Return whether `producer` is a former producer, and not the current one."""
        return producer != self.tenure.producer and self.was_ever_producer(producer)

    # --- checks, which raise InvalidInput

    def check_producer(self, number: int, signer: Recipient) -> None:
        """Raise InvalidInput unless `signer` is the producer of block `number`."""
        if signer != (producer := self.producer_of(number)):
            due = (
                f"the producer is {data(producer)}"
                if producer
                else "the chain names no producer, and --trust none"
            )
            raise InvalidInput(f"block {number} is signed by {data(signer)}, but {due}")

    def check_certificate(self, certificate: Certificate) -> None:
        """Raise InvalidInput unless a threshold of the certified block's members has signed `certificate`."""
        certificate.check(self.genesis.hash, self.quorum_of(certificate.number))

    def check_is_current(self, highest: Tenure) -> None:
        """Raise InvalidInput if this history has no members and hasn't reached `highest`, the latest tenure known
        from elsewhere. Its last blocks may then come from a deposed producer, and be orphaned."""
        ours, theirs = ((tenure.appointment, tenure.last) for tenure in (self.tenure, highest))
        if ours <= theirs and self.tenure.last_hash != highest.last_hash and not self.has_members:
            later = (
                f"the chain has members from block {highest.quorum.since} on"
                if highest.quorum.members
                else highest
            )
            raise InvalidInput(f"its chain ends in tenure {self.tenure.number}, but {later}")

    def appointment_fault(
        self, rules: ChainRules, parent_hash: Hash32, *, after_boundary: bool = False
    ) -> str | None:
        """Return why the appointment of a producer in `rules`, on top of block `parent_hash`, is invalid, or None if
        it is valid.

        An appointment may fork off before known signer changes. It must be signed by the members in office at its own
        block or, without members, by the latest owner.
        """
        if not (earlier := self._before(rules.since)):
            return "the appointment drops the block that is trusted"
        return appointment_fault(
            self.genesis,
            rules,
            parent_hash,
            self.tenure.owner,
            earlier[-1].quorum,
            after_boundary=after_boundary,
        )

    # --- signer changes

    def after(self, block: RootBlock, proof: BlockSignature | Certificate | None) -> Authority:
        """Verify the signer change `block` against `proof`, and return the authority after it. An appointment by
        the members needs no proof. Raises InvalidInput."""
        if block.rules is None or not is_succession(block):
            raise InvalidInput(
                f"block {block.number} changes neither the producer nor the members"
            )
        if isinstance(proof, Certificate):
            return self._require_certificate(block, block.rules, proof).after_valid(block)
        if not is_appointed(block):
            if self.has_members:
                raise InvalidInput(f"block {block.number} changes who signs without a certificate")
            if block.number <= self.tenure.last:
                raise InvalidInput(f"block {block.number} isn't the next change of the producer")
            return self._require_signature(block, proof)._handed_over(block)
        return self._after_appointment(block, block.rules, proof)

    def _after_appointment(
        self, block: RootBlock, rules: ChainRules, proof: BlockSignature | None
    ) -> Authority:
        """Verify the appointment in `block`, and return the authority after it. Raises InvalidInput."""
        if fault := self.appointment_fault(rules, block.header.parent_hash):
            # A lagging cluster may be unable to import the last block before a change of members until it knows the
            # next producer. So also accept an appointment that was signed after that change, if the block has its
            # producer's signature.
            if proof is None or self.appointment_fault(
                rules, block.header.parent_hash, after_boundary=True
            ):
                raise InvalidInput(fault)
            members, threshold, _ = self._before(block.number)[-1].quorum
            rules = rules._replace(members=members, threshold=threshold)
        if Appointment.of(block) <= self.tenure.appointment:
            raise InvalidInput(f"a later appointment is known than that of block {block.number}")
        appointed = self._appointed(block, rules)
        if self.has_members:  # the rest of the block is signed only by the appointed key
            return appointed if proof is None else appointed._require_signature(block, proof)
        return appointed._require_signature(block, proof)._handed_over(block)

    def after_valid(self, block: RootBlock) -> Authority:
        """Return the authority after `block`, the next block of a fully validated chain. No proof is checked."""
        if block.rules is None or not is_succession(block):
            return self
        is_new = is_appointed(block) and Appointment.of(block) != self.tenure.appointment
        return (self._appointed(block, block.rules) if is_new else self)._handed_over(block)

    def _before(self, number: int) -> tuple[Tenure, ...]:
        """Return the tenures whose signer changes precede block `number`."""
        return tuple([tenure for tenure in self.tenures if tenure.last < number])

    def _require_certificate(
        self, block: RootBlock, rules: ChainRules, certificate: Certificate
    ) -> Authority:
        """Return this authority, after checking that its current members have certified `block`. Raises
        InvalidInput."""
        certificate.check(self.genesis.hash, self.tenure.quorum)
        if (certificate.number, certificate.statement.block_hash) != (block.number, block.hash):
            raise InvalidInput(f"block {block.number} comes with the certificate of another block")
        if block.number < self.tenure.last or rules.quorum != self.tenure.quorum:
            raise InvalidInput(f"block {block.number} isn't the next change of the members")
        return self

    def _require_signature(self, block: RootBlock, signature: BlockSignature | None) -> Authority:
        """Return this authority, after checking that `signature` is the producer's signature of `block`. Raises
        InvalidInput."""
        if signature is None or (signature.number, signature.block_hash) != (
            block.number,
            block.hash,
        ):
            raise InvalidInput(f"block {block.number} lacks its producer's signature")
        self.check_producer(block.number, signature.signer(self.genesis))
        return self

    def _appointed(self, block: RootBlock, rules: ChainRules) -> Authority:
        """Return the authority after the appointment in `block`, using only the fields that the signed appointment
        covers."""
        earlier, number = self._before(block.number), block.number
        quorum = earlier[-1].quorum
        if quorum.members and (rules.members, rules.threshold) != (
            quorum.members,
            quorum.threshold,
        ):
            quorum = rules.quorum._replace(since=number)
        keys = rules.producer, self.tenure.owner, quorum
        tenure = Tenure(*keys, block.hash, number, number, Appointment.of(block))
        return Authority(self.genesis, (*earlier, tenure))

    def _handed_over(self, block: RootBlock) -> Authority:
        """Return this authority with a new tenure for the producer, owner and members that the rules after `block`
        name. If `block` has already been applied, return it unchanged."""
        tenure, rules = self.tenure, rules_after(self.genesis, block)
        later = tenure._replace(
            producer=rules.producer, owner=rules.owner, quorum=rules.quorum, last_hash=block.hash
        )
        if later == tenure:
            return self
        if block.producer not in (None, rules.producer):
            later = later._replace(since=Epoch(block.number + 1), handovers=tenure.handovers + 1)
        return Authority(self.genesis, (*self.tenures, later._replace(last=block.number)))


def check_trust(genesis: Genesis, trusted: Recipient | None) -> None:
    """Raise InvalidInput unless the genesis file and `--trust` name one first producer."""
    if (first := genesis.producer or trusted) is None:
        raise InvalidInput(NO_PRODUCER)
    if trusted not in (None, first):
        raise InvalidInput(f"the genesis file names the producer {data(first)}; leave out --trust")
