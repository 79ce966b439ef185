"""A follower refuses each change of rules that the members haven't approved, and proves that to another node."""

import re
from dataclasses import replace
from functools import cache

import pytest

from quarkparsec.chain.commitments import root_state_root
from quarkparsec.chain.members.proposals import Proposal
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.rules import LATEST_REVISION, RuleChange
from quarkparsec.chain.signed import appointment_text
from quarkparsec.maintenance.audit.accusations import EvidenceChecker
from quarkparsec.network.evidence import Evidence
from quarkparsec.primitives.progress import untracked
from quarkparsec.primitives.store import MemoryStore
from tests.simulation.clusters.cluster import Cluster, NetworkSimulation
from tests.simulation.clusters.consortium import (
    Consortium,
    members_named,
    signed_by,
    with_approvers,
)
from tests.simulation.clusters.forger import Script
from tests.simulation.clusters.node import address_of

THIEF = address_of("thief")
PAID = RuleChange(0, coinbase=THIEF)
BOTH = "M0", "M1"


@cache
def honest():
    """A run with two approved changes, of which the second still waits for its block. M2 has an approver."""
    members = tuple(sorted(members_named(*BOTH) + with_approvers("M2")))
    run = Consortium(0, (3, 2), members=members)
    run.change_rules("A", BOTH, coinbase=THIEF)
    run.run_for(2_000)
    run.change_rules("A", BOTH, block=1_000, code_size_limit=30_000)
    run.run_for(3_000)
    return run


def last():
    return honest().nodes["A"].chain.head()


def approving(change, signers=BOTH, *, text=None, **proposal):
    """The last block's upcoming changes, if it records this one with these signatures."""
    block = last()
    text = text or Proposal.after(honest().genesis.hash, block.rules, change)._replace(**proposal)
    approval = change._replace(signatures=signed_by(signers, str(text))).encode()
    return {
        "upcoming": (
            change._replace(block=block.number + 1, expires=None, approval=approval),
            *block.upcoming,
        )
    }


def unapproved(**values):
    return {"upcoming": (RuleChange(last().number + 1, **values), *last().upcoming)}


def with_rules(**values):
    return {"rules": last().rules._replace(**values)}


def appointed(signers, quorum=None, named=None):
    """The producer has a new tenure. `quorum`: its members; `named`: those of the text that is signed."""
    block, producer = last(), address_of("A")
    parent = block.number - 1, block.header.parent_hash
    text = appointment_text(honest().genesis, *parent, producer, 1, named)
    rules = block.rules.appointed(block.number, producer, signed_by(signers, text), quorum)
    return {"rules": rules, "upcoming": ()}


def smuggled():
    first, *others = approving(LIMIT)["upcoming"]
    return {"upcoming": (first._replace(producer=THIEF), *others)}


def expiring(after_s):
    return LIMIT._replace(expires=last().header.timestamp + after_s)


def proposed(change):
    return Proposal.after(honest().genesis.hash, last().rules, change)


LIMIT = RuleChange(0, transaction_gas_limit=100_000)
OWN = Quorum(members_named("T0"), 1)
NONE, NO_MEMBERS, UNRECORDED = "without the members' approval", "is no member's", "aren't those"

FORGERIES = {
    "another limit": (lambda: unapproved(transaction_gas_limit=100_000), NONE),
    "another producer": (lambda: unapproved(producer=THIEF), NONE),
    "other members": (lambda: unapproved(members=OWN.members, threshold=1), NONE),
    "a higher threshold": (lambda: unapproved(threshold=3), NONE),
    "a refill of the reserve": (lambda: unapproved(reserve_refills=1), NONE),
    "an admin of roles": (lambda: unapproved(role_admins=frozenset({THIEF})), NONE),
    "roles for senders": (
        lambda: unapproved(sender_roles=True, role_admins=frozenset({THIEF})),
        NONE,
    ),
    "a withdrawn change": (lambda: {"upcoming": ()}, NONE),
    "a further value beside an approved one": (smuggled, NONE),
    "one signature too few": (lambda: approving(LIMIT, ["M0"]), "only 1 did"),
    "one signature twice": (lambda: approving(LIMIT, ["M0", "M0"]), "has signed twice"),
    "the producer's signature": (lambda: approving(LIMIT, ["M0", "A"]), NO_MEMBERS),
    "an approval for another chain": (
        lambda: approving(LIMIT, genesis_hash=b"\7" * 32),
        NO_MEMBERS,
    ),
    "an approval that has been used": (lambda: approving(PAID, number=1), NO_MEMBERS),
    "an approval of another change": (
        lambda: approving(LIMIT, text=proposed(PAID)),
        NO_MEMBERS,
    ),
    "a postponed change": (
        lambda: {"upcoming": (last().upcoming[0]._replace(block=2_000),)},
        NONE,
    ),
    "an altered change": (
        lambda: {"upcoming": (last().upcoming[0]._replace(code_size_limit=40_000),)},
        NONE,
    ),
    "a scheduled revision": (lambda: unapproved(next_revision=LATEST_REVISION), NONE),
    "a dropped approver": (lambda: unapproved(members=members_named(*BOTH, "M2")), NONE),
    "an appointment that keeps the schedule": (lambda: {"rules": appointed(BOTH)["rules"]}, NONE),
    "an approval by a key for blocks": (
        lambda: approving(LIMIT, ["M0", "M2"]),
        "needs its key for approvals",
    ),
    "an appointment by a key for blocks": (
        lambda: appointed(["M0", "M2"]),
        "needs its key for approvals",
    ),
    "an appointment with an approver that wasn't named": (
        lambda: appointed(BOTH, Quorum(with_approvers("T0"), 1), OWN),
        "haven't appointed",
    ),
    "an expired approval": (lambda: approving(expiring(0)), "the proposal expired at"),
    "an approval without its expiry": (
        lambda: approving(LIMIT, text=proposed(expiring(0))),
        NO_MEMBERS,
    ),
    "an expiry that is no date": (
        lambda: approving(expiring(2**60), text="any"),
        "years 1970 to 9999",
    ),
    "a lower count of proposals": (lambda: with_rules(proposals=0), UNRECORDED),
    "members that nobody recorded": (
        lambda: with_rules(members=OWN.members, threshold=1),
        UNRECORDED,
    ),
    "a later start of the members": (lambda: with_rules(members_since=2), UNRECORDED),
    "roles that nobody recorded": (lambda: with_rules(deployer_roles=True), UNRECORDED),
    "an appointment by one member": (lambda: appointed(["M0"]), "haven't appointed"),
    "an appointment with members that weren't named": (
        lambda: appointed(BOTH, OWN),
        "haven't appointed",
    ),
    "an appointment by the members that it names": (
        lambda: appointed(["T0"], OWN, OWN),
        "haven't appointed",
    ),
}


def follow(fields):
    """A follower that is given the last block with these fields, once it has taken or refused it."""
    genesis, chain = honest().genesis, honest().nodes["A"].chain
    root = replace(last(), **fields)
    state_root = root_state_root(
        root.summaries, root.fees_pending, root.supply, root.rules, root.upcoming
    )
    root = replace(root, header=replace(root.header, state_root=state_root))
    blocks = [*map(chain.require, range(1, root.number)), root]
    simulation = NetworkSimulation(genesis)
    simulation.now_ms = honest().now_ms
    Script(simulation, "A", map(honest().produced, blocks))
    node = Cluster(simulation, "B", ["A"]).node
    simulation.run(lambda: node.evidence or node.chain.head_number() == root.number)
    return node


@pytest.mark.parametrize("name", FORGERIES)
def test_a_forgery_is_caught_by_name_and_proved_to_another_node(name):
    forge, reason = FORGERIES[name]
    evidence, member = follow(forge()).evidence, honest().clusters["M0"]
    assert re.search(reason, evidence.reason), evidence.reason
    shards = {0: member.shards[0].disk}
    judge = EvidenceChecker(
        honest().genesis, member.master.disk, shards, lambda _: MemoryStore(), untracked
    )
    assert judge.check(Evidence.decode(evidence.encode())) == evidence


@pytest.mark.parametrize(
    "fields",
    [
        lambda: approving(LIMIT, sorted(BOTH, key=address_of)),
        lambda: appointed(BOTH),
        lambda: appointed(BOTH, OWN, OWN),
        lambda: approving(expiring(1), sorted(BOTH, key=address_of)),
        lambda: appointed(["M0", "cold M2"]),
    ],
    ids=[
        "a change",
        "an appointment",
        "an appointment with other members",
        "a change in its last second",
        "an appointment by an approver",
    ],
)
def test_the_same_block_is_taken_with_a_true_approval(fields):
    assert follow(fields()).evidence is None
