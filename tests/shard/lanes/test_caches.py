"""The gas of a shard's next leg follows the time of its last ones."""

import pytest

from quarkparsec.shard.lanes.caches import LaneCaches


@pytest.mark.parametrize(
    ("before", "gas", "affordable", "after"),
    [
        (None, 100, None, None),
        (None, 100, 80, 80),
        (1_000, 100, None, 1_000),  # a small leg says nothing against the limit
        (1_000, 900, None, 1_800),
        (1_000, 900, 600, 900),
        (1_000, 900, 1_400, 1_100),
        (1_000, 900, 504, 876),
        (1_000, 900, 500, 500),
        (1_000, 900, 1_996, 1_249),
        (1_000, 900, 2_000, 2_000),
    ],
)
def test_the_limit_follows_slowly_unless_it_is_off_by_half(before, gas, affordable, after):
    caches = LaneCaches()
    caches.leg_gas = before
    caches.note_leg(gas, affordable)
    assert caches.leg_gas == after
