"""No scheduled change holds against the members' will."""

from types import SimpleNamespace

import pytest

from quarkparsec.chain.members.scheduling import scheduled
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.views.rules import member_view
from quarkparsec.primitives.effects import Effects
from quarkparsec.root.importing.importer import find_root_block_error
from quarkparsec.root.importing.successor import check_successor, plan_of
from quarkparsec.root.rule_changes import RuleChanges
from tests.root.idle_chain import IdleChain
from tests.simulation.clusters.consortium import members_named, with_approvers

PRODUCER, THIEF, HEIR = (bytes([each]) * 20 for each in (1, 2, 3))
BANKS = {"members": members_named(*"abc"), "threshold": 2}
ALONE = ChainRules(1, "prague", 10**7, 10**7, PRODUCER, producer=PRODUCER, revision=5)
COMING = RuleChange(4, **BANKS)
SIGNERS = [
    {"members": members_named("thief"), "threshold": 1},
    {"threshold": 3},
    {"producer": THIEF},
]
OTHERS = [{"gas_limit": 40_000_000}, {"coinbase": THIEF}, {"senders": frozenset({THIEF})}]


def chain(count, changes, revision, **fields):
    return IdleChain(count, changes, revision, producer=f"0x{PRODUCER.hex()}", **fields)


def faults(made):
    found = {
        it.number: find_root_block_error(made.genesis, it, made.blocks[it.number - 1])
        for it in made.blocks[1:]
    }
    return {number: fault for number, fault in found.items() if fault}


@pytest.mark.parametrize("values", SIGNERS + OTHERS, ids=" ".join)
@pytest.mark.parametrize("revision", [4, 5])
def test_a_producer_schedules_nothing_beyond_the_first_members_in_either_order(values, revision):
    rules, later = ALONE._replace(revision=revision), RuleChange(6, **values)
    with pytest.raises(Rejected, match="has members from block 4 on"):
        scheduled(rules, (COMING,), later)
    assert scheduled(rules, (later,), COMING) == (COMING,)
    assert scheduled(rules, (COMING,), later._replace(block=4)) == (COMING._replace(**values),)


@pytest.mark.parametrize("values", [*SIGNERS, {"next_revision": 5}, *OTHERS], ids=" ".join)
@pytest.mark.parametrize("revision", [4, 5])
def test_a_follower_refuses_what_the_first_members_would_inherit(values, revision):
    found = faults(chain(7, [(4, BANKS), (6, values)], revision))
    if revision == 4:  # valid, but see tests/root/members/test_attester_inherited.py
        assert found == {}
    else:
        assert list(found) == [3]
        assert "without the members' approval" in found[3]


@pytest.mark.parametrize(("revision", "count"), [(4, 0), (5, 1)])
def test_an_audit_passes_whatever_release_0_9_has_scheduled(revision, count):
    made, found = chain(3, [(4, BANKS), (6, SIGNERS[0])], revision), []
    check_successor(made.blocks[3], made.blocks[2], made.genesis, found.append)
    assert len(found) == count


@pytest.mark.parametrize(("head", "kept"), [(1, [4]), (2, [4]), (3, [6]), (4, [6])])
def test_an_upgraded_producer_withdraws_such_a_change_until_the_members_have_come(head, kept):
    made = chain(head, [(4, BANKS), (6, OTHERS[0])], 4)
    changes = RuleChanges(made.genesis, made.store, SimpleNamespace(appointed=None), Effects())
    upcoming = changes.record(made.blocks[-1], plan_of(made.following(), made.blocks[-1]))
    assert [each.block for each in upcoming] == kept


def test_from_revision_5_on_an_approved_producer_withdraws_the_later_ones():
    rules, now = ALONE._replace(**BANKS), RuleChange(4, producer=HEIR)
    later = RuleChange(9, coinbase=HEIR, producer=THIEF)
    assert scheduled(rules, (later,), now) == (now, RuleChange(9, coinbase=HEIR))
    assert scheduled(rules._replace(revision=4), (later,), now) == (now, later)


@pytest.mark.parametrize(
    "values",
    [{"members": with_approvers(*"abc")}, {"expires": 1}, {"direct_mints": False}],
    ids=" ".join,
)
def test_a_block_of_revision_4_records_nothing_that_its_release_cannot_read(values):
    rules = ALONE._replace(revision=4, **BANKS)
    with pytest.raises(Rejected, match="need revision 5"):
        scheduled(rules, (RuleChange(4, next_revision=5),), RuleChange(9, **values))


def test_a_genesis_file_with_an_approver_has_another_hash_and_needs_revision_5():
    members = list(map(member_view, with_approvers("a")))
    plain = chain(0, (), 5, members=list(map(member_view, members_named("a"))))
    made = chain(1, (), 5, members=members)
    assert (faults(made), made.genesis.hash == plain.genesis.hash) == ({}, False)
    assert faults(chain(1, (), 4, members=members)) == {
        1: "approvers need revision 5 of the rules"
    }
