"""The side of a simulated cluster that faces the others: it serves batches, and its master follows sources.

Requests and answers are lost, doubled and delayed like all other messages.
"""

from contextlib import suppress
from functools import cache, partial

from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.network.evidence import Evidence
from quarkparsec.network.follower import Follower
from quarkparsec.network.range_assembly import read_range, read_roots, without_bodies
from quarkparsec.network.signed_chain import SignedChain
from quarkparsec.network.sources import Answer, read_answer
from quarkparsec.network.tenure_exchange import (
    exchange,
    pack_succession,
    read_succession,
    send_signer_changes,
)
from quarkparsec.root.directory import Directory
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.members.attester import MaySign
from quarkparsec.root.members.certifier import Equivocated
from quarkparsec.root.signers.role import NetworkSettings
from quarkparsec.root.states import ClockRead, EpochCommitted, Refuted
from quarkparsec.root.store import RootStore
from quarkparsec.shard.queries.shard import Shard
from tests.serializability.violation import require
from tests.simulation.clusters.attesting import Attesting

LOOK_MS = 100
TIMEOUT_MS = 4_000


def key_of(name):
    return keccak(f"the key of {name}".encode())


@cache
def address_of(name):
    return recipient_of(key_of(name))


def finish(coroutine):
    """The result of a coroutine that never has to wait."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return stop.value
    raise AssertionError("it waits")


class _Distant:
    """A source that is asked for tenures or signatures. Each request and each answer may be lost."""

    def __init__(self, simulation, asker, url):
        self._simulation, self._name, self._source = simulation, asker.name, simulation.nodes[url]

    async def proof_after(self, known):
        self._travel()
        return await self._source.proof_after(known)

    async def show(self, succession):
        self._travel()
        if self._source.follower.accepts_unsolicited_successions:
            await self._source.show(succession)
        self._travel()

    def signed_root(self, number):
        self._travel()
        return without_bodies(finish(read_roots(self._source, number, 1)))

    def _travel(self):
        is_running = isinstance(self._source, Node) and self._source.machine is not None
        if not is_running or self._simulation.network.is_lost(self._name, self._source.name):
            raise Unavailable("no answer")


class Node:
    """`cluster` has the master and the shards. `simulation` has the clock, and all nodes by name."""

    def __init__(self, simulation, cluster, name, sources=(), trusted=None):
        self.name, self.cluster = name, cluster
        self.settings = NetworkSettings(tuple(sources), {address_of(name): key_of(name)})
        self.evidence = None
        self.complaints = []
        """Why sources were left alone."""
        self.member_keys = {}
        self.follower = self.attesting = None
        self._simulation, self._trusted = simulation, trusted
        self._genesis = simulation.genesis
        self._asked = {}
        """By source, the request that is under way."""
        simulation.nodes[name] = self

    def boot(self, disk):
        """The machine of a master that starts."""
        simulation, directory = self._simulation, Directory(disk, self._genesis)
        for block in directory.missing(RootStore(disk)):
            disk.write(directory.take(block), sync=False)
        machine = RootMachine(self._genesis, disk, None, self.settings)
        self.follower = Follower(
            simulation.now_ms, self._genesis, machine, machine.role, machine.importer, disk
        )
        self.attesting, self._asked = Attesting(simulation, self, machine), {}
        self.follower.accusation = str(self.evidence or "")
        simulation.at(simulation.now_ms, partial(self._read_clock, self.follower))
        simulation.watch(simulation.now_ms + 1, partial(self._look, self.follower))
        return machine

    @property
    def machine(self):
        return self.cluster.master.machine

    @property
    def chain(self):
        """What would survive a power cut."""
        return RootStore(self.cluster.master.disk.safe)

    @property
    def status(self):
        return self.follower.status(self._simulation.now_ms)

    def announced(self, effect):
        if isinstance(effect, EpochCommitted):
            disk = self.cluster.master.disk
            disk.write(Directory(disk, self._genesis).take(effect.block), sync=False)
            self._simulation.shown(self, effect.block)
        elif isinstance(effect, Refuted):
            self.complaints.append(effect.reason)
            self._accuse(self.follower.refuted(self._simulation.now_ms, effect))
        elif isinstance(effect, MaySign):
            self.attesting.sign(effect)
        elif isinstance(effect, Equivocated):
            self._simulation.accuse(self, effect)

    # --- as a source

    def answer(self, request):
        """Raises Unavailable."""
        if self.machine is None:
            raise Unavailable("it is away")
        head, known = self.machine.head.number, request.known
        hops, tenure = 1 if self.machine.role.follows else 0, self.follower.tenure
        if self.status.lost_from:
            return Answer(0, None, tenure=tenure)
        return self._blocks(request, head, known, hops)._replace(tenure=tenure)

    def _blocks(self, request, head, known, hops):
        if known and known.number <= head and self.chain.hash_of(known.number) != known.block_hash:
            return Answer(
                head, hops, without_bodies(finish(read_roots(self, known.number, 1))), True
            )
        count = min(request.blocks, self._simulation.random.choice((1, 3, 256)))
        batch = finish(read_range(self, request.first, count)) if count else None
        if batch is None:
            return Answer(min(head, request.first - 1) if count else head, hops)
        return Answer(head, hops, batch.pack())

    async def proof_after(self, known):
        proof = map(pack_succession, self._signed_chain().proof_after(known))
        return [read_succession(self._genesis, each) for each in proof]

    async def show(self, succession):
        self.cluster.master.do(lambda it: it.learn(self._simulation.now_ms, succession))

    async def ask_master(self, query):
        return self._signed_chain().roots(query.first, query.count)

    def _signed_chain(self):
        disk = self.cluster.master.disk.snapshot()
        if RootStore(disk).head_number() != self.machine.head.number:
            raise Unavailable("a block is being written")
        return SignedChain(self._genesis, disk, self.machine.role)

    async def request_all(self, queries):
        return [each.read(each.handle(self._shard(each))) for each in queries]

    def _shard(self, query):
        process = self.cluster.shards.get(query.shard_id)
        if (
            process is None
            or process.machine is None
            or process.dormancy.complete_until < query.since
        ):
            raise Unavailable("a shard is catching up")
        return Shard(self._genesis, query.shard_id, None, process.disk, 0)

    # --- as a follower

    def _is_alive(self, follower):
        return follower is self.follower and self.machine is not None

    def _read_clock(self, follower):
        if self._is_alive(follower) and self.machine.role.follows:
            self.cluster.master.step(ClockRead(0))

    def _look(self, follower):
        simulation = self._simulation
        if not self._is_alive(follower):
            return
        simulation.watch(simulation.now_ms + LOOK_MS, partial(self._look, follower))
        if follower.update(simulation.now_ms):
            self._asked = {}
        follower.tick(simulation.now_ms, simulation.now_ms)
        if self.machine.role.certifier.certificates.has_members:
            self.attesting.look(follower.urls)
        for url in follower.urls:
            if url not in self._asked and follower.due_ms(url) <= simulation.now_ms:
                asked = self._asked[url] = (follower, url, follower.request(url), follower.tip)
                self.carry(self.name, url, partial(self._serve, asked))
                simulation.watch(
                    simulation.now_ms + TIMEOUT_MS,
                    partial(self._hear, asked, Unavailable("no answer")),
                )

    def carry(self, sender, receiver, act):
        simulation = self._simulation
        if not simulation.network.is_lost(sender, receiver):
            for _ in range(2 if simulation.random.random() < simulation.faults.repetition else 1):
                simulation.watch(
                    simulation.now_ms
                    + simulation.random.randint(1, simulation.faults.delay_ms_max),
                    act,
                )

    def _serve(self, asked):
        _, url, request, _ = asked
        try:
            answer = self._simulation.nodes[url].answer(request)
        except Unavailable as error:
            answer = error
        self.carry(url, self.name, partial(self._hear, asked, answer))

    def _hear(self, asked, answer):
        follower, url, request, tip = asked
        if self._asked.get(url) is not asked or not self._is_alive(follower):
            return
        del self._asked[url]
        now_ms = self._simulation.now_ms
        if isinstance(answer, Unavailable):
            follower.fail(now_ms, url, str(answer))
            return
        if tenure := follower.begin_exchange(now_ms, url, answer):
            with suppress(Unavailable):
                finish(
                    exchange(self, follower.tenure, _Distant(self._simulation, self, url), tenure)
                )
        for number in follower.missing_signatures(now_ms, url):
            with suppress(Unavailable, InvalidInput):
                self._fetch_signature(url, number)
        try:
            found = read_answer(self._genesis, self._trusted, tip, request, answer)
        except InvalidInput as rubbish:
            self.complaints.append(str(rubbish))
            follower.fail(now_ms, url, str(rubbish))
            if follower.asks_for_proof(now_ms, url):
                with suppress(Unavailable):
                    finish(
                        send_signer_changes(
                            _Distant(self._simulation, self, url), self, follower.tenure
                        )
                    )
            return
        if isinstance(found, Evidence):
            follower.fail(now_ms, url, str(found))
            self._accuse(found if follower.is_stopped_by(found) else None)
        else:
            self.cluster.master.do(lambda _: follower.take(now_ms, url, request, answer, found))

    def _fetch_signature(self, url, number):
        packed = _Distant(self._simulation, self, url).signed_root(number)
        signature = self.follower.read_signature(number, packed)
        self.cluster.master.do(
            lambda _: self.follower.take_signature(self._simulation.now_ms, signature)
        )

    def _accuse(self, evidence):
        if evidence is not None:
            require(self._simulation.has_liar, f"an honest producer is accused: {evidence}")
            self.evidence, self.follower.accusation = evidence, str(evidence)
