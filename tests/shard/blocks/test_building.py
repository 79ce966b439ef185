"""What a block's rows may have depends on the releases that may still read them."""

import pytest
from msgspec.structs import replace

from quarkparsec.state.shard_state import ShardState
from tests.shard.cluster_of_one import ALICE, GENESIS, DrivenShard


@pytest.mark.parametrize(
    ("revision", "forms"), [(5, (False, False)), (6, (True, False)), (7, (True, True))]
)
def test_saved_tries_get_a_new_form_only_once_no_earlier_release_can_open_them(
    revision, forms, monkeypatch
):
    shard, seal, asked = DrivenShard(), ShardState.seal, []
    shard.welcome()
    shard.admit(ALICE, 0)
    give, rules = shard.give, GENESIS.rules.made_true(1).revised(1, revision).encode()

    def noting(*arguments, **named):
        asked.append((named["makes_deltas"], named["has_generations"]))
        return seal(*arguments, **named)

    monkeypatch.setattr(ShardState, "seal", noting)
    with monkeypatch.context() as patch:
        patch.setattr(shard, "give", lambda order: give(replace(order, rules=rules)))
        shard.open()
    shard.seal()
    assert asked == [forms]
