"""A producer and its followers keep their promises in every simulated run, and each lie of a producer is caught.

QUARKPARSEC_NETWORK_SEEDS=2000 runs that many seeds instead of 8.
"""

import re
from dataclasses import replace
from random import Random
from unittest.mock import Mock

import pytest
from msgspec.structs import replace as with_values

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.rules import LATEST_REVISION
from quarkparsec.chain.signed import appointment_text
from quarkparsec.crypto.signatures import hash_message, sign_hash
from quarkparsec.errors import ExecutionFault, InvariantBroken, Rejected, Unavailable
from quarkparsec.maintenance.audit.accusations import EvidenceChecker
from quarkparsec.maintenance.audit.findings import Findings
from quarkparsec.maintenance.audit.replaying import ClusterReplay
from quarkparsec.network.evidence import Evidence, invalid_block
from quarkparsec.primitives.progress import untracked
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.states import AllUpgraded
from quarkparsec.root.store import term_batch
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.types import Demand
from tests.settings import amount
from tests.simulation.clusters.cluster import Cluster, NetworkSimulation
from tests.simulation.clusters.forger import Epoch, Script, honest, honest_block, signed
from tests.simulation.clusters.forgeries import FORGERIES
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.clusters.world import NetworkWorld
from tests.simulation.faults import Faults
from tests.simulation.harness import first_disks
from tests.simulation.tokens import token_traffic
from tests.simulation.traffic import draw_splits

SEEDS = amount("NETWORK_SEEDS", 8, quick=1)
ROUGH = Faults(loss=0.02, repetition=0.1, delay_ms_max=20, crash=0.002, power_cut=0.5)


@pytest.mark.parametrize("seed", range(1, SEEDS + 1))
@pytest.mark.quick(promise="anybody can check it")
def test_followers_show_the_producers_blocks_despite_crashes_splits_and_handovers(seed):
    assert NetworkWorld(seed).run().acknowledged > 0


@pytest.mark.parametrize("seed", range(1, (SEEDS + 1) // 2 + 1))
@pytest.mark.quick(promise="anybody can check it")
def test_followers_show_the_producers_blocks_with_a_token_whose_rows_are_on_all_shards(seed):
    assert (
        NetworkWorld(seed, traffic=token_traffic(Random(seed), draw_splits(seed)))
        .run()
        .acknowledged
        > 0
    )


def honest_blocks(stop=None, *, is_old=False):
    stop = stop or len(honest(is_old=is_old).checker.roots)
    return [honest_block(number, is_old=is_old) for number in range(1, stop)]


def judged(evidence):
    """What a node of the honest chain makes of a file."""
    world = honest()
    shards = {each: process.disk for each, process in world.shards.items()}
    judge = EvidenceChecker(
        world.genesis, world.master.disk, shards, lambda _: MemoryStore(), untracked
    )
    return judge.check(Evidence.decode(evidence.encode()))


def forged(name, *, is_old=False):
    """The honest blocks up to the first epoch that the forgery can use, and that one as it is forged."""
    for number in range(1, len(honest(is_old=is_old).checker.roots)):
        epoch = Epoch(number, is_old=is_old)
        if epoch.blocks and (root := FORGERIES[name][0](epoch)):
            assert root.hash != epoch.honest.hash
            return [
                *honest_blocks(number, is_old=is_old),
                signed(root, [epoch.blocks[each].body for each in root.participants]),
            ]
    pytest.fail(f"no epoch has what {name!r} needs")


@pytest.mark.parametrize("name", FORGERIES)
def test_a_forgery_is_caught_by_name_and_proved_to_another_node(name):
    blocks, simulation = forged(name), NetworkSimulation(honest().genesis, len(name), ROUGH)
    Script(simulation, "liar", blocks)
    node = Cluster(simulation, "B", ["liar"]).node
    simulation.run(lambda: node.evidence)
    simulation.run_for(3_000)
    assert re.search(FORGERIES[name][1], node.evidence.reason), node.evidence.reason
    assert node.chain.head_number() == len(blocks) - 1 == node.evidence.block - 1
    assert blocks[-1].root not in simulation.shown_blocks
    assert judged(node.evidence) == node.evidence


def follow_old(name):
    """A follower of a chain of revision 0, once it has the forged block or has refused it."""
    blocks, simulation = forged(name, is_old=True), NetworkSimulation(honest().genesis)
    assert blocks[-1].root.rules.revision == 0
    Script(simulation, "old", blocks)
    node = Cluster(simulation, "B", ["old"]).node
    simulation.run(lambda: node.evidence or node.chain.head_number() == len(blocks))
    return node


def test_under_revision_0_a_call_may_be_given_up_but_a_payment_may_not():
    assert not (evidence := follow_old("a call that is given up").evidence), str(evidence)
    assert "but runs no code" in follow_old("a payment that is given up").evidence.reason


def test_there_are_more_than_twenty_forgeries():
    assert len(FORGERIES) > 20


@pytest.mark.parametrize(
    "error", [ExecutionFault("no arena"), MemoryError(), KeyError(7), InvariantBroken("a bug")]
)
def test_a_fault_of_the_node_makes_no_block_invalid(monkeypatch, error):
    block = next(each for each in honest_blocks() if each.root.header.gas_used)
    evidence, world = invalid_block(honest().genesis, [block], "it is said to be wrong"), honest()
    shards = {each: process.disk for each, process in world.shards.items()}
    findings = Findings()
    replay = ClusterReplay(
        world.genesis, world.node.chain, shards, lambda _: MemoryStore(), findings, 0
    )
    monkeypatch.setattr(BlockDraft, "include", Mock(side_effect=error))
    reason = f"failed to execute block {block.root.number}, which may well be valid"
    with pytest.raises(ExecutionFault, match=reason):
        judged(evidence)
    with pytest.raises(ExecutionFault, match=reason):
        list(map(replay.follow, world.checker.roots[1:], world.checker.roots, strict=False))
    assert findings.count == 0


def test_a_later_revision_stops_a_follower_and_proves_nothing():
    blocks, simulation, epoch = honest_blocks(3), NetworkSimulation(honest().genesis), Epoch(3)
    rules = epoch.honest.rules.revised(3, LATEST_REVISION + 1)
    blocks.append(signed(epoch.with_fields(rules=rules), honest_block(3).bodies))
    Script(simulation, "newer", blocks)
    node = Cluster(simulation, "B", ["newer"]).node
    simulation.run(lambda: node.complaints and node.chain.head_number() == 2)
    simulation.run_for(5_000)
    assert "this node must be upgraded" in node.follower.status(simulation.now_ms).trouble
    assert (node.evidence, node.chain.head_number()) == (None, 2)
    with pytest.raises(Unavailable, match="this node must be upgraded"):
        judged(invalid_block(honest().genesis, blocks[2:], "it is said to be wrong"))


def test_a_follower_waits_with_the_latest_revision_until_all_its_processes_know_it():
    simulation, (root, shards) = NetworkSimulation(honest().genesis), first_disks(honest().genesis)
    root.write(term_batch(1), sync=True)
    Script(simulation, "A", honest_blocks(3))
    cluster = Cluster(simulation, "B", ["A"], disks=(root, shards))
    simulation.run_for(5_000)
    assert "with all its processes" in cluster.node.follower.status(simulation.now_ms).trouble
    assert cluster.node.chain.head_number() == 0
    cluster.master.step(AllUpgraded())
    simulation.run(lambda: cluster.node.chain.head_number() == 2)


def test_an_honest_block_is_no_evidence():
    for block in honest_blocks(5):
        with pytest.raises(Rejected, match=f"block {block.root.number} is valid"):
            judged(invalid_block(honest().genesis, [block], "it is said to be wrong"))


def test_a_forgery_that_a_stranger_has_signed_is_no_evidence():
    *_, block = forged("a larger supply")
    with pytest.raises(Rejected, match="but the producer is"):
        judged(invalid_block(honest().genesis, [signed(block.root, block.bodies, "stranger")], ""))


@pytest.mark.parametrize(
    "sources", [["first", "second"], ["first"]], ids=["two sources", "one source"]
)
def test_two_signed_blocks_of_one_number_are_caught(sources):
    simulation, blocks = NetworkSimulation(honest().genesis), honest_blocks(3)
    other = [blocks[0], signed(Epoch(2).with_fields(timestamp=10**6), blocks[1].bodies)]
    first, second = Script(simulation, "first", blocks), Script(simulation, "second", [])
    node = Cluster(simulation, "B", sources).node
    simulation.run(lambda: node.chain.head_number() == 2)
    (second if "second" in sources else first).blocks = other
    simulation.run(lambda: node.evidence)
    assert str(node.evidence) == f"the producer 0x{address_of('A').hex()} has signed two blocks 2"
    assert node.chain.head() == blocks[1].root
    assert judged(node.evidence) == node.evidence


def _in_first_body(change):
    def tamper(batch):
        bodies = [list(each) for each in batch.bodies]
        bodies[0][:1] = change(bodies[0][0])
        return with_values(batch, bodies=bodies)

    return tamper


def _in_root(index, **fields):
    def tamper(batch):
        roots = list(batch.roots)
        roots[index] = replace(RootBlock.decode(roots[index]), **fields).encode()
        return with_values(batch, roots=roots)

    return tamper


def _signed_by_a_stranger(batch):
    block = honest_block(len(batch.roots))
    return with_values(batch, signature=signed(block.root, (), "stranger").signature.encode())


RUBBISH = {
    "a changed body": (
        _in_first_body(lambda body: [body[:-3] + b"\1" + body[-2:]]),
        "doesn't fit its header",
    ),
    "a missing body": (_in_first_body(lambda _: []), "too few"),
    "another supply": (_in_root(0, supply=1), "doesn't fit its state root"),
    "other participants": (_in_root(0, participants=()), "other participants"),
    "another demand within": (_in_root(0, demand=Demand.UNMET), "than its successor shows"),
    "another demand at the end": (_in_root(-1, demand=Demand.UNMET), "than was signed"),
    "a block left out": (
        lambda it: with_values(it, roots=it.roots[1:], bodies=it.bodies[1:]),
        "doesn't follow",
    ),
    "a block cut off": (lambda it: with_values(it, roots=it.roots[:1]), "for another block"),
    "a stranger's signature": (_signed_by_a_stranger, "but the producer is"),
    "no signature": (lambda it: with_values(it, signature=b""), "signature must have 106 bytes"),
}


@pytest.mark.parametrize("name", RUBBISH)
def test_rubbish_only_costs_its_source_the_turn(name):
    (tamper, reason), simulation, blocks = (
        RUBBISH[name],
        NetworkSimulation(honest().genesis),
        honest_blocks(5),
    )
    Script(simulation, "vandal", blocks, tamper)
    Script(simulation, "honest", blocks)
    node = Cluster(simulation, "B", ["vandal", "honest"]).node
    simulation.run(lambda: node.chain.head_number() == 4)
    assert reason in node.complaints[0]
    assert node.evidence is None


def test_a_source_that_stays_behind_is_replaced():
    simulation, blocks = NetworkSimulation(honest().genesis), honest_blocks(5)
    Script(simulation, "stale", blocks[:1])
    Script(simulation, "honest", blocks)
    node = Cluster(simulation, "B", ["stale", "honest"]).node
    simulation.run(lambda: node.chain.head_number() == 4, limit_ms=6_000)


def test_a_follower_that_waits_for_a_block_from_the_future_can_be_appointed():
    simulation, blocks = NetworkSimulation(honest().genesis), honest_blocks(3)
    future = signed(Epoch(3).with_fields(timestamp=2**40), honest_block(3).bodies)
    source, heir = Script(simulation, "lost", blocks), Cluster(simulation, "B", ["lost"])
    simulation.run(lambda: heir.has_applied(blocks[-1].root))
    machine, head = heir.master.machine, blocks[-1].root
    source.blocks.append(future)
    simulation.run(lambda: machine.importer.early)
    assert machine.clock.status(simulation.now_ms).chain_ms == 1_000 * future.root.header.timestamp
    with pytest.raises(Rejected, match="has block 3, which this one lacks"):
        machine.role.check_loses_nothing(head, ())
    with pytest.raises(Rejected, match="the producer still answers"):
        machine.role.check_loses_nothing(head, heir.node.status.sources)
    signature = sign_hash(hash_message(machine.role.appointment(head).encode()), key_of("owner"))
    heir.master.do(lambda it: it.request(simulation.now_ms, it.role.appoint, head, signature))
    assert heir.node.status.trouble == ""
    simulation.run(lambda: heir.node.chain.head_number() == 3)
    assert heir.node.chain.head().header.timestamp < future.root.header.timestamp


def test_an_appointed_producer_tells_the_deposed_one_as_soon_as_it_has_its_first_block():
    simulation = NetworkSimulation(honest().genesis)
    old, heir = Cluster(simulation, "A", []), Cluster(simulation, "B", ["A"])
    simulation.run_for(1_000)
    machine = heir.master.machine
    text = machine.role.appointment(machine.head)
    signature = sign_hash(hash_message(text.encode()), key_of("owner"))
    # It asks its source once before the block is written.
    simulation.faults = Faults(disk_ms_max=300)
    heir.master.do(lambda it: it.request(simulation.now_ms, it.role.appoint, it.head, signature))
    simulation.run(lambda: machine.role.appointed is None)
    simulation.run(lambda: old.master.machine.role.follows, limit_ms=1_000)


def test_the_owner_appoints_a_follower_and_the_others_follow_that_one():
    simulation, blocks = NetworkSimulation(honest().genesis), honest_blocks(4)
    Script(simulation, "lost", blocks)
    heir, other = Cluster(simulation, "B", ["lost"]), Cluster(simulation, "C", ["lost", "B"])
    simulation.run(
        lambda: heir.has_applied(blocks[-1].root) and other.has_applied(blocks[-1].root)
    )
    machine, head = heir.master.machine, blocks[-1].root

    def appoint(name, number=head.number):
        text = appointment_text(simulation.genesis, number, head.hash, address_of("B"))
        signature = sign_hash(hash_message(text.encode()), key_of(name))
        heir.master.do(
            lambda _: machine.request(simulation.now_ms, machine.role.appoint, head, signature)
        )

    for wrong in (("A",), ("B",), ("owner", 2)):
        with pytest.raises(Rejected, match="not the signature of the owner"):
            appoint(*wrong)
    appoint("owner")
    simulation.run(lambda: other.node.chain.head_number() > head.number)
    assert other.node.chain.require(head.number + 1).rules.producer == address_of("B")
    assert not machine.role.follows
    assert other.node.complaints == []
