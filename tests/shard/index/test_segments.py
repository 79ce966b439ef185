"""The rows of the index."""

import pytest
from pyroaring import BitMap

from quarkparsec.errors import Corrupt
from quarkparsec.shard.index.segments import bitmap_in


def test_a_bitmap_that_is_cut_short_or_out_of_order_is_corrupt() -> None:
    row = BitMap([1, 5, 9]).serialize()
    assert list(bitmap_in(row)) == [1, 5, 9]
    swapped = row[:-4] + row[-2:] + row[-4:-2]
    for damaged in (*(row[:length] for length in range(len(row))), swapped):
        with pytest.raises(Corrupt):
            bitmap_in(damaged)
