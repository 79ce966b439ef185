"""The keys of former members prove nothing beside an honest node, or to a client with a later anchor."""

import pytest

from cluster.network.proving import Contradiction, Prover, Unconfirmed
from quarkparsec.errors import InvalidInput, Unavailable
from tests.cluster.network.stored_source import StoredSource
from tests.cluster.steady_loop import run_steadily
from tests.simulation.theft.blocks import HONEST, LIAR, forge_of
from tests.simulation.theft.joining import CHANGE, LAST, Offer, true_blocks, truth
from tests.simulation.theft.master import store_of


def forged(number, signers=HONEST):
    """A node whose history parts at block 4, before the first members have handed off."""
    blocks = true_blocks()[:4]
    while len(blocks) <= number:
        blocks.append(forge_of(False).child(blocks[-1], after_s=1))
    offer = Offer(True, store_of(blocks))
    offer.certify(number, signers)
    return StoredSource("forged", offer)


def honest(young=True):
    return StoredSource("honest", truth(young))


def prove(number, *clients, anchor=None):
    """The last client's proof, its block, and the warnings."""
    warnings = []
    prover = Prover(
        forge_of(False).genesis, None, clients, warnings.append, anchor and true_blocks()[anchor]
    )
    proof, proven = run_steadily(prover.prove(clients[-1], number))
    return proof, proven.block, warnings


@pytest.mark.parametrize("young", [True, False], ids=["whole", "pruned"])
@pytest.mark.parametrize("number", [4, 12, LAST, LAST + 3])
def test_an_honest_node_contradicts_the_keys_of_former_members(number, young):
    assert prove(number, forged(number))[1].number == number
    with pytest.raises(Contradiction, match=r"forged.* and .*honest.* contradict"):
        prove(number, honest(young), forged(number))


@pytest.mark.parametrize("number", [4, LAST + 3])
def test_the_order_of_two_nodes_does_not_hide_their_contradiction(number):
    with pytest.raises(Contradiction):
        prove(LAST, forged(number), honest())


@pytest.mark.parametrize("number", [1, 4, 7, LAST])
def test_honest_nodes_agree_although_one_has_pruned(number):
    assert prove(number, honest(young=False), honest())[1:] == (true_blocks()[number], [])


def test_a_node_that_proves_nothing_cannot_veto():
    _, block, (warning,) = prove(LAST, forged(LAST, [LIAR]), honest())
    assert (block.number, "forged.invalid can't confirm" in warning) == (LAST, True)


@pytest.mark.parametrize("anchor", [2, 5, 8, CHANGE, LAST])
@pytest.mark.parametrize("number", [4, CHANGE, LAST])
def test_an_anchor_proves_earlier_and_later_blocks(number, anchor):
    proof, block, _ = prove(number, honest(), anchor=anchor)
    assert block == true_blocks()[number]
    for other in (None, true_blocks()[1].hash):
        with pytest.raises(Unavailable, match=f"begins with block {anchor}"):
            proof.check(forge_of(False).genesis, None, other)


@pytest.mark.parametrize(("number", "words"), [(4, "doesn't lead"), (LAST, "other members")])
def test_keys_that_were_retired_before_the_anchor_prove_nothing(number, words):
    with pytest.raises(InvalidInput, match=words):
        prove(number, forged(LAST), anchor=CHANGE)


def test_a_saved_proof_by_retired_keys_needs_a_node_that_confirms_it():
    genesis = forge_of(False).genesis

    def compare(source, *clients):
        proven = prove(4, source)[0].check(genesis, None)
        run_steadily(Prover(genesis, None, clients, str).compare(proven, None))

    compare(honest(), honest(young=False))  # it has the certificate that the pruned node has kept
    with pytest.raises(Unconfirmed, match="block 4 are retired"):
        compare(forged(4), honest(young=False))
    with pytest.raises(Contradiction, match="two blocks 4"):
        compare(forged(4), honest(young=False), honest())
