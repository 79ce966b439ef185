"""What a call assumes about accounts and its block: the state overrides and block overrides of geth.

An account has `state`, which replaces its whole storage, or `stateDiff`, which replaces some words. A block may also
have anvil's `blockHash`, and its names for the other fields. A call has no difficulty, which is ignored, and no
withdrawals, which are refused.
"""

import re
from typing import Any, Final

from quarkparsec.chain.rules import CODE_SIZE_LIMIT_MAX
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.argument import Argument, FieldNames, as_object, optional
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_bytes,
    parse_hash,
    parse_recipient,
    parse_uint64,
    parse_uint256,
)
from quarkparsec.jsonrpc.limits import OVERRIDE_BYTES_MAX
from quarkparsec.types import Gas, Hash32, Slot
from quarkparsec.wire.amounts import Amount, to_amount
from quarkparsec.wire.overrides import AccountOverride, BlockOverrides

_ACCOUNT_BYTES: Final = 128
"""The size that an account without code and storage counts towards OVERRIDE_BYTES_MAX."""

_BLOCK_HASHES_MAX: Final = 256
"""BLOCKHASH reaches no further back."""

_DECIMAL: Final = re.compile(r"[0-9]{1,19}")
"""A number in decimal, which is below 2^64."""

_ACCOUNT_FIELDS: Final = FieldNames("nonce balance code state stateDiff movePrecompileToAddress")
_BLOCK_FIELDS: Final = FieldNames(
    "number time gasLimit feeRecipient prevRandao baseFeePerGas blobBaseFee blockHash beaconRoot withdrawals",
    blockNumber="number",
    timestamp="time",
    coinbase="feeRecipient",
    random="prevRandao",
    baseFee="baseFeePerGas",
)


def parse_state_overrides(value: object) -> tuple[AccountOverride, ...]:
    """Read the overrides of accounts, in the order of their recipients."""
    overrides = [_parse_account(*entry) for entry in as_object(value).items()]
    if sum(map(_size, overrides)) > OVERRIDE_BYTES_MAX:
        raise InvalidInput(f"overrides are too large, at most {OVERRIDE_BYTES_MAX} bytes")
    return tuple(sorted(overrides, key=lambda override: override.recipient))


def parse_block_overrides(value: object) -> BlockOverrides:
    """Read the overrides of a block."""
    fields = _BLOCK_FIELDS.of(value)
    for name in ("beaconRoot", "withdrawals"):
        if fields.get(name):
            raise InvalidInput(f'block override "{name}" is not supported for this RPC method')
    gas_limit = optional(fields, "gasLimit", parse_uint64)
    return BlockOverrides(
        number=optional(fields, "number", parse_uint64),
        timestamp=optional(fields, "time", parse_uint64),
        gas_limit=None if gas_limit is None else Gas(gas_limit),
        coinbase=optional(fields, "feeRecipient", parse_recipient),
        prevrandao=optional(fields, "prevRandao", parse_hash),
        base_fee=optional(fields, "baseFeePerGas", _parse_amount),
        blob_base_fee=optional(fields, "blobBaseFee", _parse_amount),
        block_hashes=optional(fields, "blockHash", _parse_block_hashes, ()),
    )


STATE_OVERRIDES: Final = Argument("state overrides", parse_state_overrides, ())
BLOCK_OVERRIDES: Final = Argument("block overrides", parse_block_overrides, BlockOverrides())


def _parse_account(name: str, value: object) -> AccountOverride:
    fields = _ACCOUNT_FIELDS.of({} if value is None else value)
    state = optional(fields, "state", _parse_storage)
    changes = optional(fields, "stateDiff", _parse_storage)
    if state is not None and changes is not None:
        raise InvalidInput(f"account {name} has both 'state' and 'stateDiff'")
    return AccountOverride(
        recipient=parse_recipient(name),
        nonce=optional(fields, "nonce", parse_uint64),
        balance=optional(fields, "balance", _parse_amount),
        code=optional(fields, "code", _parse_code),
        storage=changes if state is None else state,
        replaces_storage=state is not None,
        precompile_to=optional(fields, "movePrecompileToAddress", parse_recipient),
    )


def _parse_code(value: object) -> bytes:
    """Read code. It may be larger than that of a contract, but its analysis is cached, and so it needs a limit."""
    code = parse_bytes(value)
    if len(code) > CODE_SIZE_LIMIT_MAX:
        raise InvalidInput(f"code size {len(code)}, limit {CODE_SIZE_LIMIT_MAX}")
    return code


def _parse_storage(value: object) -> dict[Slot, Hash32]:
    words: dict[str, Any] = as_object(value)
    return {Slot(parse_hash(slot)): parse_hash(word) for slot, word in words.items()}


def _parse_block_hashes(value: object) -> tuple[tuple[int, Hash32], ...]:
    """Read hashes by block number, which is decimal as for anvil, or a quantity."""
    hashes = as_object(value)
    if len(hashes) > _BLOCK_HASHES_MAX:
        raise InvalidInput(f"expected at most {_BLOCK_HASHES_MAX} blocks")
    return tuple(
        (
            int(number) if _DECIMAL.fullmatch(number) else parse_uint64(number),
            parse_hash(block_hash),
        )
        for number, block_hash in hashes.items()
    )


def _parse_amount(value: object) -> Amount:
    return to_amount(parse_uint256(value))


def _size(override: AccountOverride) -> int:
    return _ACCOUNT_BYTES + len(override.code or b"") + 64 * len(override.storage or ())
