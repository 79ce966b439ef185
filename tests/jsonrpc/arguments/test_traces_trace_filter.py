"""The filter object of trace_filter."""

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.block import Tag
from quarkparsec.jsonrpc.arguments.traces import parse_trace_filter
from quarkparsec.jsonrpc.limits import LOG_FILTER_ITEMS_MAX
from quarkparsec.wire.traces import CallFilter

ANN, BEN = "0x" + "a1" * 20, "0x" + "b2" * 20


def test_by_default_the_whole_chain_is_searched() -> None:
    wanted = parse_trace_filter({})
    assert (wanted.first, wanted.last, wanted.after, wanted.count_max) == (0, Tag.LATEST, 0, None)
    assert wanted.calls == CallFilter()


@pytest.mark.parametrize(
    "given",
    [
        [],
        {"mode": "xor"},
        {"toBlock": 0},
        {"toAddress": ["0x1"]},
        {"toAddress": [ANN] * (LOG_FILTER_ITEMS_MAX + 1)},
    ],
)
def test_a_malformed_filter_is_refused(given: object) -> None:
    with pytest.raises(InvalidInput):
        parse_trace_filter(given)


def test_accounts_are_named_alone_or_in_lists() -> None:
    wanted = parse_trace_filter({"fromAddress": [ANN], "toAddress": BEN, "mode": "union"})
    assert wanted.calls == CallFilter(frozenset({b"\xa1" * 20}), frozenset({b"\xb2" * 20}), True)


def test_a_block_that_does_not_exist_is_refused(door) -> None:
    too_late = {"fromBlock": "0x99"}
    assert door.refusal("trace_filter", too_late)["message"] == "header not found"
