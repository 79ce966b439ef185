"""Gives a shard's predictor a pattern that no run has shown it."""

from quarkparsec.runners.patterns.pattern import Amount, Pattern, Use
from quarkparsec.runners.prediction import Formulas
from quarkparsec.shard.lanes.predictor import function_of
from quarkparsec.types import RECIPIENT_BYTES, LockType


def predict(shard, call, needs):
    """Let `shard`, which has caches, predict these needs for a call."""
    formulas = Formulas()
    uses = [
        Use(
            formulas.add(need.recipient),
            formulas.add(need.key[RECIPIENT_BYTES:]),
            Amount(1) if need.lock_type is LockType.WRITE else None,
        )
        for need in needs
    ]
    shard.caches.predictor._patterns.put(function_of(call), Pattern(formulas, uses, []))
