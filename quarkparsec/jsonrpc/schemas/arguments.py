"""What each parser of arguments/ accepts."""

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any, Final

from quarkparsec.chain.creation import KEY_CHOICES
from quarkparsec.jsonrpc.arguments.block import (
    parse_block,
    parse_explorer_block,
    parse_fingerprint,
    parse_height,
)
from quarkparsec.jsonrpc.arguments.call import parse_call, parse_sending
from quarkparsec.jsonrpc.arguments.lists import (
    parse_percentiles,
    parse_proof_keys,
    parse_storage_slots,
)
from quarkparsec.jsonrpc.arguments.log_query import parse_log_query
from quarkparsec.jsonrpc.arguments.network import (
    parse_attestations,
    parse_base64,
    parse_number,
    parse_place,
    parse_short_bytes,
)
from quarkparsec.jsonrpc.arguments.overrides import (
    parse_block_overrides,
    parse_state_overrides,
)
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_address,
    parse_bool,
    parse_bytes,
    parse_count,
    parse_hash,
    parse_index_or_hash,
    parse_json,
    parse_key_choice,
    parse_recipient,
    parse_slot,
    parse_text,
    parse_uint64,
)
from quarkparsec.jsonrpc.arguments.simulation import parse_simulation
from quarkparsec.jsonrpc.arguments.traces import (
    TRACERS,
    parse_call_trace_options,
    parse_replay_parts,
    parse_trace_filter,
    parse_trace_options,
)
from quarkparsec.jsonrpc.schemas.notation import (
    ADDRESS,
    ANYTHING,
    BOOLEAN,
    DATA,
    HASH,
    INTEGER,
    NUMBER,
    QUANTITY,
    RECIPIENT,
    STORAGE_KEY,
    TEXT,
    Schema,
    any_of,
    component,
    list_of,
    map_of,
    optional_fields,
    or_null,
    record,
    word,
)
from quarkparsec.wire.traces import REPLAY_PARTS

_COUNT: Final = any_of(QUANTITY, {"type": "integer", "minimum": 0})
_HEIGHT: Final = component("BlockNumberOrTag")

_AUTHORIZATION: Final = optional_fields(
    chainId=QUANTITY, address=RECIPIENT, nonce=QUANTITY, yParity=QUANTITY, r=QUANTITY, s=QUANTITY
)

_CALL: Final = optional_fields(
    **{"from": RECIPIENT},
    to=RECIPIENT,
    gas=QUANTITY,
    gasPrice=QUANTITY,
    maxFeePerGas=QUANTITY,
    maxPriorityFeePerGas=QUANTITY,
    maxFeePerBlobGas=QUANTITY,
    value=QUANTITY,
    input=DATA,
    data=DATA,
    chainId=QUANTITY,
    accessList=list_of(optional_fields(address=RECIPIENT, storageKeys=list_of(HASH))),
    authorizationList=list_of(_AUTHORIZATION),
)

_ACCOUNT_OVERRIDE: Final = optional_fields(
    balance=QUANTITY,
    nonce=QUANTITY,
    code=DATA,
    state=map_of(HASH),
    stateDiff=map_of(HASH),
    movePrecompileToAddress=RECIPIENT,
)

_BLOCK_OVERRIDES: Final = optional_fields(
    number=QUANTITY,
    time=QUANTITY,
    gasLimit=QUANTITY,
    feeRecipient=RECIPIENT,
    prevRandao=HASH,
    baseFeePerGas=QUANTITY,
    blobBaseFee=QUANTITY,
    blockHash=map_of(HASH),
)

_SIMULATION: Final = optional_fields(
    blockStateCalls=list_of(
        optional_fields(
            stateOverrides=component("StateOverrides"),
            blockOverrides=component("BlockOverrides"),
            calls=list_of(component("Call")),
        )
    ),
    traceTransfers=BOOLEAN,
    validation=BOOLEAN,
    returnFullTransactions=BOOLEAN,
)

_LOG_QUERY: Final = optional_fields(
    blockHash=HASH,
    fromBlock=_HEIGHT,
    toBlock=_HEIGHT,
    address=any_of(RECIPIENT, list_of(RECIPIENT)),
    topics=list_of(or_null(any_of(HASH, list_of(or_null(HASH))))),
)

_TRACE_OPTIONS: Final[Mapping[str, Schema]] = {
    "tracer": word("", *TRACERS),
    "tracerConfig": map_of(or_null(any_of(BOOLEAN, INTEGER, list_of(QUANTITY)))),
    "timeout": TEXT,
    "limit": INTEGER,
    "disableStack": BOOLEAN,
    "disableStorage": BOOLEAN,
    "enableMemory": BOOLEAN,
    "enableReturnData": BOOLEAN,
    "disableMemory": BOOLEAN,
    "disableReturnData": BOOLEAN,
}

_TRACE_FILTER: Final = optional_fields(
    fromBlock=_HEIGHT,
    toBlock=_HEIGHT,
    fromAddress=any_of(RECIPIENT, list_of(RECIPIENT)),
    toAddress=any_of(RECIPIENT, list_of(RECIPIENT)),
    mode=word("union", "intersection"),
    after=_COUNT,
    count=_COUNT,
)

SHARED: Final[Mapping[str, Schema]] = MappingProxyType(
    {
        "BlockNumberOrTag": any_of(
            QUANTITY, word("latest", "safe", "finalized", "pending", "earliest")
        ),
        "BlockReference": any_of(
            _HEIGHT,
            HASH,
            optional_fields(blockHash=HASH, blockNumber=_HEIGHT, requireCanonical=BOOLEAN),
        ),
        "Call": _CALL,
        "StateOverrides": map_of(or_null(_ACCOUNT_OVERRIDE)),
        "BlockOverrides": _BLOCK_OVERRIDES,
        "LogQuery": _LOG_QUERY,
    }
)
"""The schemas that the document lists by name, because several methods share them."""

ARGUMENTS: Final[Mapping[Callable[[object], Any], Schema]] = MappingProxyType(
    {
        parse_bool: BOOLEAN,
        parse_uint64: QUANTITY,
        parse_count: _COUNT,
        parse_number: _COUNT,
        parse_place: map_of(INTEGER),
        parse_short_bytes: DATA,
        parse_attestations: list_of(DATA),
        parse_base64: TEXT,
        parse_bytes: DATA,
        parse_recipient: RECIPIENT,
        parse_address: ADDRESS,
        parse_hash: HASH,
        parse_index_or_hash: any_of(_COUNT, HASH),
        parse_slot: STORAGE_KEY,
        parse_height: _HEIGHT,
        parse_block: component("BlockReference"),
        parse_call: component("Call"),
        parse_sending: component("Call"),
        parse_state_overrides: component("StateOverrides"),
        parse_block_overrides: component("BlockOverrides"),
        parse_simulation: _SIMULATION,
        parse_storage_slots: map_of(list_of(STORAGE_KEY)),
        parse_log_query: component("LogQuery"),
        parse_proof_keys: list_of(STORAGE_KEY),
        parse_percentiles: list_of(NUMBER),
        parse_fingerprint: record({"epoch": _COUNT, "lane": _COUNT, "n": _COUNT}),
        parse_key_choice: word(*KEY_CHOICES),
        parse_explorer_block: any_of(_COUNT, component("BlockReference")),
        parse_trace_filter: _TRACE_FILTER,
        parse_trace_options: optional_fields(**_TRACE_OPTIONS),
        parse_call_trace_options: optional_fields(
            **_TRACE_OPTIONS,
            stateOverrides=component("StateOverrides"),
            blockOverrides=component("BlockOverrides"),
        ),
        parse_replay_parts: list_of(word(*REPLAY_PARTS)),
        parse_text: TEXT,
        parse_json: ANYTHING,
    }
)
"""The schema of what a parser accepts, by the parser."""
