"""When a cluster refuses to hand the chain over, or to be appointed."""

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Effects
from quarkparsec.root.importing.importer import Importer
from quarkparsec.root.signers.role import NetworkSettings, Role
from quarkparsec.root.store import RootStore
from tests.simulation.clusters.forger import honest, honest_block
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.harness import first_disks


def role_with(names, sources=(), range_count=0, early=None):
    """The role of a cluster with these keys, and the head of its new chain. A is the producer."""
    genesis = honest().genesis
    store = first_disks(genesis)[0]
    settings = NetworkSettings(sources, {address_of(each): key_of(each) for each in names})
    importer = Importer(None, None)
    importer._range_count, importer.early = range_count, early
    return Role(genesis, store, settings, importer, Effects()), RootStore(store).head()


@pytest.mark.slow
def test_a_producer_does_not_hand_over_to_a_key_of_its_own():
    role, head = role_with("AB")
    role.check_hands_over(head, address_of("C"))
    with pytest.raises(Rejected, match="so both would produce"):
        role.check_hands_over(head, address_of("B"))


def test_a_producer_cannot_be_appointed():
    role, head = role_with("A")
    with pytest.raises(Rejected, match="produces already"):
        role.appointment(head)


def test_a_follower_is_not_appointed_while_it_imports_unless_the_blocks_are_from_the_future():
    idle, head = role_with("B", ("source",))
    importing, _ = role_with("B", ("source",), range_count=1)
    with pytest.raises(Rejected, match="still importing blocks"):
        importing.appointment(head)
    waiting, _ = role_with("B", ("source",), range_count=1, early=honest_block(1).root)
    assert waiting.appointment(head) == idle.appointment(head)
