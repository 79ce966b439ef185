"""A filter position leads to the last block that its client and the chain have in common."""

from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPositions
from quarkparsec.types import Epoch

EPOCHS = st.integers(0, 9).map(Epoch)


@given(st.lists(EPOCHS), EPOCHS, st.lists(EPOCHS))
def test_only_later_ways_back_count_and_the_furthest_one_wins(
    before: list[Epoch], marked: Epoch, after: list[Epoch]
) -> None:
    filter_positions = FilterPositions()
    for epoch in before:
        filter_positions.go_back(epoch)
    filter_position = filter_positions.at(marked)
    for epoch in after:
        filter_positions.go_back(epoch)
    assert filter_positions.find(filter_position) == min([marked, *after])
