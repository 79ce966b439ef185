"""The payload of eth_simulateV1."""

from typing import Any

import pytest

from quarkparsec.jsonrpc.arguments.simulation import parse_simulation
from quarkparsec.jsonrpc.limits import SIMULATED_CALLS_MAX
from quarkparsec.jsonrpc.rpc_error import RpcError
from quarkparsec.limits import SIMULATED_BLOCKS_MAX


def test_everything_but_the_blocks_can_be_left_out() -> None:
    found = parse_simulation({"blockStateCalls": [{}, {"calls": None}]})
    assert [block.calls for block in found.blocks] == [(), ()]
    assert (found.traces_transfers, found.validates, found.is_full) == (False, False, False)


def test_a_block_has_overrides_and_calls() -> None:
    block = {
        "blockOverrides": {"number": "0x7"},
        "stateOverrides": {"0x" + "01" * 20: {"nonce": "0x2"}},
        "calls": [{"nonce": "0x1", "gas": "0xffffffffff"}, {}],
    }
    options = {"traceTransfers": True, "validation": True, "returnFullTransactions": True}
    found = parse_simulation({"blockStateCalls": [block]} | options)
    (only,) = found.blocks
    assert (only.overrides.block.number, only.overrides.accounts[0].nonce) == (7, 2)
    assert [(call.nonce, call.gas_limit) for call in only.calls] == [(1, 2**40 - 1), (None, None)]
    assert (found.traces_transfers, found.validates, found.is_full) == (True, True, True)


@pytest.mark.parametrize(
    ("blocks", "code", "words"),
    [
        ([], -32602, "empty input"),
        ([{}] * (SIMULATED_BLOCKS_MAX + 1), -38026, "too many blocks"),
        ([{"calls": [{}] * (SIMULATED_CALLS_MAX + 1)}], -38026, "too many calls: 1001 > 1000"),
    ],
)
def test_there_are_some_blocks_and_calls_but_not_too_many(
    blocks: Any, code: int, words: str
) -> None:
    with pytest.raises(RpcError, match=words) as refusal:
        parse_simulation({"blockStateCalls": blocks})
    assert refusal.value.code == code
