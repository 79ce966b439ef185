"""Certificates in simulated networks: how soon they come, who is missing, and which are kept."""

import pytest

from quarkparsec.chain.members.attestations import Attestation, Statement
from quarkparsec.chain.rules import RuleChange
from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.members import certificates, certifier
from quarkparsec.root.members.answers import certification
from quarkparsec.root.members.certifier import MISSING_AFTER_MS
from quarkparsec.root.store import CERTIFIED_ROW
from tests.simulation.clusters.consortium import Consortium, members_named
from tests.simulation.clusters.node import address_of


def missing_at(run, name, duration_ms):
    """Who a cluster says is missing after some time."""
    role = run.nodes[name].machine.role
    for _ in range(duration_ms // 200):
        run.run_for(200)
        status = certification(run.now_ms, role.certifier, role.attester)
    return sorted(each.label for each in status.members if each.is_missing)


def away(run, *names):
    for name in names:
        run.connect(name, name)


@pytest.mark.slow
def test_every_cluster_finalizes_a_block_within_a_second():
    run = Consortium(0, (3, 2))
    run.run_for(3_000)
    head = run.nodes["A"].chain.head_number()
    run.run(lambda: all(run.finalized(name) >= head for name in run.clusters), limit_ms=1_000)
    assert missing_at(run, "M0", 2 * MISSING_AFTER_MS) == []


@pytest.mark.slow
def test_without_enough_members_blocks_go_on_and_those_are_named():
    run = Consortium(0, (3, 2))
    away(run, "M1", "M2")
    run.run_for(1_000)
    finalized = run.finalized("A")
    assert missing_at(run, "A", 2 * MISSING_AFTER_MS) == ["M1", "M2"]
    assert run.finalized("A") == finalized < run.nodes["A"].chain.head_number() - 10
    with pytest.raises(Rejected, match="too many are missing"):
        run.nodes["A"].machine.role.certifier.check_can_change_members(run.now_ms)
    run.connect("M1", "A")
    assert missing_at(run, "A", 2 * MISSING_AFTER_MS) == ["M2"]
    assert run.finalized("A") > finalized + 10


@pytest.mark.slow
def test_each_checkpoint_has_a_certificate_although_the_members_were_away(monkeypatch):
    for module in (certificates, certifier):
        monkeypatch.setattr(module, "CHECKPOINT_BLOCKS", 8)
    run = Consortium(0, (3, 2))
    away(run, *run.honest)
    run.run(lambda: run.nodes["A"].chain.head_number() > 34)
    for name in run.honest:
        run.connect(name, "A")
    run.run(lambda: all(run.finalized(name) > 34 for name in run.clusters))
    for node in run.nodes.values():
        stored = node.machine.role.certifier.certificates
        assert [stored.from_block(each).number for each in (7, 9, 17, 32)] == [8, 16, 24, 32]


def test_new_members_certify_once_the_former_ones_have_certified_their_last_block():
    run = Consortium(0, (3, 2))
    run.add_member("N0", "A")
    run.change_rules("A", ("M0", "M1"), members=members_named("N0"), threshold=1)
    run.run_for(3_000)
    stored = run.nodes["A"].machine.role.certifier.certificates
    (change,) = stored.authority.changes
    stored.of_boundary(change.number).check(run.genesis.hash, run.genesis.rules.quorum)
    stored.last.check(run.genesis.hash, change.quorum)


def test_a_change_without_signatures_is_refused():
    run = Consortium(0, (3, 2))
    with pytest.raises(Rejected, match="2 of this chain's members must approve"):
        run.nodes["A"].machine.change_rules(run.now_ms, RuleChange(0, code_size_limit=30_000))


def test_a_new_revision_waits_for_the_members_approval(monkeypatch):
    run = Consortium(0, (3, 2))
    present = run.nodes["A"].chain.head().rules.revision
    for module in ("chain.rules", "root.rule_changes"):
        monkeypatch.setattr(f"quarkparsec.{module}.LATEST_REVISION", present + 1)
    monkeypatch.setattr("quarkparsec.chain.rules.ChainRules.revised.__defaults__", (present + 1,))
    monkeypatch.setattr("quarkparsec.chain.rules.data_format_of", lambda _: 10)
    run.run_for(2_000)
    assert run.nodes["A"].chain.head().rules.revision == present
    run.change_rules("A", ("M0", "M1"), next_revision=present + 1)
    run.run(lambda: run.nodes["M0"].chain.head().rules.revision == present + 1)


@pytest.mark.slow
def test_a_member_whose_key_is_gone_says_so():
    run = Consortium(0, (3, 2))
    run.nodes["M0"].member_keys = {}
    assert missing_at(run, "M0", 2 * MISSING_AFTER_MS) == ["M0"]
    role = run.nodes["M0"].machine.role
    assert "is missing" in certification(run.now_ms, role.certifier, role.attester).trouble


def show_made_up(run, name, member, number):
    shown = Attestation(Statement(0, number, bytes(32)), bytes(65)), address_of(member)
    run.nodes[name].machine.role.certifier.take([shown], is_for_sources=False)


@pytest.mark.slow
def test_a_signature_of_a_made_up_block_is_no_sign_of_life():
    run = Consortium(0, (3, 2))
    away(run, *run.honest)
    run.run_for(1_000)
    before = run.nodes["A"].chain.head_number()
    run.add_key("A", "M0")
    for name in ("M1", "M2"):
        show_made_up(run, "A", name, 10**6)
    assert missing_at(run, "A", 2 * MISSING_AFTER_MS) == ["M0", "M1", "M2"]
    assert all(number <= before for number, _ in run.signed.get(address_of("M0"), ()))
    with pytest.raises(Rejected, match="too many are missing"):
        run.nodes["A"].machine.role.certifier.check_can_change_members(run.now_ms)


def test_a_follower_that_is_behind_calls_nobody_missing_who_may_have_signed_a_real_block():
    run = Consortium(0, (3, 2))
    run.run_for(1_000)
    away(run, "M0")
    found = run.nodes["M0"].machine.role.certifier
    found.source_head = found.head + 5
    show_made_up(run, "M0", "M1", found.head + 5)
    show_made_up(run, "M0", "M2", found.head + 6)
    found.progress(0)
    missing = {each.label: each.is_missing for each in found.progress(MISSING_AFTER_MS)}
    assert (missing["M1"], missing["M2"]) == (None, True)


def test_synced_writes_alone_give_a_standby_the_certificate_that_shards_are_told_of(monkeypatch):
    run, standby = Consortium(0, (3, 2)), MemoryStore()
    machine, persist = run.nodes["A"].machine, Effects.persist

    def logged(effects, batch, *, sync):
        if sync and effects is machine._effects:
            standby.write(batch, sync=True)
        return persist(effects, batch, sync=sync)

    monkeypatch.setattr(Effects, "persist", logged)
    goal = machine.head.number + 1
    run.run(lambda: machine.role.certifier.durably_certified > goal)
    assert standby.get(CERTIFIED_ROW) == run.clusters["A"].master.disk.get(CERTIFIED_ROW)
