"""A chain with members, from one seed. A thief has the producer's key and a copy of its data, and makes a second
history.

Each honest member follows the producer, the thief, or both, and changes its mind. It crashes, is cut off, is rewound,
and is restored from a backup. A lying member signs whatever it sees, and shows that to anybody. In the end, the
members stop their keys and appoint a new producer with new ones.

- An honest key never signs two histories.
- All blocks that any cluster has ever called finalized are of one history, if the liars are within the tolerance.
- No cluster drops such a block, admits an appointment that would, or commits a block in its place.
- Only liars are accused, and the evidence holds.
- After the appointment, blocks are finalized again.
"""

from contextlib import suppress
from dataclasses import replace as with_fields

from msgspec.structs import replace

from quarkparsec.chain.members.proposals import Proposal
from quarkparsec.chain.members.quorum import ChainMember, Quorum
from quarkparsec.chain.rules import RuleChange
from quarkparsec.chain.signed import BlockSignature, SignedBlock, rules_after
from quarkparsec.crypto.signatures import sign_text
from quarkparsec.errors import Rejected
from quarkparsec.maintenance.audit.rewinding import Rewind
from quarkparsec.network.evidence import against_member
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.members.pool import roundings
from quarkparsec.root.signers.role import restored_batch
from quarkparsec.root.states import LinkUp
from quarkparsec.root.store import ATTESTED_ROW, RootStore
from quarkparsec.shard.blocks.store import BlockStore
from tests.serializability.violation import require
from tests.simulation.clusters.attesting import attest
from tests.simulation.clusters.cluster import Cluster, NetworkSimulation
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.disk import Disk
from tests.simulation.faults import Faults
from tests.simulation.scenery import genesis_of

HEARTBEAT_MS = 500
CHECK_MS = 100
SHAPES = (3, 2), (4, 3), (5, 4), (3, 3)
"""How many members there are, and their threshold."""


def members_named(*names):
    return tuple(sorted(ChainMember(address_of(name), name) for name in names))


def with_approvers(*names):
    """Members of whom each, such as A, approves with another key, "cold A"."""
    members = members_named(*names)
    return tuple(it._replace(approver=address_of(f"cold {it.label}")) for it in members)


def genesis_with(names, threshold):
    first = genesis_of(1, 0, HEARTBEAT_MS, keys=(address_of("A"),))
    return replace(first, archive=True, members=members_named(*names), threshold=threshold)


def signed_by(names, text):
    return b"".join(sign_text(text, key_of(name)) for name in names)


class Consortium(NetworkSimulation):
    """One run. The honest members M0, M1 … have clusters of those names. The producer is A."""

    def __init__(self, seed, shape=None, liars=None, members=None):
        """`liars`: how many members lie; by default, as many as the threshold tolerates. `members`: those of
        the genesis file, if some have approvers."""
        count, self.threshold = shape or SHAPES[seed % len(SHAPES)]
        liars = 2 * self.threshold - count - 1 if liars is None else liars
        self.liars = [f"L{index}" for index in range(liars)]
        self.honest = [f"M{index}" for index in range(count - liars)]
        genesis = genesis_with(self.honest + self.liars, self.threshold)
        super().__init__(replace(genesis, members=members or genesis.members), seed)
        self.accused = set()
        self.signed = {}
        """By key, the number and the hash of each block that it has signed."""
        self._headers = {}
        """The blocks of all histories, by their hashes."""
        self._finalized = set()
        self._kept, self._missed = {}, {}
        """By cluster, the stored certificate of a block that it has, and of one that it lacks."""
        self._backups = {}
        self.clusters = {"A": Cluster(self, "A", [])}
        for name in self.honest:
            self.add_member(name, "A")
        self._check()
        self.run(lambda: self.clusters["A"].node.chain.head_number() > 1)

    def play(self):
        """Returns how many blocks were finalized before the appointment."""
        self.faults = with_fields(
            Faults(loss=0.05, repetition=0.1, delay_ms_max=50, power_cut=0.5, crash=0.002),
            partition=self.random.choice((0, 0.005, 0.05)),
        )
        self._lie()
        self.run_for(self.random.randint(100, 3_000))
        self.steal()
        for _ in range(12):
            act = self.random.choice(
                (self._connect_any, self._rewind_any, self.back_up, self.restore)
            )
            act(self.random.choice(self.honest))
            self.run_for(self.random.randint(100, 1_500))
        finalized = max(number for number, _ in self._finalized or {(0, b"")})
        self.recover()
        return finalized

    # --- operators

    def add_member(self, name, *sources):
        self.clusters[name] = Cluster(self, name, sources)
        self.add_key(name, name)

    def add_key(self, name, member, accepted=0):
        """Give a cluster one member's key, and let that sign."""
        node, address = self.nodes[name], address_of(member)
        node.member_keys = {address: key_of(member)}
        self.run(lambda: node.machine and address in node.machine.role.attester.keys)
        node.cluster.master.do(
            lambda it: it.request(self.now_ms, it.role.attester.begin, address, accepted)
        )
        self.run_for(50)

    def connect(self, name, *sources):
        """Restart a cluster with other sources, whatever evidence it has found."""
        node = self.nodes[name]
        node.settings, node.evidence = node.settings._replace(sources=sources), None
        self._stopped(name, lambda: None)

    def rewind(self, name, number):
        """Raises Rejected."""
        cluster = self.clusters[name]

        def write():
            shards = {shard_id: each.disk for shard_id, each in cluster.shards.items()}
            rewind = Rewind(
                self.genesis, cluster.master.disk, shards, cluster.node.settings, number
            )
            rewind.complete_commits()
            rewind.write()

        self._stopped(name, write)

    def back_up(self, name):
        self._backups[name] = self._copy(name)

    def restore(self, name):
        """A backup lacks what the member has signed."""
        if name not in self._backups:
            return
        cluster, (root, shards) = self.clusters[name], self._backups[name]

        def write():
            cluster.master.disk, cluster.shards[0].disk = Disk(root), Disk(shards[0])
            rows = restored_batch(self.genesis, root) | {ATTESTED_ROW: None}
            cluster.master.disk.write(rows, sync=True)
            self._kept[name] = self._missed[name] = None

        self._stopped(name, write)

    def change_rules(self, name, signers, block=0, **values):
        """Let a producer record a change that some members have approved."""
        node, change = self.nodes[name], RuleChange(block, **values)
        rules = rules_after(self.genesis, node.machine.last_block)
        signatures = signed_by(signers, str(Proposal.after(self.genesis.hash, rules, change)))
        approved = change._replace(signatures=signatures)
        node.cluster.master.do(lambda it: it.change_rules(self.now_ms, approved))

    def appoint(self, name, signers, quorum=None):
        """Raises Rejected."""

        def appoint(machine):
            signatures = signed_by(signers, machine.role.appointment(machine.head, quorum))
            return machine.request(
                self.now_ms, machine.role.appoint, machine.head, signatures, quorum
            )

        self.clusters[name].master.do(appoint)

    def recover(self):
        """What the manual tells members that are split between two histories."""
        self.faults, liars, self.liars = Faults(), self.liars, []
        for each in (self, *self.clusters.values()):
            each.network.heal()
        for name in self.honest:
            self.nodes[name].member_keys = {}
        self.run_for(3_000)
        number, block_hash = self._last_that_may_be_certified(len(liars))
        source = next(
            it for it in self.clusters if self.nodes[it].chain.hash_of(number) == block_hash
        )
        self.clusters["heir"] = Cluster(self, "heir", [source])
        heir, names = self.nodes["heir"], [f"new {name}" for name in self.honest]
        self.run(lambda: heir.chain.hash_of(number) == block_hash)
        self.connect("heir", "heir")
        self.run_for(1_000)
        self.appoint(
            "heir",
            (self.honest + liars)[: self.threshold],
            Quorum(members_named(*names), len(names)),
        )
        first = heir.chain.head_number() + 1
        self.run(lambda: heir.chain.head_number() >= first)
        for name, member in zip(self.honest, names, strict=True):
            self._follow_heir(name)
            self.add_key(name, member)
        self.run(lambda: all(self.finalized(name) > first for name in ("heir", *self.honest)))

    def finalized(self, name):
        return Certificates(self.genesis, self.clusters[name].master.disk).certified

    def produced(self, root):
        """A root block with the bodies of A's block of that number, signed by A."""
        bodies = [
            BlockStore(self.clusters["A"].shards[0].disk).body(root.number)
            for _ in root.participants
        ]
        return SignedBlock(
            root, tuple(bodies), BlockSignature.make(self.genesis, root, key_of("A"))
        )

    def _last_that_may_be_certified(self, liars):
        """The highest block that so many honest members have signed that the liars could certify it."""
        honest = [self.signed.get(address_of(name), ()) for name in self.honest]

        def may_be_certified(block):
            return sum(block in each for each in honest) + liars >= self.threshold

        first = 0, self.nodes["A"].chain.hash_of(0)
        return max(filter(may_be_certified, set().union(*honest)), default=first)

    def _follow_heir(self, name):
        ours, theirs = self.nodes[name].chain, self.nodes["heir"].chain
        head = ours.head_number()
        common = max(it for it in range(head + 1) if ours.hash_of(it) == theirs.hash_of(it))
        self.connect(name, "heir")
        if common < head:
            self.rewind(name, common)

    def _connect_any(self, name):
        sources = ["A", "thief", *(each for each in self.honest if each != name)]
        self.connect(name, *self.random.sample(sources, self.random.choice((1, 1, 2))))

    def _rewind_any(self, name):
        with suppress(Rejected):
            self.rewind(name, self.random.randint(0, self.nodes[name].chain.head_number()))
        self._connect_any(name)

    def _stopped(self, name, act):
        cluster = self.clusters[name]
        processes = [cluster.master, *cluster.shards.values()]
        for each in processes:
            each.crash(power_cut=True)
        try:
            act()
        finally:
            for each in processes:
                each.start()
            cluster.master.step(LinkUp(0))

    def _copy(self, name):
        cluster = self.clusters[name]
        return cluster.master.disk.safe.snapshot(), [cluster.shards[0].disk.safe.snapshot()]

    # --- attackers

    def steal(self):
        """The thief goes on from a copy of the producer's data, with later timestamps."""
        disks, producer = self._copy("A"), self.nodes["A"]
        fork = RootStore(disks[0]).head_number() + 1
        self.run(lambda: producer.chain.head_number() >= fork)
        self.run_for(1_000)
        thief = self.clusters["thief"] = Cluster(self, "thief", [], disks=disks)
        thief.node.settings = producer.settings
        self.run(lambda: thief.node.chain.head_number() >= fork)
        assert thief.node.chain.hash_of(fork) != producer.chain.hash_of(fork)

    def lie(self, liar, seen, shown):
        """A liar signs the last blocks of one cluster, and shows that to another."""
        source, target = self.nodes[seen].machine, self.nodes[shown]
        if (
            source is not None
            and target.machine is not None
            and (due := source.role.certifier.due)
        ):
            statements = map(source.role.certifier.statement, roundings(due, 0))
            signed = [attest(self, key_of(liar), each) for each in statements]
            target.attesting.count(signed, is_for_sources=True)

    def _lie(self):
        self.watch(self.now_ms + 150, self._lie)
        for liar in self.liars:
            seen, other = (self.random.choice(list(self.clusters)) for _ in "12")
            self.lie(liar, seen, other if self.random.random() < 0.1 else seen)

    # --- checkers

    def shown(self, node, block):
        self._headers[block.hash] = block.header
        missed = self._missed.get(node.name)
        if missed and missed.number == block.number:
            require(
                missed.statement.block_hash == block.hash,
                "a block takes the place of a finalized one",
            )

    def attested(self, attestation):
        signer, (_, *block) = attestation.signer(self.genesis.hash), attestation.statement
        blocks = self.signed.setdefault(signer, set())
        if any(signer in node.member_keys for node in self.nodes.values()):
            require(
                self._is_one_history(blocks, tuple(block)), "an honest member signs two histories"
            )
        blocks.add(tuple(block))

    def accuse(self, node, lie):
        require(lie.member.label[0] == "L", "an honest member is accused")
        against_member(self.genesis, RootStore(node.cluster.master.disk), lie).check(self.genesis)
        self.accused.add(lie.member.label)

    def _is_one_history(self, blocks, block):
        """Whether a block is of the same history as some others, which are of one."""
        if not blocks or block in blocks:
            return True
        (low, low_hash), (number, block_hash) = sorted((max(blocks), block))
        for _ in range(number - low):
            block_hash = self._header(block_hash).parent_hash
        return block_hash == low_hash

    def _header(self, block_hash):
        if block_hash not in self._headers:  # a master may crash before it announces a block
            for node in self.nodes.values():
                headers = map(node.chain.header, range(node.chain.head_number() + 1))
                self._headers |= {each.hash: each for each in headers}
        return self._headers[block_hash]

    def _check(self):
        self.watch(self.now_ms + CHECK_MS, self._check)
        for name, node in self.nodes.items():
            stored = Certificates(self.genesis, node.cluster.master.disk.safe)
            self._missed[name], kept = stored.missed, stored.last or self._kept.get(name)
            for each in filter(None, (kept, self._kept.get(name))):
                has_block = node.chain.hash_of(each.number) == each.statement.block_hash
                require(has_block, "a cluster drops a finalized block")
            self._kept[name] = kept
            if node.machine is not None:
                self._check_running(node.machine.role)

    def _check_running(self, role):
        if (last := role.certifier.certificates.last) is None:
            return
        block = last.statement[1:]
        require(self._is_one_history(self._finalized, block), "two histories are finalized")
        self._finalized.add(block)
        require(
            all(each.root.number > last.number for each in role.tenures.ahead),
            "an appointment drops a finalized block",
        )


def forked(seed, shape=(3, 2), liars=0):
    """A run in which the producer and the thief have blocks that no member has got."""
    run = Consortium(seed, shape, liars)
    run.run_for(2_000)
    for name in run.honest:
        run.connect(name, name)
    run.run_for(1_000)
    run.steal()
    return run
