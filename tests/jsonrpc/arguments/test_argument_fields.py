"""Names are read as geth reads them: in any case."""

from collections.abc import Callable
from typing import Any

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.argument import FieldNames
from quarkparsec.jsonrpc.arguments.log_query import parse_log_query
from quarkparsec.jsonrpc.arguments.simulation import parse_simulation
from quarkparsec.jsonrpc.arguments.traces import parse_call_trace_options
from tests.jsonrpc.arguments.samples import AUTHORIZATION, SLOT, TO

FIELDS = FieldNames("time gasLimit", timestamp="time")
CALL = {
    "to": TO,
    "chainId": "0x1",
    "accessList": [{"address": TO, "storageKeys": [SLOT]}],
    "authorizationList": [AUTHORIZATION],
}
OVERRIDES = {
    "stateOverrides": {TO: {"stateDiff": {SLOT: SLOT}}},
    "blockOverrides": {"baseFee": "0x1"},
}


def as_in_go(value: Any) -> Any:
    """With a capital at the start of each name."""
    if isinstance(value, dict):
        return {name[0].upper() + name[1:]: as_in_go(each) for name, each in value.items()}
    return list(map(as_in_go, value)) if isinstance(value, list) else value


@pytest.mark.parametrize(
    ("parse", "given"),
    [
        (
            parse_simulation,
            {"blockStateCalls": [OVERRIDES | {"calls": [CALL]}], "validation": True},
        ),
        (
            parse_call_trace_options,
            OVERRIDES | {"enableMemory": True, "limit": 3, "timeout": "1s"},
        ),
        (parse_call_trace_options, {"tracer": "callTracer", "tracerConfig": {"withLog": True}}),
        (parse_log_query, {"fromBlock": "0x1", "toBlock": "0x2", "address": TO, "topics": [SLOT]}),
    ],
)
def test_the_names_of_gos_fields_are_understood(
    parse: Callable[[object], object], given: dict[str, Any]
) -> None:
    assert parse(as_in_go(given)) == parse(given)


def test_null_and_unknown_fields_hide_nothing() -> None:
    given = {"time": 1, "timestamp": None, "GASLIMIT": 2, "gasLimit": 2, "hardfork": "prague"}
    assert FIELDS.of(given) == {"time": 1, "gasLimit": 2}


@pytest.mark.parametrize("name", ["Time", "timestamp"])
def test_a_field_must_not_contradict_itself(name: str) -> None:
    with pytest.raises(InvalidInput, match="time: given twice"):
        FIELDS.of({"time": 1, name: 2})
