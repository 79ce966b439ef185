"""Lists: the storage keys of eth_getProof and eth_getStorageValues, and the percentiles of eth_feeHistory."""

from itertools import pairwise
from typing import Final, NamedTuple

from quarkparsec.codec.quantities import quantity
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.argument import as_list, as_object
from quarkparsec.jsonrpc.arguments.scalars import parse_recipient, parse_slot
from quarkparsec.jsonrpc.limits import FEE_HISTORY_PERCENTILES_MAX, PROOF_SLOTS_MAX
from quarkparsec.types import Recipient, Slot

_FULL_TEXT_SIZE: Final = 66


class ProofKey(NamedTuple):
    """A slot, and its key as the answer shows it."""

    slot: Slot
    shown: str
    """Data if the client sent all 32 bytes, otherwise a quantity, as in geth."""


def parse_proof_keys(value: object) -> tuple[ProofKey, ...]:
    """Read a list of storage keys. Raises InvalidInput."""
    if type(value) is not list:
        raise InvalidInput("expected a list of storage keys")
    if len(value) > PROOF_SLOTS_MAX:
        raise InvalidInput(f"too many slots, at most {PROOF_SLOTS_MAX}")
    return tuple([_parse_key(key) for key in value])


def _parse_key(value: object) -> ProofKey:
    slot = parse_slot(value)
    is_full = type(value) is str and len(value) == _FULL_TEXT_SIZE
    return ProofKey(slot, "0x" + slot.hex() if is_full else quantity(int.from_bytes(slot, "big")))


def parse_storage_slots(value: object) -> dict[Recipient, list[Slot]]:
    """Read lists of storage keys by address. Raises InvalidInput."""
    return {
        parse_recipient(name): list(map(parse_slot, as_list(keys)))
        for name, keys in as_object(value).items()
    }


def parse_percentiles(value: object) -> tuple[float, ...]:
    """Read a list of percentiles, from 0 to 100 in ascending order. Raises InvalidInput."""
    if type(value) is not list:
        raise InvalidInput("expected a list of percentiles")
    if len(value) > FEE_HISTORY_PERCENTILES_MAX:
        raise InvalidInput(f"over the query limit {FEE_HISTORY_PERCENTILES_MAX}")
    percentiles = tuple([_parse_percentile(item) for item in value])
    for index, (lower, upper) in enumerate(pairwise(percentiles), 1):
        if lower >= upper:
            reason = f"#{index - 1}:{lower:f} >= #{index}:{upper:f}"
            raise InvalidInput(f"invalid reward percentile: {reason}")
    return percentiles


def _parse_percentile(value: object) -> float:
    if isinstance(value, bool) or not isinstance(value, (int, float)) or not 0 <= value <= 100:
        raise InvalidInput("invalid reward percentile: expected a number from 0 to 100")
    return float(value)
