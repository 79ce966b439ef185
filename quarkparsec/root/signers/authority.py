"""Who may sign which block: the producers, the owners and the members of a chain, as one immutable value.

It begins with the genesis file or with a trusted block, and advances by *successions*: the root blocks that change
those keys. Whoever hasn't executed a succession needs its proof:

    succession                     without members               with members
    the last block before others   the producer's signature      the members' certificate
    an appointed producer's first  the owner's appointment       their appointment, which proves only its own text

A producer's time in office is a *tenure*, with a number like a term of Raft. The first is 0.0. A handover or a new
key raises the second part, and an appointment the first. So a deposed producer can't catch up by handing over.

docs/specification/signatures.md has the same rules for other clients, under "Who may sign".
"""

from __future__ import annotations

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
    """What the owner or the members have signed. The greater tuple counts, so clusters agree even on a tie."""

    number: int = 0
    block: int = 0
    parent_hash: bytes = b""
    producer: bytes = b""

    @classmethod
    def of(cls, block: RootBlock) -> Appointment:
        """The appointment with which a block begins; the lowest of all if there is none."""
        rules = block.rules
        if rules is None or not is_appointed(block):
            return cls()
        number, producer = appointment_number(rules), rules.producer or b""
        return cls(number, block.number, block.header.parent_hash, producer)


class Tenure(NamedTuple):
    """Who signs after one succession."""

    producer: Recipient | None
    owner: Recipient | None
    quorum: Quorum
    last_hash: Hash32
    """The hash of that succession, or else of what is trusted. Clusters compare their tenures by it."""
    last: Epoch = Epoch(0)
    """The number of the block with `last_hash`."""
    since: Epoch = Epoch(0)
    """The producer's first block."""
    appointment: Appointment = Appointment()
    handovers: int = 0

    @property
    def number(self) -> str:
        """Appointments and handovers, such as "1.2"."""
        return f"{self.appointment.number}.{self.handovers}"

    def __str__(self) -> str:
        return f"{data(self.producer or b'')} produces from block {self.since} on (tenure {self.number})"


class QuorumChange(NamedTuple):
    """The block that proves other members: a boundary, or the first block of an appointment."""

    number: Epoch
    quorum: Quorum
    is_boundary: bool
    parent_hash: bytes
    """The hash of the last block before these members."""


@dataclass(frozen=True)
class Authority:
    """Who may sign the blocks of one history, as far as its successions are known."""

    genesis: Genesis
    tenures: tuple[Tenure, ...]

    @classmethod
    def first(cls, genesis: Genesis, trusted: Recipient | None = None) -> Authority:
        """The authority of the genesis file. `trusted` produces if the file names nobody."""
        producer = genesis.producer or trusted
        return cls(genesis, (Tenure(producer, genesis.owner, genesis.rules.quorum, genesis.hash),))

    @classmethod
    def at(
        cls, genesis: Genesis, anchor: RootBlock, trusted: Recipient | None = None
    ) -> Authority:
        """The authority over the blocks after a trusted one."""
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
        """Whether the chain has members after its last known succession."""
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
        """The members that the chain has had, in order. The first may be none."""
        return [self.tenures[0].quorum, *(each.quorum for each in self.changes)]

    @property
    def introduction(self) -> QuorumChange | None:
        """The block that has named the first members, if the chain has got them while it ran."""
        return self.changes[0] if self.changes and not self.quorums[0].members else None

    def quorum_of(self, number: int) -> Quorum:
        """The members of a block; of a future one, as far as they are known."""
        return next((it for it in reversed(self.quorums) if it.since <= number), Quorum())

    def producer_of(self, number: int) -> Recipient | None:
        """The producer of a block. A chain's first producer also signs the blocks from before it."""
        return next((it.producer for it in reversed(self.tenures) if it.since <= number), None)

    def end_of_signers(self, number: int) -> tuple[int, bytes] | None:
        """The number and the hash of the last block of a block's members, or else producer; None if they go on."""
        ends = [(each.quorum.since - 1, each.parent_hash) for each in self.changes]
        if not self.quorum_of(number).members:
            ends += [
                (it.since - 1, it.last_hash if it.since > it.last else it.appointment.parent_hash)
                for before, it in pairwise(self.tenures)
                if it.since != before.since
            ]
        return min((each for each in ends if each[0] >= number), default=None)

    def goes_on_from(self, anchor: RootBlock) -> bool:
        """Whether the later blocks have their authority from the members that a trusted block names, or else from its
        producer and owner."""
        then, rules = self._before(anchor.number + 1)[-1], rules_after(self.genesis, anchor)
        if rules.members or then.quorum.members:
            return then.quorum == rules.quorum
        return rules.producer is None or then[:2] == (rules.producer, rules.owner)

    def has_had(self, producer: Recipient) -> bool:
        """Whether a key is the producer's, or has been."""
        return any(each.producer == producer for each in self.tenures)

    def is_retired(self, producer: Recipient) -> bool:
        """Whether a key has been the producer's, and is no longer."""
        return producer != self.tenure.producer and self.has_had(producer)

    # --- checks, which raise InvalidInput

    def check_producer(self, number: int, signer: Recipient) -> None:
        """Check that `signer` is the producer of a block."""
        if signer != (producer := self.producer_of(number)):
            due = (
                f"the producer is {data(producer)}"
                if producer
                else "the chain names no producer, and --trust none"
            )
            raise InvalidInput(f"block {number} is signed by {data(signer)}, but {due}")

    def check_certificate(self, certificate: Certificate) -> None:
        """Check that a threshold of its block's members has signed a certificate."""
        certificate.check(self.genesis.hash, self.quorum_of(certificate.number))

    def check_is_current(self, highest: Tenure) -> None:
        """Check that this history has the highest tenure. Otherwise, blocks that no members have certified may be
        lost."""
        ours, theirs = ((each.appointment, each.last) for each in (self.tenure, highest))
        if ours <= theirs and self.tenure.last_hash != highest.last_hash and not self.has_members:
            later = (
                f"the chain has members from block {highest.quorum.since} on"
                if highest.quorum.members
                else highest
            )
            raise InvalidInput(f"its chain ends in tenure {self.tenure.number}, but {later}")

    def appointment_fault(
        self, rules: ChainRules, parent_hash: Hash32, *, after_boundary: bool = False
    ) -> str:
        """Why rules don't begin with a valid appointment; "" if they do.

        It may drop successions. Then the members of its own time sign it, but of the owners only the last one.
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

    # --- successions

    def after(self, block: RootBlock, proof: BlockSignature | Certificate | None) -> Authority:
        """The authority after a succession with its proof. The members' appointment needs no further one. Raises
        InvalidInput."""
        if block.rules is None or not is_succession(block):
            raise InvalidInput(
                f"block {block.number} changes neither the producer nor the members"
            )
        if isinstance(proof, Certificate):
            return self._certified(block, block.rules, proof).after_valid(block)
        if not is_appointed(block):
            if self.has_members:
                raise InvalidInput(f"block {block.number} changes who signs without a certificate")
            if block.number <= self.tenure.last:
                raise InvalidInput(f"block {block.number} isn't the next change of the producer")
            return self._signed(block, proof)._handed_over(block)
        return self._after_appointment(block, block.rules, proof)

    def _after_appointment(
        self, block: RootBlock, rules: ChainRules, proof: BlockSignature | None
    ) -> Authority:
        if fault := self.appointment_fault(rules, block.header.parent_hash):
            # A cluster that is behind may be unable to import a boundary until it knows of the next producer.
            if proof is None or self.appointment_fault(
                rules, block.header.parent_hash, after_boundary=True
            ):
                raise InvalidInput(fault)
            members, threshold, _ = self._before(block.number)[-1].quorum
            rules = rules._replace(members=members, threshold=threshold)
        if Appointment.of(block) <= self.tenure.appointment:
            raise InvalidInput(f"a later appointment is known than that of block {block.number}")
        appointed = self._appointed(block, rules)
        if self.has_members:  # the rest of the block is only the appointed key's word
            return appointed if proof is None else appointed._signed(block, proof)
        return appointed._signed(block, proof)._handed_over(block)

    def after_valid(self, block: RootBlock) -> Authority:
        """The authority after the next block of a chain whose blocks have been checked in full."""
        if block.rules is None or not is_succession(block):
            return self
        is_new = is_appointed(block) and Appointment.of(block) != self.tenure.appointment
        return (self._appointed(block, block.rules) if is_new else self)._handed_over(block)

    def _before(self, number: int) -> tuple[Tenure, ...]:
        return tuple([each for each in self.tenures if each.last < number])

    def _certified(
        self, block: RootBlock, rules: ChainRules, certificate: Certificate
    ) -> Authority:
        """This authority, if its last members have certified the block. Raises InvalidInput."""
        certificate.check(self.genesis.hash, self.tenure.quorum)
        if certificate.statement[1:] != (block.number, block.hash):
            raise InvalidInput(f"block {block.number} comes with the certificate of another block")
        if block.number < self.tenure.last or rules.quorum != self.tenure.quorum:
            raise InvalidInput(f"block {block.number} isn't the next change of the members")
        return self

    def _signed(self, block: RootBlock, signature: BlockSignature | None) -> Authority:
        """This authority, if the block has its producer's signature. Raises InvalidInput."""
        if signature is None or signature[:2] != (block.number, block.hash):
            raise InvalidInput(f"block {block.number} lacks its producer's signature")
        self.check_producer(block.number, signature.signer(self.genesis))
        return self

    def _appointed(self, block: RootBlock, rules: ChainRules) -> Authority:
        """The authority with what the text of a block's appointment says."""
        earlier, number = self._before(block.number), block.number
        quorum = earlier[-1].quorum
        if quorum.members and rules.quorum[:2] != quorum[:2]:
            quorum = rules.quorum._replace(since=number)
        keys = rules.producer, self.tenure.owner, quorum
        tenure = Tenure(*keys, block.hash, number, number, Appointment.of(block))
        return Authority(self.genesis, (*earlier, tenure))

    def _handed_over(self, block: RootBlock) -> Authority:
        """The authority with the keys of a block's next rules."""
        tenure, rules = self.tenure, rules_after(self.genesis, block)
        keys = rules.producer, rules.owner, rules.quorum
        if (*keys, block.hash) == tenure[:4]:
            return self
        if block.producer not in (None, rules.producer):
            tenure = tenure._replace(since=Epoch(block.number + 1), handovers=tenure.handovers + 1)
        later = Tenure(*keys, block.hash, block.number, *tenure[5:])
        return Authority(self.genesis, (*self.tenures, later))


def check_trust(genesis: Genesis, trusted: Recipient | None) -> None:
    """Raise InvalidInput unless the genesis file and `--trust` name one first producer."""
    if (first := genesis.producer or trusted) is None:
        raise InvalidInput(NO_PRODUCER)
    if trusted not in (None, first):
        raise InvalidInput(f"the genesis file names the producer {data(first)}; leave out --trust")
