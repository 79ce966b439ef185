"""Which successions lead to a higher tenure, and which blocks a chain loses by them."""

from dataclasses import replace
from functools import reduce
from itertools import permutations

import pytest

from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.rules import RuleChange
from quarkparsec.chain.signed import appointment_text, numbered
from quarkparsec.crypto.signatures import hash_message, sign_hash
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.network.tenure_exchange import highest_of
from quarkparsec.root.signers.authority import Authority
from quarkparsec.root.signers.tenures import Tenures, admitting
from quarkparsec.root.store import TENURE_ROW, portable_rows
from tests.simulation.clusters.consortium import members_named
from tests.simulation.clusters.forger import honest, honest_block, signed
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.harness import first_disks


def block(number, producer="A", owner="owner", parent=None, time=0):
    """Only its header and its rules matter."""
    root = honest_block(1).root
    parent_hash = parent.hash if parent else bytes(32)
    header = replace(root.header, number=number, parent_hash=parent_hash, timestamp=time)
    rules = root.rules._replace(producer=address_of(producer), owner=address_of(owner))
    return replace(root, header=header, rules=rules)


def change(number, by, signer=None, **names):
    values = {field: address_of(name) for field, name in names.items()}
    root = replace(block(number, by), upcoming=(RuleChange(number + 1, **values),))
    return signed(root, (), signer or by)


def appointment(number, heir, count=1, owner="owner", signer=None, **fields):
    root = block(number, heir, owner, **fields)
    text = appointment_text(
        honest().genesis, number - 1, root.header.parent_hash, address_of(heir), count
    )
    signature = numbered(sign_hash(hash_message(text.encode()), key_of(owner)), count)
    rules = root.rules.appointed(number, address_of(heir), signature)
    return signed(replace(root, rules=rules), (), signer or heir)


def after(*successions):
    tenure = highest_of(Authority.first(honest().genesis), [successions])
    return tenure.number, next(name for name in "ABCX" if address_of(name) == tenure.producer)


def tenures_after(*successions):
    tenures = Tenures(honest().genesis, first_disks(honest().genesis)[0])
    assert tenures.learn(successions)
    return tenures


def test_handovers_raise_the_second_part_of_the_number_and_appointments_the_first():
    there, back = change(10, "A", producer="B"), change(20, "B", producer="A")
    assert after() == ("0.0", "A")
    assert after(change(5, "A", owner="X")) == ("0.0", "A")
    assert after(there, back) == ("0.2", "A")
    assert after(there, appointment(15, "C"), change(20, "C", producer="B")) == ("1.1", "B")


def test_a_deposed_producer_does_not_catch_up_by_handing_over():
    lost = [change(20, "A", producer="X"), change(30, "X", producer="A")]
    assert after(*lost, appointment(10, "B")) == after(appointment(10, "B"), *lost) == ("1.0", "B")


def test_a_former_key_proves_nothing():
    handed = appointment(10, "B"), change(20, "B", producer="C")
    again = [appointment(10, "B", time=time) for time in range(1, 9)]
    assert after(*handed, change(30, "B", producer="X"), *again) == ("1.1", "C")
    assert after(change(5, "A", owner="X"), appointment(3, "B", 9)) == ("0.0", "A")


def test_a_stranger_proves_nothing():
    forged = (
        change(10, "A", signer="X", producer="X"),
        change(10, "X", producer="B"),
        appointment(10, "X", owner="X"),
        appointment(10, "B", signer="X"),
        signed(block(10, "X"), (), "A"),
    )
    assert after(*forged) == ("0.0", "A")


@pytest.mark.parametrize("number", [b"\3", b"\0\2", b"\1", b"\0\0\0\2\0"])
def test_the_number_of_an_appointment_cannot_be_changed(number):
    root = appointment(10, "B", 2).root
    rules = root.rules._replace(appointment=root.rules.appointment[:65] + number)
    assert after(signed(replace(root, rules=rules), (), "B")) == ("0.0", "A")


def test_rival_appointments_have_one_winner_in_whichever_order_they_are_seen():
    tie = appointment(20, "B"), appointment(20, "C"), appointment(15, "X")
    assert len({after(*each) for each in permutations(tie)}) == 1
    assert {after(*each) for each in permutations((*tie, appointment(5, "X", 2)))} == {
        ("2.0", "X")
    }


def test_the_proofs_of_several_nodes_add_up():
    proofs = [[change(20, "B", producer="C")], [change(10, "A", producer="B")]]
    assert highest_of(Authority.first(honest().genesis), proofs).number == "0.2"


def test_a_light_client_refuses_a_chain_that_lacks_the_highest_tenure():
    authority, deposing = Authority.first(honest().genesis), appointment(10, "B")
    highest = admitting(authority, deposing).tenure
    with pytest.raises(InvalidInput, match=r"ends in tenure 0\.1, but .* \(tenure 1\.0\)"):
        admitting(authority, change(20, "A", producer="X")).check_is_current(highest)
    for each in (deposing, change(20, "B", producer="C")):  # it may have gone on meanwhile
        authority = admitting(authority, each)
        authority.check_is_current(highest)


def test_no_handover_outbids_the_coming_of_the_members_in_another_nodes_proof():
    members = RuleChange(11, members=members_named("M0"), threshold=1)
    coming = signed(replace(block(10), upcoming=(members,)), ())
    proofs = [change(20, "A", producer="X")], [coming]
    assert highest_of(Authority.first(honest().genesis), proofs).quorum.since == 11


def test_a_chain_loses_the_blocks_that_contradict_a_succession():
    parent = block(9)
    tenures = tenures_after(appointment(10, "B", parent=parent))
    heads = block(8), parent, block(9, time=1), block(10), block(50)
    assert list(map(tenures.lost_from, heads)) == [0, 0, 9, 10, 10]


def test_only_the_last_appointment_says_which_blocks_may_be_imported():
    chain = reduce(lambda some, n: [*some, block(n, parent=some[-1])], (9, 10, 11), [block(8)])
    first, second = (
        appointment(10, "B", parent=chain[1], time=1),
        appointment(12, "C", 2, parent=chain[3]),
    )
    blocks = [signed(each, ()) for each in chain[1:]]
    assert tenures_after(first).is_valid_continuation(chain[0], [blocks[0], first])
    assert not tenures_after(first).is_valid_continuation(chain[0], blocks)
    assert tenures_after(first, second).is_valid_continuation(chain[0], [*blocks, second])


def test_the_proof_survives_a_restart_and_a_backup_and_goes_once_the_chain_has_it():
    genesis, (store, _) = honest().genesis, first_disks(honest().genesis)
    tenures = tenures_after(deposing := appointment(10, "B"))
    store.write(tenures.batch(), sync=True)
    assert Tenures(genesis, store).highest.producer == address_of("B")
    assert TENURE_ROW in dict(portable_rows(store))
    assert (tenures.follow(deposing.root), tenures.ahead) == ({TENURE_ROW: None}, ())
    store.write({TENURE_ROW: b"\x91\x92\xc4\0\xc4\0"}, sync=True)
    with pytest.raises(Corrupt, match="the proof of the highest tenure"):
        Tenures(genesis, store)


@pytest.mark.parametrize("field", ["producer", "owner"])
def test_the_producers_key_alone_ends_no_tenure_on_a_chain_with_members(field):
    genesis, handover = honest().genesis, change(10, "A", **{field: "B"})
    alone = Authority.first(genesis)
    assert admitting(alone, handover) is not alone
    owned = Authority(genesis, (alone.tenure._replace(quorum=Quorum(members_named("M0"), 1)),))
    assert admitting(owned, handover) is owned


def test_a_producers_blocks_end_with_its_handover_or_before_the_next_appointment():
    handover, parent = change(10, "A", producer="B"), block(19)
    successions = change(5, "A", owner="owner2"), handover, appointment(20, "C", parent=parent)
    authority = reduce(admitting, successions, Authority.first(honest().genesis))
    ends = [authority.end_of_signers(each) for each in (1, 10, 11, 20)]
    assert ends == [(10, handover.root.hash)] * 2 + [(19, parent.hash), None]
