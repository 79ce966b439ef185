"""Recognises the refusals on which a command or a follower acts. No other module reads the text of a node's error.

A gateway names such a refusal in the `reason` of its error's data (`errors.NAMED_REFUSALS`). The texts here are for
nodes that don't.
"""

from typing import Final

from quarkparsec.errors import (
    NAMED_REFUSALS,
    CatchingUp,
    KeyMissing,
    ProducerReachable,
    Rejected,
    TransactionGasOutOfRange,
    UnknownField,
    UnknownSigner,
)

_TEXTS_OF_0_11: Final = {
    "the leading master lacks the key": KeyMissing,
    "is catching up": CatchingUp,
    "it is of another text": UnknownSigner,
    "still reports a route to the producer": ProducerReachable,
    "transaction_gas_limit must be": TransactionGasOutOfRange,
    "unknown field": UnknownField,
}
"""Release 0.11.0 names no reason, and neither does a later gateway while a master of 0.11.0 leads. This table can go
once commands needn't work with such a cluster."""

_REPEATED: Final = ("already known", "nonce too low")
"""geth's texts for a transaction that was accepted before. No release names a reason for those, because web3.py takes
an object in an error's data for a revert."""


def refusal_kind(message: str, data: object) -> type[Rejected]:
    """Return the class of the refusal whose JSON-RPC error has `message` and `data`; Rejected for any other one."""
    if isinstance(data, dict) and isinstance(reason := data.get("reason"), str):
        return NAMED_REFUSALS.get(reason, Rejected)
    return next((kind for text, kind in _TEXTS_OF_0_11.items() if text in message), Rejected)


def is_repetition(message: str) -> bool:
    """Return whether a node that refuses a transaction with `message` may have accepted it before."""
    return message.startswith(_REPEATED)
