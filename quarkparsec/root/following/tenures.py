"""Tenures: the numbered times in office of a chain's producers, like the terms of Raft.

A tenure's number has two parts, appointments and handovers. The first producer has 0.0. A handover or a new key
raises the second part, and an appointment the first. So a deposed producer can't catch up by handing over.

The *proof* of a tenure is a list of successions: signed root blocks that change the producer or the owner. A cluster
admits one only from the producer or the owner of the highest tenure that it knows. So a former key proves nothing,
and the tenure never falls. Its own chain has most of the proof. The successions that it has only been shown are
*ahead*, and have a row of their own until the chain reaches them.

On a chain with members, the producer's signature alone proves no succession, or a stolen key could depose it. There,
only the members' appointment can be ahead.

A chain that contradicts one of those has *lost* blocks: they are in no history that goes on.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import reduce
from typing import Final, NamedTuple

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.signed import (
    BlockSignature,
    SignedBlock,
    appointment_fault,
    appointment_number,
    is_appointed,
    is_succession,
)
from quarkparsec.codec.quantities import data
from quarkparsec.errors import MALFORMED, Corrupt, InvalidInput
from quarkparsec.interfaces.store import Reader, WriteBatch
from quarkparsec.root.directory import Directory
from quarkparsec.root.store import TENURE_ROW, RootStore
from quarkparsec.types import Epoch, Hash32, Recipient


class Appointment(NamedTuple):
    """What the owner has signed. Of two appointments, the greater tuple counts, so clusters agree even on a tie."""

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
    """Who produces the chain's blocks after some successions."""

    producer: Recipient | None
    owner: Recipient | None
    last_hash: Hash32
    """The hash of the last succession, or else of the genesis file. Clusters compare their tenures by it."""
    last: Epoch = Epoch(0)
    """The number of the block with `last_hash`."""
    since: Epoch = Epoch(0)
    """The producer's first block."""
    appointment: Appointment = Appointment()
    handovers: int = 0
    quorum: Quorum = Quorum()

    @classmethod
    def first(cls, genesis: Genesis, trusted: Recipient | None = None) -> Tenure:
        """The tenure with which a chain begins. `trusted` produces if the genesis file names nobody."""
        return cls(
            genesis.producer or trusted, genesis.owner, genesis.hash, quorum=genesis.rules.quorum
        )

    @property
    def number(self) -> str:
        """Appointments and handovers, such as "1.2"."""
        return f"{self.appointment.number}.{self.handovers}"

    def __str__(self) -> str:
        return f"{data(self.producer or b'')} produces from block {self.since} on (tenure {self.number})"

    def admits(self, genesis: Genesis, succession: SignedBlock) -> bool:
        """Whether a signed succession ends this tenure, or changes its owner. Raises InvalidInput."""
        block, signature = succession.root, succession.signature
        if signature is None or block.rules is None or not is_succession(block):
            return False
        if not is_appointed(block):
            is_later = block.number > self.last and not self.quorum.members
            return is_later and signature.signer(genesis) == self.producer
        parent_hash = block.header.parent_hash
        return (
            Appointment.of(block) > self.appointment
            and not appointment_fault(genesis, block.rules, parent_hash, self.owner, self.quorum)
            and signature.signer(genesis) == block.rules.producer
        )

    def after(self, block: RootBlock) -> Tenure:
        """The tenure after a valid succession."""
        tenure, rules, following = self, block.rules, block.next_rules
        if rules is None or following is None:
            return self
        if is_appointed(block):
            tenure = self._replace(
                since=block.number, appointment=Appointment.of(block), handovers=0
            )
        if rules.producer not in (None, following.producer):
            tenure = tenure._replace(since=Epoch(block.number + 1), handovers=tenure.handovers + 1)
        return tenure._replace(
            producer=following.producer,
            owner=following.owner,
            last_hash=block.hash,
            last=block.number,
            quorum=following.quorum,
        )


class Tenures:
    """The tenure of a root chain, and the highest one that its cluster has seen."""

    def __init__(self, genesis: Genesis, reader: Reader, last: int | None = None) -> None:
        """`last`: pretend that the chain ends with this block. Raises Corrupt."""
        self._genesis: Final = genesis
        own = (
            each for each in successions_of(genesis, reader) if last is None or each.number <= last
        )
        self.own = self.highest = reduce(Tenure.after, own, Tenure.first(genesis))
        self.ahead: tuple[SignedBlock, ...] = ()
        """The successions that lead from `own` to `highest`."""
        self.learn(_read_ahead(reader))

    def learn(self, successions: Iterable[SignedBlock]) -> bool:
        """Admit those of some successions that lead higher. Returns whether any does. Raises InvalidInput."""
        before = self.highest
        for each in successions:
            if self.highest.admits(self._genesis, each):
                self.highest, self.ahead = self.highest.after(each.root), (*self.ahead, each)
        return self.highest != before

    def follow(self, block: RootBlock) -> WriteBatch:
        """The chain has got another block. Returns what to write with it."""
        if not is_succession(block):
            return {}
        ahead, self.own = self.ahead, self.own.after(block)
        self.replace_ahead(ahead)
        return self.batch() if ahead else {}

    def replace_ahead(self, successions: Iterable[SignedBlock]) -> None:
        """Know nothing but the own chain and these successions. Raises InvalidInput."""
        self.highest, self.ahead = self.own, ()
        self.learn(successions)

    def batch(self) -> WriteBatch:
        """The write that stores what is ahead."""
        pairs = [(root.encode(), each.encode()) for root, _, each in self.ahead if each]
        return {TENURE_ROW: msgspec.msgpack.encode(pairs) if pairs else None}

    def lost_from(self, head: RootBlock) -> int:
        """The first block of this chain that is known to be lost; 0 if none is. Earlier ones may be lost, too."""
        numbers = (_contradicted(each.root, head) for each in self.ahead)
        return min(filter(None, numbers), default=0)

    def leads_on(self, head: RootBlock, blocks: Sequence[SignedBlock]) -> bool:
        """Whether the blocks after `head` can lead to the highest tenure."""
        # An appointment may go on from any block, so the successions before the last one needn't be on the way.
        appointments = [index for index, each in enumerate(self.ahead) if is_appointed(each.root)]
        for succession, _, _ in self.ahead[max(appointments, default=0) :]:
            for block in (head, *(each.root for each in blocks)):
                if block.hash == succession.hash:
                    break
                if _contradicted(succession, block):
                    return False
        return True


def _contradicted(succession: RootBlock, head: RootBlock) -> int:
    """Which block of a chain that lacks a succession stands in its way; 0 if none does yet."""
    if head.number >= succession.number:
        return succession.number
    is_other_parent = succession.header.parent_hash != head.hash
    return head.number if head.number == succession.number - 1 and is_other_parent else 0


def successions_of(genesis: Genesis, reader: Reader) -> Iterator[RootBlock]:
    """The blocks of a root chain that change the producer, the owner or the members. Raises Corrupt."""
    chain, directory = RootStore(reader), Directory(reader, genesis)
    yield from map(chain.require, directory.successions(Epoch(0)))
    yield from filter(is_succession, directory.missing(chain))


def _read_ahead(reader: Reader) -> list[SignedBlock]:
    try:
        row = reader.get(TENURE_ROW) or b"\x90"
        return [
            SignedBlock(RootBlock.decode(block), (), BlockSignature.decode(signature))
            for block, signature in msgspec.msgpack.decode(row, type=list[tuple[bytes, bytes]])
        ]
    except (InvalidInput, *MALFORMED) as error:
        raise Corrupt(f"the proof of the highest tenure: {error}") from error
