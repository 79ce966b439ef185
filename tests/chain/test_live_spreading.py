"""The record of a spreading, in summaries and in legs."""

import pytest

from quarkparsec.chain.block import ShardSummary
from quarkparsec.chain.legs import NO_LEGS, Legs
from quarkparsec.chain.live_spreading import QUOTA_MAX, Spreading, Stage
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput
from quarkparsec.root.blocks import divide

HALFWAY = Spreading(b"\x70" * 20, 3, Stage.COPYING, b"\x80" + bytes(31), 1_200, QUOTA_MAX)
IDLE = ShardSummary(0, b"header", 0, 0, 0, 0, ())


def test_the_record_has_no_position_in_the_promised_tuples_but_counts_in_comparisons():
    summary, legs = IDLE._replace(spreading=HALFWAY), Legs(spreading=HALFWAY)
    assert (len(summary), len(legs)) == (10, 5)
    assert ShardSummary.decode(summary.encode()) == summary != IDLE
    assert Legs.from_item(rlp.decode(legs.encode())) == legs != NO_LEGS


@pytest.mark.parametrize(
    "field",
    [
        {"quota": QUOTA_MAX + 1},
        {"stage": 5},
        {"cursor": b"\1"},
        {"contract": b"\1"},
        {"shard_key": 2**32},
    ],
    ids=str,
)
def test_a_malformed_record_is_refused(field):
    with pytest.raises(InvalidInput):
        Spreading.from_item(rlp.decode(HALFWAY._replace(**field).encode()))


@pytest.mark.parametrize("stage", Stage)
def test_only_an_unfinished_spreading_is_carried_over(stage):
    carried = IDLE._replace(spreading=HALFWAY._replace(stage=stage)).carried_over()
    assert (carried == IDLE) == (stage in (Stage.DONE, Stage.REFUSED))


def test_a_split_gives_the_record_to_the_half_with_the_contract():
    assert [half.spreading for half in divide((IDLE._replace(spreading=HALFWAY),))] == [
        None,
        HALFWAY,
    ]


def test_the_progress_has_words():
    assert HALFWAY.text(2_400) == "is being copied to all shards: 50 % done, 1,200 slots so far"


@pytest.mark.parametrize(
    ("stage", "stored", "percent"),
    [
        (Stage.COPYING, None, 0),
        (Stage.COPYING, 12_000, 10),
        (Stage.COPYING, 1_100, 99),
        (Stage.COPIED, 1_200, 99),
        (Stage.COPIED, 0, 99),
        (Stage.CLEARING, None, 0),
        (Stage.CLEARING, 1_300, 0),
        (Stage.CLEARING, 300, 75),
        (Stage.CLEARING, 0, 99),
    ],
)
def test_the_percentage_compares_the_copied_slots_with_the_stored_ones(stage, stored, percent):
    assert HALFWAY._replace(stage=stage).percent(stored) == percent


@pytest.mark.parametrize("stage", Stage)
def test_a_contract_without_slots_has_a_percentage(stage):
    assert HALFWAY._replace(stage=stage, copied=0).percent(0) == 0
