"""A real root machine with its follower. Every write is durable at once, and no block needs a shard."""

from contextlib import suppress

from quarkparsec.chain.members.attestations import Attestation
from quarkparsec.crypto.signatures import sign_text
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.maintenance.audit.rewinding import Rewind
from quarkparsec.network.block_range import BlockRange
from quarkparsec.network.evidence import Evidence
from quarkparsec.network.follower import Follower
from quarkparsec.network.signed_chain import SignedChain
from quarkparsec.network.sources import Answer, Request, read_answer
from quarkparsec.primitives.effects import Persist, Persisted
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.directory import Directory
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.signers.role import NetworkSettings
from quarkparsec.root.states import ClockRead, EpochCommitted, Refuted
from quarkparsec.root.store import RootStore, block_batch, topology_batch, upgrade_batch
from quarkparsec.root.topology import first_topology
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.scenery import SLAVES

NOW_MS = 100_000
SOURCE = "source"


def store_of(blocks):
    store = MemoryStore(topology_batch(first_topology(SLAVES, 1, 1)))
    for each in blocks:
        store.write(block_batch(each) | upgrade_batch(), sync=False)
    return store


class Master:
    def __init__(self, genesis, store, keys=(), member=None, *, follows=True, anchor=None):
        self.genesis, self.store, self.chain = genesis, store, RootStore(store)
        self.settings = NetworkSettings(
            (SOURCE,) * follows, {address_of(it): key_of(it) for it in keys}, anchor
        )
        self.member, self.evidence = member, []
        self.start()
        if member:
            self.add_key(member)

    def start(self):
        directory = Directory(self.store, self.genesis)
        for block in directory.missing(self.chain):
            self.store.write(directory.take(block), sync=False)
        machine = self.machine = RootMachine(self.genesis, self.store, None, self.settings)
        self.role, self.certificates = machine.role, machine.role.certifier.certificates
        self.follower = Follower(
            NOW_MS, self.genesis, machine, self.role, machine.importer, self.store
        )
        self.role.attester.keys = (address_of(self.member),) if self.member else ()
        self.role.attester.recall(SOURCE, ())
        self.do(machine.start(NOW_MS))
        self.do(machine.step(NOW_MS, ClockRead(0)))

    def do(self, effects):
        for effect in (effects := list(effects)):
            if isinstance(effect, Persist):
                self.store.write(effect.batch, sync=False)
                effects += self.machine.step(NOW_MS, Persisted(effect.token))
            elif isinstance(effect, EpochCommitted):
                self.store.write(
                    Directory(self.store, self.genesis).take(effect.block), sync=False
                )
            elif isinstance(effect, Refuted):
                self.evidence += filter(None, [self.follower.refuted(NOW_MS, effect)])
        self.follower.accusation = "".join(
            map(str, filter(self.follower.is_stopped_by, self.evidence))
        )
        self.follower.update(NOW_MS)

    def request(self, act, *arguments):
        self.do(self.machine.request(NOW_MS, act, *arguments))

    @property
    def head(self):
        return self.machine.head

    @property
    def signed_chain(self):
        return SignedChain(self.genesis, self.store, self.role)

    @property
    def state(self):
        """All that decides what it does next."""
        return *self.store.scan(b"r", b"s"), *map(str, self.evidence)

    # --- what other clusters do

    def take(self, packed, *, is_other=False):
        """A source answers with a block range."""
        request = Request(self.head.number + 1, 1, self.chain.last_signature(), 0)
        answer = Answer(self.head.number + 1, 0, packed, is_other)
        try:
            found = read_answer(self.genesis, None, self.follower.tip, request, answer)
        except InvalidInput:
            return
        if isinstance(found, Evidence):
            self.evidence += [found] * (
                self.follower.is_stopped_by(found) and not self.follower.accusation
            )
            self.do(())
        elif self.follower.urls:
            self.do(self.follower.take(NOW_MS, SOURCE, request, answer, found))

    def show(self, succession):
        self.do(self.machine.learn(NOW_MS, succession))

    def hear(self, attestations):
        signed = [(each, each.signer(self.genesis.hash)) for each in attestations]
        self.do(self.machine.update_target(NOW_MS, self.role.count_attestations, signed, True))

    def learn_from(self, other):
        for each in other.signed_chain.proof_after(self.follower.tenure):
            self.show(each)

    def follow(self, other):
        """Import all of another master's blocks that fit."""
        before = None
        while before != self.head and self.head.number < other.head.number:
            before = self.head
            with suppress(Unavailable):
                roots = other.signed_chain.roots(before.number + 1, 256)
                if roots.blocks:
                    self.take(
                        BlockRange(roots.blocks, [[]] * len(roots.blocks), roots.signature).pack()
                    )

    # --- what its operator and its member do

    def add_key(self, member, accepted=0):
        self.member, self.role.attester.keys = member, (address_of(member),)
        self.request(
            self.role.attester.begin, address_of(member), accepted, self.machine.importer.held
        )

    def attest(self):
        if not (wanted := self.role.to_attest()):
            return []
        self.request(self.role.attester.reserve, wanted)
        key = key_of(self.member)
        signed = [Attestation(it, sign_text(it.text(self.genesis.hash), key)) for _, it in wanted]
        self.hear(signed)
        return signed

    def rewind(self, number):
        Rewind(self.genesis, self.store, {}, self.settings, number).write()
        self.start()
