"""Evidence names the signer, and is made only of what one key has signed."""

from dataclasses import replace

import pytest

from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.network.block_range import BlockRange
from quarkparsec.network.evidence import Evidence, invalid_block, two_histories
from tests.simulation.clusters.forger import honest, honest_block, signed
from tests.simulation.clusters.node import address_of


def against_block_2(later_s, name):
    """The evidence from the honest block 2, and from one that `name` has signed with a later time."""
    ours = honest_block(2)
    header = replace(ours.root.header, timestamp=ours.root.header.timestamp + later_s)
    theirs = BlockRange.of([signed(replace(ours.root, header=header), (), name)], with_bodies=0)
    return two_histories(honest().genesis, ours.signature, theirs)


def test_evidence_of_an_invalid_block_survives_its_file():
    evidence = invalid_block(honest().genesis, [honest_block(2), honest_block(3)], "a reason")
    assert (evidence.block, evidence.signer) == (2, data(address_of("A")))
    assert Evidence.decode(evidence.encode()) == evidence


def test_two_blocks_of_one_number_and_one_signer_are_evidence():
    assert str(against_block_2(1, "A")).endswith("has signed two blocks 2")


@pytest.mark.parametrize(
    ("later_s", "name", "reason"), [(0, "A", "no second block"), (1, "B", "from another producer")]
)
def test_one_block_or_two_signers_are_no_evidence(later_s, name, reason):
    with pytest.raises(InvalidInput, match=reason):
        against_block_2(later_s, name)


def test_other_json_is_no_file_of_evidence():
    with pytest.raises(InvalidInput, match="no file of evidence"):
        Evidence.decode(b"{}")
