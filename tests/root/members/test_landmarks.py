"""Members certify the landmarks, and pruning keeps the root blocks after that certificate."""

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.network.certified_chain import check_certified
from quarkparsec.root import store as rows
from quarkparsec.root.members import certificates, landmarks
from quarkparsec.root.members.landmarks import LandmarkScan, landmark_signers
from quarkparsec.root.retention import RootPruner
from tests.root.idle_chain import prune
from tests.simulation.clusters.node import address_of
from tests.simulation.theft.blocks import APPOINTED, HONEST, LIAR
from tests.simulation.theft.joining import LAST, LINKED, Offer
from tests.simulation.theft.live import World
from tests.simulation.theft.master import Master


def master_of(offer):
    return Master(offer.genesis, offer.store, [APPOINTED])


def sign(offer, master, number, signers, digest=None):
    own = master.role.landmarks
    digest = digest or LandmarkScan().towards(offer.chain, number).digest(offer.chain)
    signed = offer.forge.certify(own.statement(number, digest), signers).attestations
    master.request(own.take, landmark_signers(offer.genesis.hash, [it.encode() for it in signed]))
    prune(offer.store, RootPruner(offer.store))


def test_root_blocks_stay_until_a_threshold_has_signed_one_digest_of_a_checkpoint(monkeypatch):
    monkeypatch.setattr(certificates, "CHECKPOINT_BLOCKS", LINKED)
    offer = Offer(young=True)
    master = master_of(offer)
    own, keys = master.role.landmarks, list(map(address_of, (*HONEST, APPOINTED)))
    assert own.wanted(produces=False) == LINKED
    sign(offer, master, LINKED, [*HONEST[:2], APPOINTED])
    sign(offer, master, LINKED, [LIAR], bytes(32))
    assert (offer.chain.block(4) is None, own.signers(LINKED, keys)) == (False, keys[2:3])
    sign(offer, master, LINKED, HONEST[2:])
    assert (offer.chain.block(4), offer.chain.first_linked()) == (None, LINKED)
    assert master_of(offer).role.landmarks.wanted(produces=True) == 0
    check_certified(offer.genesis, offer.store)


def test_a_producer_that_has_pruned_without_a_certificate_asks_for_one_at_once():
    offer = Offer(young=False)
    offer.write({rows.LINKED_ROW: None})
    producer, member = master_of(offer), master_of(Offer(young=True))
    assert member.role.landmarks.wanted(produces=False) == 0
    member.role.landmarks.take((), producer.role.landmarks.wanted(produces=True))
    assert member.role.landmarks.wanted(produces=False) == LAST - 1
    sign(offer, producer, LINKED, HONEST)  # it lacks the blocks after that one
    assert not check_certified(offer.genesis, offer.store)
    sign(offer, producer, LAST - 1, HONEST)
    assert check_certified(offer.genesis, offer.store)


def test_a_chain_keeps_its_root_blocks_from_its_first_block_with_members_on():
    stores = (World(late).members["M0"].store for late in (False, True))
    assert [each.get(rows.LINKED_ROW) for each in stores] == [bytes(8), None]


def test_a_scan_gives_the_same_hash_in_pieces_and_on_a_pruned_chain(monkeypatch):
    whole, pruned = LandmarkScan().towards(Offer(young=True).chain, LINKED), Offer(young=False)
    monkeypatch.setattr(landmarks, "LANDMARK_SCAN_MAX", 4)
    scan = LandmarkScan()
    for _ in range(3):
        scan = scan.towards(pruned.chain, LINKED)
    assert scan == whole


def test_a_certificate_of_a_block_is_none_of_landmarks():
    offer = Offer(young=False)
    offer.write(
        rows.linked_batch(LINKED, offer.forge.certificate(offer.blocks[LINKED], HONEST).encode())
    )
    with pytest.raises(InvalidInput, match="is no member's"):
        check_certified(offer.genesis, offer.store)


@pytest.mark.parametrize(
    ("linked", "kept", "due"), [(12, 5, 8), (12, 16, 12), (20, 5, 8), (20, 16, None)]
)
def test_a_backup_takes_the_certificate_of_landmarks_whose_blocks_it_has_copied(linked, kept, due):
    first = rows.head_batch(16) | rows.linked_batch(8, b"")
    found = rows.pruning_rows(first, rows.linked_batch(linked, b"") | rows.kept_batch(kept))
    assert found[rows.LINKED_ROW] == (due and due.to_bytes(8))


@pytest.mark.parametrize(("mark", "is_linked"), [(b"10", False), (b"11", True), (b"12", True)])
def test_landmarks_are_kept_from_format_11_on_also_before_an_upgrade_ends(mark, is_linked):
    offer = Offer(young=True)
    offer.write({rows.LINKED_ROW: None})
    own = master_of(offer).role.landmarks
    offer.write({rows.FORMAT_ROW: mark})
    assert (rows.LINKED_ROW in own.batch()) == is_linked
