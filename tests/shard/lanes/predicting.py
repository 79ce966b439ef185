"""Gives a shard's predictor a pattern that no run has shown it."""

from quarkparsec.wire.lanes import Footprint, Use


def predict(shard, call, needs):
    """Let `shard`, which has a draft and caches, predict these needs for a call."""
    footprint = Footprint(tuple([Use(need.key, need.lock_type) for need in needs]))
    shard.caches.predictor.learn(call, footprint, shard.draft.state.shard)
