"""Replicas agree, and nothing that was committed is lost, whatever a minority does."""

import pytest

from tests.replication.group import Group

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("first", range(0, 100, 25))
def test_what_is_committed_is_on_a_majority_and_the_group_always_recovers(first: int) -> None:
    for seed in range(first, first + 25):
        group = Group(seed)
        try:
            group.run()
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
        assert group.head[0] > 0
