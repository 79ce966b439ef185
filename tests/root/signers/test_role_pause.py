"""A paused follower imports and signs nothing, in simulated networks."""

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.root.signers.role import StoredRole
from tests.simulation.clusters.consortium import Consortium
from tests.simulation.clusters.node import address_of, key_of

pytestmark = pytest.mark.slow


def pause(run, name, is_paused=True):
    run.clusters[name].master.do(lambda it: it.request(run.now_ms, it.role.pause, is_paused))
    role = run.nodes[name].machine.role
    assert not role.is_pause_settled
    run.run(lambda: role.is_pause_settled)


def test_a_pause_finishes_the_fetched_ranges_and_outlasts_a_power_cut():
    run = Consortium(0, (3, 2))
    run.run_for(1_000)
    node, signed = run.nodes["M0"], run.signed[address_of("M0")]
    run.run(lambda: node.machine.importer.range_count)
    last = node.follower.tip.number
    pause(run, "M0")
    before = set(signed)
    run.run_for(1_500)
    run.connect("M0", "A")
    run.run_for(3_000)
    assert (node.chain.head_number(), set(signed)) == (last, before)
    assert max(before)[0] < last == node.chain.last_signature().number
    assert node.status.is_paused
    assert node.machine.role.certifier.certificates.missed.number > last
    pause(run, "M0", False)
    run.run(lambda: max(signed)[0] > last)


def test_an_appointment_ends_the_pause_and_a_producer_cannot_pause():
    run = Consortium(0, (3, 2))
    for name in ("M1", "M2", "M0"):
        run.run_for(600)
        pause(run, name)
    node = run.nodes["M0"]
    last = node.chain.head_number()
    node.machine.role.keys = {address_of("heir"): key_of("heir")}
    run.appoint("M0", ("M0", "M1"))
    run.run(lambda: node.chain.head_number() > last)
    assert not StoredRole.read(node.cluster.master.disk).is_paused
    with pytest.raises(Rejected, match="only a follower"):
        node.machine.role.pause(True)
