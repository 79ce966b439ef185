"""No number that a producer, an owner or a member signs overflows in a master, or locks later signers out."""

from contextlib import nullcontext
from dataclasses import replace
from itertools import product

import pytest
from msgspec import msgpack, structs

from quarkparsec.chain.members.attestations import Certificate, Statement
from quarkparsec.chain.members.proposals import Proposal
from quarkparsec.chain.rules import LATEST_REVISION, UPCOMING_CHANGES_MAX, RuleChange, with_change
from quarkparsec.chain.signed import BlockSignature
from quarkparsec.codec.times import TIME_MAX_S
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.jsonrpc.arguments.rule_change import parse_rule_change
from quarkparsec.network.tenure_exchange import pack_succession, read_succession
from quarkparsec.root.genesis import genesis_root_block
from quarkparsec.root.members.landmarks import LandmarkStatement, landmark_signers
from quarkparsec.root.signers.authority import Appointment
from tests.simulation.clusters.consortium import signed_by
from tests.simulation.clusters.node import address_of
from tests.simulation.theft.blocks import HONEST, LIAR, MEMBERS, RETIRED, BlockMaker, forge_of
from tests.simulation.theft.master import NOW_MS, Master, store_of

pytestmark = pytest.mark.slow

OWNER = ("owner",)
LAST = 2**32 - 1
"""The highest number of an appointment before revision 6."""
APPOINTMENTS = 1, 2, 255, 256, 2**31, LAST - 1, LAST
LARGE = sorted(
    {edge - below for edge in (2**32, 2**53, 10**18, 2**62, 2**63, 2**64 - 1) for below in (0, 1)}
)
"""The edges of the integers in messages, rows, texts and JavaScript, up to the largest that a block can hold."""


@pytest.fixture(scope="module")
def owned():
    return with_owner(LATEST_REVISION)


def highest(revision, block):
    return LAST + 1024 * block * (revision >= 6)


def with_owner(revision):
    """Make the forge of a chain with an owner."""
    forge = BlockMaker(late=True, revision=revision)
    forge.genesis = structs.replace(forge.genesis, owner=address_of(*OWNER))
    forge.first = genesis_root_block(forge.genesis)
    return forge


def follower_of(forge, *blocks, key="heir"):
    """Start a follower with block 1, and offer it more blocks, each with the name of its producer's key."""
    master = Master(forge.genesis, store_of([forge.first]), [key])
    for block, producer in ((forge.child(forge.first), RETIRED), *blocks):
        master.take(forge.packed([block], producer))
    return master


def appointed(forge, parent, key, number, signers=OWNER):
    return forge.child(parent, forge.appointing(parent, key, signers, number)), key


def appoint(master, signers):
    """Appoint a follower, and return its first block."""
    parent = master.head
    master.request(
        master.role.appoint, parent, signed_by(signers, master.role.appointment(parent))
    )
    assert (master.head.number, master.role.follows) == (parent.number + 1, False)
    return master.head


def check_status_travels(master):
    """Encode what gateways and `handover` are told. A message has no integer above 64 bits."""
    msgpack.encode(master.follower.status(NOW_MS))
    msgpack.encode(master.machine.clock.status(NOW_MS))
    msgpack.encode(master.role.certifier.progress(NOW_MS))


@pytest.mark.parametrize("signers", [OWNER, HONEST], ids=["owner", "later members"])
@pytest.mark.parametrize("number", [*APPOINTMENTS, highest(6, 2)])
def test_producers_are_appointed_again_and_again_after_any_number(owned, number, signers):
    blocks = [appointed(owned, owned.child(owned.first), "first", number)]
    if signers == HONEST:
        blocks.append((owned.changing(blocks[0][0], MEMBERS), "first"))
    witness = follower_of(owned, *blocks)
    for count, key in enumerate(("second", "third", "fourth"), 1):
        block = appoint(follower_of(owned, *blocks, key=key), signers)
        assert Appointment.of(block).number == number + count
        witness.show(owned.signed(block, key))
        assert witness.role.tenures.highest.producer == address_of(key)
        blocks.append((block, key))
    assert follower_of(owned, *blocks).head == block


def test_members_of_revision_5_appoint_from_later_blocks_after_the_last_number():
    owned = with_owner(5)
    blocks = [appointed(owned, owned.child(owned.first), "first", LAST)]
    blocks.append((owned.changing(blocks[0][0], MEMBERS), "first"))
    for key in ("second", "third"):
        blocks.append((appoint(follower_of(owned, *blocks, key=key), HONEST), key))
        assert Appointment.of(blocks[-1][0]).number == LAST
    assert follower_of(owned, *blocks).head == blocks[-1][0]


def test_later_members_overrule_their_own_appointments_after_the_owners_highest_number(owned):
    """Each appointed cluster is lost with its blocks, so the next one goes on from an earlier block, or the same."""
    blocks = [appointed(owned, owned.child(owned.first), "first", highest(6, 2))]
    blocks.append((owned.changing(blocks[0][0], MEMBERS), "first"))
    longer = [*blocks, (owned.child(blocks[-1][0]), "first")]
    lost = owned.signed(appoint(follower_of(owned, *longer), HONEST), "heir")
    for key in sorted("ABC", key=address_of, reverse=True):
        master = follower_of(owned, *blocks, key=key)
        master.show(lost)
        block = appoint(master, HONEST)
        assert Appointment.of(block) > Appointment.of(lost.root)
        assert follower_of(owned, *blocks, (block, key)).head == block
        check_status_travels(master)
        lost = owned.signed(block, key)


@pytest.mark.parametrize("revision", [5, 6])
@pytest.mark.parametrize("excess", [1, 2**64])
def test_an_appointment_beyond_the_last_number_counts_nowhere(revision, excess):
    owned, number = with_owner(revision), highest(revision, 2) + excess
    block, key = appointed(owned, owned.child(owned.first), "first", number)
    master = follower_of(owned, (block, key))
    master.show(owned.signed(block, key))
    assert Appointment.of(appoint(master, OWNER))[:2] == (1, 2)


@pytest.mark.parametrize(("first", "second"), list(product((1, 2, LAST), repeat=2)))
def test_a_follower_imports_only_appointments_that_a_light_client_admits(owned, first, second):
    blocks = [appointed(owned, owned.child(owned.first), "first", first)]
    blocks.append(appointed(owned, blocks[0][0], "second", second))
    shown = follower_of(owned)
    for block, key in blocks:
        shown.show(owned.signed(block, key))
    producer = address_of("second" if second >= first else "first")
    assert follower_of(owned, *blocks).head.producer == producer
    assert shown.role.tenures.highest.producer == producer


@pytest.mark.parametrize("revision", [5, 6])
@pytest.mark.parametrize("left", [1, 0])
@pytest.mark.parametrize("is_later", [False, True])
@pytest.mark.parametrize(("rival", "key"), [("A", "B"), ("B", "A")])
def test_nobody_is_asked_to_sign_an_appointment_that_would_not_count(
    revision, left, is_later, rival, key
):
    owned, number = with_owner(revision), highest(revision, 2) - left
    master = follower_of(owned, key=key)
    parent = owned.child(master.head) if is_later else master.head
    known, _ = appointed(owned, parent, rival, number)
    master.show(owned.signed(known, rival))
    if left or (not is_later and address_of(key) > address_of(rival)):
        assert Appointment.of(appoint(master, OWNER)) > Appointment.of(known)
    else:
        with pytest.raises(Rejected, match=f"block {known.number} has the highest number"):
            master.role.appointment(master.head)


@pytest.mark.parametrize("number", LARGE)
def test_the_owner_overrules_a_handover_at_any_block(owned, number):
    master = follower_of(owned)
    parent = replace(master.head, header=replace(master.head.header, number=number - 2))
    signed = owned.signed(owned.changing(parent, {"producer": address_of("thief")}), RETIRED)
    master.show(read_succession(owned.genesis, pack_succession(signed)))
    check_status_travels(master)
    master.start()
    appoint(master, OWNER)


@pytest.mark.parametrize("number", LARGE)
def test_the_members_overrule_an_appointment_at_any_block(number):
    master = follower_of(forge := forge_of(False))
    parent = replace(master.head, header=replace(master.head.header, number=number - 1))
    signed = forge.signed(*appointed(forge, parent, "first", 1, HONEST))
    master.show(read_succession(forge.genesis, pack_succession(signed)))
    check_status_travels(master)
    master.start()
    appoint(master, HONEST)


@pytest.mark.parametrize("number", LARGE)
def test_a_producer_that_claims_any_block_can_be_replaced(owned, number):
    master, claim = follower_of(owned), BlockSignature(number, bytes(32), 255, b"")
    master.role.witness(
        master.head, claim._replace(signature=signed_by([RETIRED], claim.text(owned.genesis)))
    )
    check_status_travels(master)
    appoint(master, OWNER)


@pytest.mark.parametrize("timestamp", LARGE)
def test_a_producer_that_signs_any_time_can_be_replaced(owned, timestamp):
    parent = owned.child(owned.first)
    block = owned.child(parent, after_s=timestamp - parent.header.timestamp)
    master = follower_of(owned, (block, RETIRED))
    assert master.machine.importer.early == block
    check_status_travels(master)
    appoint(master, OWNER)


@pytest.mark.parametrize("value", [1, *LARGE])
@pytest.mark.parametrize(
    "rule",
    [
        "gas_limit",
        "transaction_gas_limit",
        "code_size_limit",
        "base_fee_doubling_s",
        "min_base_fee",
        "fixed_base_fee",
        "threshold",
        "reserve_refills",
        "next_revision",
    ],
)
def test_the_chain_goes_on_with_any_value_of_a_rule_or_without_its_block(rule, value):
    master = follower_of(forge := forge_of(False))
    master.take(forge.packed([forge.changing(master.head, {rule: value}, HONEST)], RETIRED))
    is_valid = rule in ("base_fee_doubling_s", "reserve_refills") or (
        rule.endswith("base_fee") and value < 2**63
    )
    assert master.head.number == 1 + is_valid
    check_status_travels(master)
    assert forge.child(appoint(master, HONEST), after_s=1).header.base_fee < 2**64


@pytest.mark.parametrize(("revision", "most"), [(5, 2**64 - 1), (6, 2**64 + 1)])
@pytest.mark.parametrize("excess", [0, 1])
def test_a_follower_refuses_a_refill_beyond_the_number_of_its_block(revision, most, excess):
    master = follower_of(forge := forge_of(False, revision))
    change = parse_rule_change({"reserveRefills": hex(most + excess)}).change
    master.take(forge.packed([forge.changing(master.head, change.values, HONEST)], RETIRED))
    assert master.head.number == 2 - excess


@pytest.mark.parametrize("expires", [0, TIME_MAX_S, TIME_MAX_S + 1, *LARGE])
def test_a_producer_that_gives_an_approval_any_expiry_is_refuted(expires):
    master = follower_of(forge := forge_of(False))
    approval = RuleChange(0, min_base_fee=9, expires=expires, signatures=signed_by(HONEST, ""))
    change = RuleChange(3, min_base_fee=9, approval=approval.encode())
    master.take(forge.packed([forge.child(master.head, upcoming=(change,))], RETIRED))
    assert "haven't approved" in master.follower.accusation
    appoint(master, HONEST)


@pytest.mark.parametrize("last", LARGE)
def test_changes_that_fill_the_schedule_at_any_blocks_can_be_withdrawn(owned, last):
    blocks = range(last + 1 - UPCOMING_CHANGES_MAX, last + 1)
    upcoming = tuple(RuleChange(block, min_base_fee=fee) for fee, block in enumerate(blocks, 1))
    block = owned.child(owned.child(owned.first), upcoming=upcoming)
    assert follower_of(owned, (block, RETIRED)).head == block
    request = {"atBlock": hex(last), "minBaseFee": hex(upcoming[-2].min_base_fee)}
    proposal = Proposal.after(owned.genesis.hash, block.rules, parse_rule_change(request).change)
    assert with_change(block.rules, upcoming, Proposal.read(str(proposal)).change) == upcoming[:-1]


@pytest.mark.parametrize("number", LARGE)
def test_a_member_that_attests_any_numbers_holds_up_no_certificate(number):
    master = follower_of(forge := forge_of(False))
    for since in (0, number):
        block, landmarks = (
            forge.certify(kind(since, number, bytes(32)), [LIAR]).encode()
            for kind in (Statement, LandmarkStatement)
        )
        with nullcontext() if number < 2**62 else pytest.raises(InvalidInput, match="below 2"):
            master.hear(Certificate.decode(block).attestations)
            master.role.landmarks.take(landmark_signers(forge.genesis.hash, [landmarks]), number)
    master.hear(forge.certificate(master.head, HONEST).attestations)
    assert master.certificates.certified == 1
    assert (master.role.landmarks.wanted(produces=False), master.role.landmarks.shown()) == (0, [])
    check_status_travels(master)
    appoint(master, HONEST)
