"""A small call runs once, without a sandbox, and answers as a sandbox does. Any other call is left to one."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from quarkparsec.errors import Elsewhere, PrunedHistory
from quarkparsec.runners.evm import call
from quarkparsec.shard.calls import small_calls
from quarkparsec.shard.calls.messages import parameters_of
from quarkparsec.shard.calls.small_calls import SKIPPED_CALLS, SmallCalls
from quarkparsec.state import history
from quarkparsec.state.tables import HEAD_KEY, OLDEST_KEY, encode_epoch, storage_key
from quarkparsec.wire.queries import BlockEnvironment, ReadOnlyCall
from tests.runners.assembler import assemble, returning
from tests.shard.calls.cluster_in_memory import (
    ClusterInMemory,
    first_stores,
    genesis_with,
    message,
)
from tests.spies import spy

SENDER = b"\x55" * 16 + b"\0\0\0\x01"
"""An account of shard 1. The contracts are in shard 0."""
OUTER, INNER = (letter * 16 + bytes(4) for letter in (b"o", b"i"))
ONE = returning(1)
ASKS_INNER = f"32 0 0 0 0x{INNER.hex()} GAS STATICCALL 0 MLOAD {returning(2)}"
COSTLY = "300000 MLOAD"
"""Takes twice the budget, in one instruction."""


class Slave(ClusterInMemory):
    """Runs the program of OUTER in shard 0."""

    def __init__(self, outer: str, inner: str = "STOP") -> None:
        alloc = {
            to: {"code": "0x" + assemble(program).hex(), "storage": {"0x0": "0x7"}}
            for to, program in ((OUTER, outer), (INNER, inner))
        }
        genesis = genesis_with(alloc | {SENDER: {"balance": hex(10**9)}}, 2)
        super().__init__(genesis, first_stores(genesis))
        self.calls = SmallCalls(parameters_of(genesis))

    def small(self, query: ReadOnlyCall, out_of_time=lambda: False):
        return self.on_loop(self.calls, query, out_of_time)


def query_at(epoch: int = 0, client: str = "client", **fields) -> ReadOnlyCall:
    environment = BlockEnvironment(epoch, 1, b"", bytes(32), bytes([epoch]))
    return ReadOnlyCall(0, 2, message(SENDER, OUTER, 0, **fields), environment, client)


SMALL = {
    "a word": [f"0 SLOAD {ONE}"],
    "writes": [f"0 SLOAD 1 ADD DUP1 0 SSTORE 0 TLOAD 1 ADD DUP1 0 TSTORE {returning(2)}"],
    "balances": [f"CALLER BALANCE SELFBALANCE {returning(2)}"],
    "a revert": ["5 0 MSTORE 32 0 REVERT"],
    "a bad jump": ["99 JUMP"],
    "a long output": ["5000 0 RETURN"],
    "a proxy": [ASKS_INNER, f"0 SLOAD {ONE}"],
    "a callee that reverts": [ASKS_INNER, "5 0 MSTORE 32 0 REVERT"],
    "GAS as data": [f"0x5a5a {ONE} GAS GAS"],
}
NOT_SMALL = {
    "GAS": [f"GAS {ONE}"],
    "GAS after a jump": [f"4 JUMP STOP JUMPDEST GAS {ONE}"],
    "GAS after a pushed STOP": [f"0x0100 GAS {ONE}"],
    "GAS in a callee": [ASKS_INNER, f"GAS {ONE}"],
    "much gas": [COSTLY],
    "much gas in a callee": [ASKS_INNER, COSTLY],
    "an endless loop": ["JUMPDEST 0 JUMP"],
    "deep calls": [ASKS_INNER, ASKS_INNER],
    "a creation": ["0 0 0 CREATE"],
    "a precompiled contract": ["0 0 0 0 2 GAS STATICCALL"],
    "another shard": ["0x1001 BALANCE"],
}


@pytest.mark.parametrize("programs", SMALL.values(), ids=SMALL)
def test_a_small_call_runs_once_and_leaves_nothing_behind(programs, monkeypatch) -> None:
    slave, query = Slave(*programs), query_at(value=b"\x02")
    expected, slave.asked = slave.request(query), 0
    runs = spy(monkeypatch, call, "run_outermost")
    for _ in range(3):
        answer = slave.small(query)
        assert (answer.output, answer.error) == (expected.output, expected.error)
    assert (len(runs), slave.asked) == (3, 1)


@pytest.mark.parametrize("programs", NOT_SMALL.values(), ids=NOT_SMALL)
def test_a_call_that_could_notice_the_budget_gets_no_answer(programs) -> None:
    assert Slave(*programs).small(query_at()) is None


def test_a_call_that_is_out_of_time_gets_no_error() -> None:
    assert Slave("STOP").small(query_at(), lambda: True) is None


def test_a_function_rests_only_after_two_late_calls_in_a_row() -> None:
    slave = Slave("STOP")
    for late_calls in 1, 1, 2:
        for _ in range(late_calls):
            slave.small(query_at(), lambda: True)
        assert (slave.small(query_at()) is None) == (late_calls == 2)


def test_a_function_that_was_not_small_rests_for_that_client(monkeypatch) -> None:
    slave, runs = Slave(COSTLY), spy(monkeypatch, call, "run_outermost")
    for _ in range(1 + SKIPPED_CALLS):
        slave.small(query_at())
    assert len(runs) == 1
    slave.small(query_at(client="another"))
    slave.small(query_at())
    assert len(runs) == 3


def test_a_small_call_never_sees_another_block_or_a_pruned_one() -> None:
    slave, key = Slave(f"CALLDATASIZE SLOAD {ONE}"), storage_key(OUTER, bytes(32))
    assert slave.small(query_at(data=b"x")).output[-1] == 0
    diffs = history.record({key: b"\x07"}, 1)
    slave.stores[0].write(
        diffs | {key: b"\x08", HEAD_KEY: encode_epoch(1) + bytes(32)}, sync=False
    )
    assert [slave.small(query_at(epoch)).output[-1] for epoch in (0, 1, 0)] == [7, 8, 7]
    slave.stores[0].write({OLDEST_KEY: encode_epoch(1)}, sync=False)
    with pytest.raises(PrunedHistory):
        slave.small(query_at())
    slave.small(query_at(1))
    with pytest.raises(Elsewhere):
        slave.small(replace(query_at(1), shard_count=1))


def test_a_new_block_costs_one_query_for_all_senders_of_a_shard() -> None:
    slave = Slave("STOP")
    for epoch, asked in (0, 3), (1, 4):
        for number in range(3):
            query = query_at(epoch)
            sender = bytes([number]) + SENDER[1:]
            assert slave.small(replace(query, call=replace(query.call, sender=sender)))
        assert slave.asked == asked


def test_only_a_call_with_a_fee_sees_the_base_fee() -> None:
    slave = Slave(f"BASEFEE {ONE}")
    for fee, seen in ("", 0), ("max_fee_per_gas", 3), ("max_priority_fee_per_gas", 3), ("", 0):
        query = query_at(**{fee: b"\x05"} if fee else {})
        query = replace(query, environment=replace(query.environment, base_fee=b"\x03"))
        assert slave.small(query).output[-1] == seen


def test_calls_in_a_row_share_a_scene_but_neither_their_input_nor_their_writes(monkeypatch):
    slave = Slave(f"0 SLOAD CALLDATASIZE ADD DUP1 0 SSTORE {ONE}")
    slave.small(query_at())
    scenes = spy(monkeypatch, small_calls, "CallContext")
    for size in range(small_calls.SERIES_LENGTH_MAX):
        assert int.from_bytes(slave.small(query_at(data=bytes(size))).output) == 7 + size
    assert len(scenes) == 1
