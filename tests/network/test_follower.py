"""A follower stores only the producer's signature of its own block, and says so if it lacks one."""

import pytest

from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.network.block_range import BlockRange
from quarkparsec.network.follower import MissingSignatures
from quarkparsec.network.signed_chain import SignedChain
from tests.simulation.clusters.appointments import Appointments
from tests.simulation.clusters.forger import honest_block, signed

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def unsigned():
    """A follower's master that lacks the signature of block 3, the last one before an appointment."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(MissingSignatures, "to_ask", lambda *_: [])
        patch.setattr(Appointments, "_check_passes_on", lambda *_: None)
        stage = Appointments(0, lags=False)
        stage.a_follower_is_rewound_into_a_range()
    return stage.genesis, stage.clusters["C"].master


def test_each_source_is_asked_for_it_but_not_again_at_once(unsigned):
    genesis, master = unsigned
    missing, last = MissingSignatures(genesis, master.disk), master.machine.role.tenures.own
    asked = [(0, "A"), (1, "A"), (1, "B"), (60_000, "A")]
    assert [missing.to_ask(*each, last.appointment) for each in asked] == [[3], [], [3], [3]]


@pytest.mark.parametrize(("number", "signer"), [(3, "B"), (2, "A"), (4, "A")])
def test_another_signer_or_another_block_is_refused(unsigned, number, signer):
    genesis, master = unsigned
    packed = BlockRange.of([signed(honest_block(number).root, (), signer)], 0).pack()
    with pytest.raises(InvalidInput, match="not the producer's signature of block 3"):
        MissingSignatures(genesis, master.disk).read(3, packed)


def test_until_then_it_says_what_it_lacks(unsigned):
    genesis, master = unsigned
    with pytest.raises(Unavailable, match="lacks the signature that covers block 3"):
        SignedChain(genesis, master.disk, master.machine.role).roots(3, 1)
