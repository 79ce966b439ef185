"""Gives a shard's predictor a pattern that no run has shown it."""

from types import SimpleNamespace

from quarkparsec.runners.prediction import Formulas
from quarkparsec.shard.lanes.predicting.pattern import Amount, Pattern, Use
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
    study = SimpleNamespace(pattern=lambda: Pattern(formulas, uses, [], call.gas_limit))
    shard.caches.predictor.learn((call, None), study)
