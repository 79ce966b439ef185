"""What the manual promises members about their rules, their keys and their blocks, in simulated networks."""

import re
from itertools import combinations
from types import SimpleNamespace

import pytest

from cluster import ROOT
from cluster.commands.allow_lists import withdrawals
from cluster.network.attesting import Attesting
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.rules import RuleChange, check_change
from quarkparsec.errors import Rejected
from quarkparsec.root.members.certificates import CHECKPOINT_BLOCKS
from tests.simulation.clusters.consortium import Consortium, genesis_with, members_named
from tests.simulation.clusters.node import address_of

PAGE = "".join(
    (ROOT / "docs" / part / "members.md").read_text() for part in ("concepts", "reference")
)
RULES = genesis_with("abc", 2).rules.revised(1)


def head_of(run, name="A"):
    return run.nodes[name].chain.head_number()


def test_the_table_of_thresholds_and_the_distance_of_checkpoints_are_right():
    rows = re.findall(r"\| (\d) \| (\d) \| (\d) \| (\d) \|", PAGE)
    assert rows
    for count, threshold, liars, lost in (map(int, row) for row in rows):
        members = members_named(*map(str, range(count)))
        groups = list(map(set, combinations(members, threshold)))
        assert Quorum(members, threshold).find_error() is None
        assert min(len(groups[0] & each) for each in groups) == liars + 1
        assert count - lost == threshold
    assert f"every {CHECKPOINT_BLOCKS:,}th block" in PAGE


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ({"members": ()}, "can't lose them all"),
        ({"owner": address_of("o")}, "can't have an owner"),
        ({"producer": address_of("a")}, "must not be a member's"),
        ({"members": members_named("A", "b")}, "must not be a member's"),
        ({"members": members_named("x" * 33, "b")}, "label has"),
    ],
)
def test_a_chain_with_members_refuses_a_change(values, reason):
    with pytest.raises(Rejected, match=reason):
        check_change(RULES, RuleChange(5, **values))


def test_up_to_64_members_take_the_owners_place_if_there_is_a_producer():
    members = members_named(*(f"Bank_a-b. {number:022}" for number in range(64)))
    change, before = (
        RuleChange(5, members=members, threshold=33),
        RULES._replace(members=(), threshold=0),
    )
    check_change(before, change)
    assert before._replace(owner=address_of("o")).changed(change).owner is None
    with pytest.raises(Rejected, match="without a producer"):
        check_change(before._replace(producer=None), change)


def test_the_command_names_the_scheduled_members_that_a_change_withdraws():
    scheduled = [{"atBlock": hex(block), "members": []} for block in (3, 9)]
    (note,) = withdrawals({"threshold": 3}, 5, scheduled)
    assert note.endswith("withdraws the members that were scheduled for block 9")


@pytest.mark.slow
def test_a_key_in_the_producers_cluster_signs_only_what_another_member_has_signed():
    run = Consortium(0, (3, 2), liars=2)
    run.add_key("A", "L0")
    run.run(lambda: run.finalized("A") > 2)
    run.connect("M0", "M0")
    run.run_for(4_000)
    own, other = (max(run.signed[address_of(name)])[0] for name in ("L0", "M0"))
    assert own <= other < head_of(run) - 4
    assert run.nodes["A"].machine.role.certifier.certificates.last_prunable <= run.finalized("A")


@pytest.mark.slow
def test_a_producer_stops_when_it_is_shown_the_certificate_of_a_block_that_it_lacks():
    run = Consortium(0, (3, 2), liars=3)
    run.steal()
    run.run_for(500)
    for name in ("L0", "L1"):
        run.lie(name, "thief", "A")
    run.run_for(1_000)
    head = head_of(run)
    run.run_for(3_000)
    assert head_of(run) == head
    assert run.nodes["A"].machine.role.certifier.lost_from


@pytest.mark.parametrize(("is_syncing", "trouble"), [(True, ""), (False, "no source answers")])
def test_a_key_cannot_begin_on_a_follower_that_may_be_behind(is_syncing, trouble):
    status = SimpleNamespace(follows=True, is_syncing=is_syncing, trouble=trouble)
    machine = SimpleNamespace(importer=SimpleNamespace(held=None))
    with pytest.raises(Rejected, match="may lack blocks"):
        Attesting.begin(SimpleNamespace(_machine=machine), address_of("a"), status)


@pytest.mark.slow
def test_the_producer_alone_splits_the_shards_and_the_members_follow_and_certify():
    run = Consortium(0, (3, 2))
    with pytest.raises(Rejected, match="follow"):
        run.nodes["M0"].machine.reshard(run.now_ms, 2)
    run.clusters["A"].master.do(lambda it: it.reshard(run.now_ms, 2))
    run.run(lambda: run.nodes["A"].chain.head().shard_count == 2)
    split = head_of(run)
    run.run(lambda: all(run.finalized(name) > split for name in run.clusters))
    assert [len(each.shards) for each in run.clusters.values()] == [2] * 4
    assert run.nodes["A"].chain.head().rules.proposals == 0
