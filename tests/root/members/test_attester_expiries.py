"""The producer records no expired proposal, and a member doesn't sign a block that may be backdated."""

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.root.members import attester
from tests.simulation.clusters.consortium import Consortium
from tests.simulation.clusters.node import address_of

BOTH = "M0", "M1"


def propose(run, after_s):
    expires = run.nodes["A"].machine.head.header.timestamp + after_s
    run.change_rules("A", BOTH, code_size_limit=30_000, expires=expires)


def test_the_producer_refuses_an_expired_proposal():
    with pytest.raises(Rejected, match="the proposal expired at 19"):
        propose(Consortium(0, (3, 2)), 0)


def test_a_proposal_that_expires_while_it_waits_for_its_block_is_dropped():
    run = Consortium(0, (3, 2))
    machine = run.nodes["A"].machine
    machine._schedule.next_plan = lambda *_: None
    run.run_for(500)
    head = machine.head.number
    propose(run, 3)
    run.run_for(4_000)
    del machine._schedule.next_plan
    run.run(lambda: run.finalized("A") > head + 1)
    assert machine.head.rules.proposals == 0


@pytest.mark.parametrize("is_late", [False, True])
def test_a_member_signs_a_late_proposal_only_if_it_is_accepted_or_certified(is_late, monkeypatch):
    monkeypatch.setattr(attester, "GRACE_S", -60 if is_late else 0)
    run = Consortium(0, (3, 2))
    number, third = run.nodes["A"].machine.last_block.number + 1, run.nodes["M2"].machine.role
    propose(run, 60)
    run.run_for(3_000)
    assert (run.finalized("A") < number) == is_late
    assert ("may be backdated" in (third.attester.obstacle(address_of("M2")) or "")) == is_late
    for name in BOTH:
        run.add_key(name, name, number)
    run.run(lambda: max(run.signed[address_of("M2")])[0] > number)
