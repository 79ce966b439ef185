"""The options of debug_trace*."""

from typing import Any

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.traces import (
    parse_call_trace_options,
    parse_trace_options,
)
from quarkparsec.jsonrpc.rpc_error import RpcError
from quarkparsec.wire.traces import TraceOptions


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({}, TraceOptions()),
        ({"tracer": "", "reexec": 128, "debug": True}, TraceOptions()),
        ({"enableMemory": True, "limit": 5}, TraceOptions(enable_memory=True, limit=5)),
        (
            {"tracer": "prestateTracer", "tracerConfig": {"diffMode": True, "disableCode": None}},
            TraceOptions("prestateTracer", diff_mode=True),
        ),
        ({"tracer": "callTracer", "disableStorage": True}, TraceOptions("callTracer")),
        (
            {
                "tracer": "erc7562Tracer",
                "tracerConfig": {"ignoredOpcodes": ["0x42"], "stackTopItemsSize": 3},
            },
            TraceOptions("erc7562Tracer", ignored_opcodes=frozenset((0x42,))),
        ),
        ({"stateOverrides": {}}, TraceOptions()),
        ({"disableMemory": False}, TraceOptions(enable_memory=True)),
        ({"disableReturnData": False}, TraceOptions(enable_return_data=True)),
        (
            {"disableMemory": True, "disableReturnData": False, "enableReturnData": False},
            TraceOptions(),
        ),
    ],
)
def test_options_are_those_of_geth_and_anvil(
    given: dict[str, Any], expected: TraceOptions
) -> None:
    assert parse_trace_options(given) == expected


@pytest.mark.parametrize(
    ("text", "time_ms"),
    [("300ms", 300), ("1.5s", 1_500), ("1s500ms", 1_500), ("2m", 120_000), ("10us", 0)],
)
def test_a_timeout_is_respected_if_it_is_short(text: str, time_ms: int) -> None:
    assert parse_trace_options({"timeout": text}).time_ms == time_ms


@pytest.mark.parametrize("text", ["", "5", "s", "-1s", "1.2.3s", "1s ", "9" * 40 + "s", 5])
def test_a_malformed_timeout_is_refused(text: object) -> None:
    with pytest.raises(InvalidInput, match="invalid duration"):
        parse_trace_options({"timeout": text})


@pytest.mark.parametrize(
    "given",
    [
        [],
        {"limit": -1},
        {"limit": "5"},
        {"tracer": 5},
        {"tracer": "callTracer", "tracerConfig": []},
        {"enableMemory": "yes"},
    ],
)
def test_malformed_options_are_refused(given: object) -> None:
    with pytest.raises(InvalidInput):
        parse_trace_options(given)


@pytest.mark.parametrize("name", ["{step: function() {}}", "otsCalls"])
def test_unknown_tracers_and_those_in_javascript_are_refused(name: str) -> None:
    with pytest.raises(RpcError, match="JavaScript aren't supported; use callTracer"):
        parse_trace_options({"tracer": name})


def test_the_options_of_a_call_have_its_overrides_among_them() -> None:
    given = {
        "tracer": "callTracer",
        "stateOverrides": {"0x" + "ab" * 20: {"nonce": "0x5"}},
        "blockOverrides": {"number": "0x7"},
    }
    options = parse_call_trace_options(given)
    assert options.trace.tracer == "callTracer"
    assert [account.nonce for account in options.accounts] == [5]
    assert options.block.number == 7


@pytest.mark.parametrize("name", ["stateOverrides", "blockOverrides"])
def test_malformed_overrides_are_refused(name: str) -> None:
    with pytest.raises(InvalidInput):
        parse_call_trace_options({name: {"number": -1}})


def test_a_call_cannot_be_traced_within_a_block() -> None:
    assert parse_call_trace_options({"txIndex": None}) == parse_call_trace_options({})
    with pytest.raises(InvalidInput, match="txIndex is not supported"):
        parse_call_trace_options({"txIndex": "0x0"})


def test_a_difference_has_no_empty_accounts() -> None:
    config = {"diffMode": True, "includeEmpty": True}
    with pytest.raises(InvalidInput, match="cannot use diffMode with includeEmpty"):
        parse_trace_options({"tracer": "prestateTracer", "tracerConfig": config})
