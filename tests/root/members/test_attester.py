"""A member's key signs only while the chain has the highest block that it has signed."""

from itertools import permutations
from types import SimpleNamespace

import pytest

from quarkparsec.chain.members.attestations import Statement
from quarkparsec.network.attestation_exchange import AttestationExchange, with_signers
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.members.attester import Attester
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.members.pool import roundings
from quarkparsec.root.store import ATTESTED_ROW
from tests.simulation.clusters.consortium import Consortium, forked
from tests.simulation.clusters.node import address_of
from tests.simulation.theft.blocks import forge_of
from tests.simulation.theft.master import store_of

MEMBER = b"\x11" * 20
SIGNED = [Statement(0, number, bytes([number]) * 32) for number in range(8)]


def started(store, chain, effects):
    """The attester of a master that has these blocks, and was shown no attestations."""
    certifier = SimpleNamespace(
        head=len(chain) - 1,
        has=lambda statement: statement in chain,
        contradicts=lambda statement: statement.number < len(chain) and statement not in chain,
        strays=lambda _: [],
        ahead=lambda _: [],
        certificates=Certificates(forge_of(False).genesis, store_of([forge_of(False).first])),
    )
    attester = Attester(store, certifier, effects)
    attester.keys = (MEMBER,)
    return attester


@pytest.mark.parametrize("at_once", [False, True])
@pytest.mark.parametrize("numbers", list(permutations(roundings(7, 0))), ids=str)
def test_a_rewind_below_the_highest_signed_block_stops_the_key(numbers, at_once):
    store, effects = MemoryStore(), Effects()
    attester = started(store, SIGNED, effects)
    attester.begin(MEMBER)
    wanted = [(MEMBER, SIGNED[number]) for number in numbers]
    for statements in [wanted] if at_once else [[each] for each in wanted]:
        attester.reserve(statements)
    for write in effects.take():
        store.write(write.batch, sync=write.sync)
    rewound, forked = SIGNED[:7], [*SIGNED[:7], Statement(0, 7, b"\xff" * 32)]
    assert started(store, SIGNED, effects).obstacle(MEMBER) is None
    assert "waits for block 7" in started(store, rewound, effects).obstacle(MEMBER)
    assert "block 7 of another history" in started(store, forked, effects).obstacle(MEMBER)


def test_the_keys_of_a_copy_wait_for_their_operator_once_whichever_master_leads():
    store, effects = MemoryStore(), Effects()

    def leads(term, copied_term=None):
        for write in effects.take():
            store.write(write.batch, sync=True)
        attester = started(store, SIGNED, effects)
        if copied_term:
            attester.hold_keys_of_copy(copied_term, term)
        return attester

    leads(1).begin(MEMBER)
    assert "is a copy" in leads(2, copied_term=1).obstacle(MEMBER)
    assert "is a copy" in leads(3).obstacle(MEMBER)
    leads(4, copied_term=1).begin(MEMBER)
    assert leads(5, copied_term=1).obstacle(MEMBER) is None
    assert "is a copy" in leads(6, copied_term=5).obstacle(MEMBER)


def test_a_key_signs_a_new_block_once_all_sources_were_asked_and_one_has_answered():
    run = Consortium(0, (3, 2))
    role = run.nodes["M0"].machine.role
    run.run_for(1_000)
    run.run(role.to_attest)
    role.attester.await_sources("xy")
    found = []
    for url, shown in ("x", []), ("x", None), ("y", None), ("y", []):
        role.attester.recall(url, shown)
        found.append(bool(role.to_attest()))
    assert found == [False, False, False, True]


@pytest.mark.slow
@pytest.mark.parametrize("has_restarted", [False, True])
def test_a_source_stops_a_member_whose_disk_has_gone_back_unnoticed(has_restarted):
    run = forked(0)
    run.back_up("M0")
    row = run.clusters["M0"].master.disk.get(ATTESTED_ROW)
    for name in ("M0", "M1") if has_restarted else ("M0",):
        run.connect(name, "A")
    run.run_for(3_000)
    run.connect("M0", "M0")
    if has_restarted:  # it has only its certificate left
        run.connect("M1", "M1")
        run.run_for(1_000)
        run.connect("A")
    run.restore("M0")
    run.connect("M0", "thief")
    run.run_for(2_000)
    run.clusters["M0"].master.disk.write({ATTESTED_ROW: row}, sync=True)
    run.connect("M0", "thief", "A")
    run.run_for(3_000)
    assert " has signed " in run.nodes["M0"].machine.role.attester.obstacle(address_of("M0"))


def test_a_source_that_was_away_is_shown_what_all_members_have_signed():
    run = Consortium(0, (3, 2))
    run.run_for(2_000)
    exchange = AttestationExchange(run.nodes["M0"].machine.role.certifier)
    usual, after_failure = (
        {by for _, by in with_signers(run.genesis.hash, exchange.request(0).attestations)}
        for _ in range(2)
    )
    assert (usual, after_failure) == ({address_of("M0")}, set(map(address_of, run.honest)))
