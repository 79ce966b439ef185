"""Within the tolerance of their threshold, a chain's members never finalize two histories.

QUARKPARSEC_NETWORK_SEEDS=2000 runs that many seeds instead of 8.
"""

from contextlib import suppress

import pytest

from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.errors import Rejected
from quarkparsec.maintenance.audit.rewinding import Rewind
from quarkparsec.root.members.attester import Attester, MaySign
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.members.certifier import Certifier
from quarkparsec.root.signers.authority import Authority
from quarkparsec.root.store import ATTESTED_ROW
from tests import plants
from tests.serializability.violation import Violation, require
from tests.settings import amount
from tests.simulation.clusters.consortium import Consortium, forked, members_named
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.faults import Faults

SEEDS = amount("NETWORK_SEEDS", 8, quick=1)


@pytest.mark.parametrize("seed", range(1, SEEDS + 1))
def test_members_that_crash_lie_and_lag_finalize_one_of_two_histories_and_recover(seed):
    Consortium(seed).play()


def crash_after_signing(run, name):
    """Let a member follow the producer until it has signed a block that the thief lacks."""
    thief, signed = run.nodes["thief"].chain, run.signed[address_of(name)]
    run.faults = Faults(disk_ms_max=300)
    run.connect(name, "A")

    def is_foreign(number):
        """The thief may be behind. Waiting for its block of that number would give the member time to store."""
        number = min(number, thief.head_number())
        return thief.hash_of(number) != run.nodes["A"].chain.hash_of(number)

    run.run(lambda: any(is_foreign(number) for number, _ in signed))
    run.connect(name, "thief")
    run.faults = Faults()


def a_member_is_rewound(seed):
    run = forked(seed)
    before = run.nodes["M0"].chain.head_number()
    crash_after_signing(run, "M0")
    run.rewind("M0", before)
    run.run_for(5_000)
    assert "of another history" in run.nodes["M0"].machine.role.attester.obstacle(address_of("M0"))


def a_member_is_restored(seed):
    run = forked(seed)
    run.back_up("M0")
    crash_after_signing(run, "M0")
    run.restore("M0")
    run.run_for(5_000)
    assert run.nodes["M0"].chain.head().hash != run.nodes["A"].chain.head().hash


def the_members_are_split(seed, liars=1):
    """Three of four members must sign. The honest ones follow two histories, and the liars sign both."""
    run = forked(seed, (4, 3), liars)
    for name, source in zip(run.honest, ("thief", "A", "A"), strict=False):
        run.connect(name, source)
    for _ in range(30):
        run.run_for(150)
        for liar in run.liars:
            run.lie(liar, "A", "A")
            run.lie(liar, "thief", "thief")
    assert run.finalized("A") > run.finalized("thief")
    run.lie("L0", "thief", "A")
    run.run_for(1_000)
    run.lie("L0", "A", "A")
    require(run.accused == {"L0"}, "nobody accuses the liar")
    run.recover()


def the_former_members_follow_the_thief(seed):
    """The producer records a change to wholly other members, which the former ones never see."""
    run = forked(seed)
    for name in run.honest:
        run.connect(name, "thief")
    run.change_rules("A", run.honest, members=members_named("N0", "N1", "N2"))
    for name in ("N0", "N1"):
        run.add_member(name, "A")
    run.run_for(8_000)
    assert run.finalized("thief") > run.finalized("A")


def a_follower_knows_a_certificate_but_reaches_only_the_thief(seed):
    run = forked(seed)
    for name in ("M0", "M1"):
        run.connect(name, "A")
    run.run_for(3_000)
    shown = run.nodes["A"].machine.role.certifier.certificates.last.attestations
    run.nodes["M2"].attesting.count([each.encode() for each in shown], is_for_sources=False)
    run.run_for(100)
    run.connect("M2", "thief")
    run.faults = Faults(delay_ms_max=50)
    run.run(lambda: "lacks a certified block" in str(run.nodes["M2"].status.sources))


def the_members_appoint_a_cluster_that_is_behind(seed):
    run = forked(seed)
    for name in ("M0", "M1"):
        run.connect(name, "A")
    run.run_for(3_000)
    run.nodes["M2"].settings = run.nodes["M2"].settings._replace(
        keys={address_of("heir"): key_of("heir")}
    )
    run.connect("M2", "M2")
    run.run_for(500)
    run.appoint("M2", ("M0", "M1"))
    run.run_for(1_000)
    run.connect("M0", "A", "M2")
    before = run.finalized("M0")
    run.run_for(5_000)
    assert run.finalized("M0") > before


def an_operator_rewinds_a_finalized_block(seed):
    run = forked(seed)
    run.add_key("M0", "M0")
    run.run_for(500)
    with suppress(Rejected):
        run.rewind("M0", run.finalized("M0") - 1)
    run.run_for(500)


def _forgets(attester):
    return attester._effects.persist(
        {ATTESTED_ROW: b"\x81\xc4\x14" + attester.keys[0] + b"\xc0"}, sync=True
    )


def _signs_first(attester, statements, reserve=Attester.reserve):
    attester._effects.announce(MaySign(tuple(statements)))
    reserve(attester, statements)


def _takes_any_key(attester, address):
    attester._signed.setdefault(address, None)
    return attester._conflict(address)


def _wants_one_less(authority):
    return [Quorum(each.members, each.threshold - 1, each.since) for each in _QUORUMS(authority)]


def _knows_no_certificate(rewind, *arguments, check=Rewind._checked_target):
    rewind._certificates.last = None
    return check(rewind, *arguments)


_QUORUMS = Authority.quorums.func
TWO_SIGNED, TWO_FINALIZED = "an honest member signs two histories", "two histories are finalized"

PLANTED = {
    "a member doesn't store what it signs": (
        Attester,
        "_store",
        _forgets,
        a_member_is_rewound,
        TWO_SIGNED,
    ),
    "a member signs before it has stored": (
        Attester,
        "reserve",
        _signs_first,
        a_member_is_rewound,
        TWO_SIGNED,
    ),
    "a restored member signs at once": (
        Attester,
        "_refusal_of_all_blocks",
        _takes_any_key,
        a_member_is_restored,
        TWO_SIGNED,
    ),
    "one signature too few is enough": (
        Authority,
        "quorums",
        property(_wants_one_less),
        the_members_are_split,
        TWO_FINALIZED,
    ),
    "nobody looks for lies": (
        Certifier,
        "_detect_equivocation",
        lambda *_: None,
        the_members_are_split,
        "nobody accuses",
    ),
    "new members count before the former ones have certified": (
        Certificates,
        "next_boundary",
        None,
        the_former_members_follow_the_thief,
        TWO_FINALIZED,
    ),
    "a follower imports any history": (
        Certifier,
        "allows",
        lambda *_: True,
        a_follower_knows_a_certificate_but_reaches_only_the_thief,
        "takes the place",
    ),
    "an appointment may drop any block": (
        Certifier,
        "is_dropped_by",
        lambda *_: False,
        the_members_appoint_a_cluster_that_is_behind,
        "an appointment drops",
    ),
    "a rewind may drop any block": (
        Rewind,
        "_checked_target",
        _knows_no_certificate,
        an_operator_rewinds_a_finalized_block,
        "a cluster drops",
    ),
}


@pytest.mark.parametrize("seed", plants.SEEDS)
@pytest.mark.parametrize("script", dict.fromkeys(each[3] for each in PLANTED.values()))
def test_a_scripted_attack_undoes_nothing(script, seed):
    script(seed)


@pytest.mark.parametrize("seed", plants.SEEDS)
@pytest.mark.parametrize("name", PLANTED)
def test_a_planted_bug_about_members_is_found(name, seed, monkeypatch):
    *patch, script, reason = PLANTED[name]
    monkeypatch.setattr(*patch)
    with pytest.raises(Violation, match=reason):
        script(seed)


def test_one_liar_more_than_the_tolerance_can_finalize_two_histories():
    with pytest.raises(Violation, match=TWO_FINALIZED):
        the_members_are_split(0, liars=2)


def test_a_rewind_that_knows_of_no_lost_block_goes_back_to_the_finalized_one():
    run = forked(0)
    crash_after_signing(run, "M0")
    before = run.nodes["M0"].chain.head_number()
    run.rewind("M0", None)
    assert 0 < run.finalized("M0") == run.nodes["M0"].chain.head_number() < before


def test_a_certificate_counts_if_its_block_has_arrived_just_before_a_crash():
    run = forked(0)
    for name in ("M0", "M1"):
        run.connect(name, "A")
    run.run_for(3_000)
    certificate, master = (
        run.nodes["A"].machine.role.certifier.certificates.last,
        run.clusters["M0"].master,
    )
    run.run(lambda: run.finalized("M0") >= certificate.number)
    run.connect("M0", "M0")
    stored = Certificates(run.genesis, master.disk)
    stored.last = None
    master.disk.write(stored.miss(certificate), sync=True)
    run._kept.clear()
    run.connect("M0", "M0")
    assert master.machine.role.certifier.certificates.last == certificate
    assert master.machine.role.certifier.certificates.missed is None
