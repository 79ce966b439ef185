"""erc7562Tracer shows for each call what a bundler checks."""

import pytest

from quarkparsec.wire.traces import TraceOptions
from tests.reshard.row_programs import _steps
from tests.shard.calls.tracers.scenes import address_of, stage_with

TRACER = TraceOptions("erc7562Tracer")


def trace(*programs, **terms):
    return stage_with(*programs, **terms).trace(TRACER)


def word(number):
    return f"0x{number:064x}"


def test_each_call_counts_its_own_instructions_without_the_harmless_ones():
    top = trace("NUMBER POP 0 0 0 0 0 0xc1 GAS CALL STOP", "TIMESTAMP TIMESTAMP ADD STOP")
    assert top["usedOpcodes"] == {"0x43": 1, "0xf1": 1, "0x0": 1}
    assert top["calls"][0]["usedOpcodes"] == {"0x42": 2, "0x0": 1}


def test_a_client_can_name_the_instructions_that_are_not_counted():
    options = TraceOptions("erc7562Tracer", ignored_opcodes=frozenset((0x42,)))
    used = stage_with("TIMESTAMP POP STOP").trace(options)["usedOpcodes"]
    assert used == {"0x50": 1, "0x0": 1}


@pytest.mark.parametrize(
    ("program", "count"), [("GAS POP GAS POP", 2), ("0 0 0 0 4 GAS STATICCALL", None)]
)
def test_gas_counts_unless_a_call_follows_it(program, count):
    assert trace(program)["usedOpcodes"].get("0x5a") == count


def test_a_slot_shows_its_word_only_if_it_is_read_before_it_is_written():
    program = "1 SLOAD 9 1 SSTORE 1 SLOAD 9 2 SSTORE 8 2 SSTORE 2 SLOAD 3 TLOAD 3 TLOAD 9 4 TSTORE"
    assert trace(program, storage={"1": 7})["accessedSlots"] == {
        "reads": {word(1): [word(7)]},
        "writes": {word(1): 1, word(2): 2},
        "transientReads": {word(3): 2},
        "transientWrites": {word(4): 1},
    }


def test_a_read_of_code_counts_unless_it_only_asks_whether_there_is_any():
    top = trace("0xc1 EXTCODESIZE ISZERO 0xc2 EXTCODESIZE 0xc1 EXTCODEHASH ISZERO", "1 POP")
    assert top["extCodeAccessInfo"] == [address_of(2), address_of(1)]
    assert top["contractSize"] == {
        address_of(1): {"contractSize": 3, "opcode": 0x3B},
        address_of(2): {"contractSize": 0, "opcode": 0x3B},
    }


def test_the_top_call_has_all_preimages_once_and_in_order():
    top = trace("0 0 0 0 0 0xc1 GAS CALL 2 0 SHA3", "7 0 MSTORE8 1 0 SHA3 1 0 SHA3")
    assert top["keccak"] == ["0x0000", "0x07"]
    assert "keccak" not in top["calls"][0]


def test_an_inner_call_says_that_it_ran_out_of_gas():
    top = trace("0 0 0 0 0 0xc1 100 CALL", "0xffffffffffff 0 SHA3")
    assert (top["outOfGas"], top["calls"][0]["outOfGas"]) == (False, True)
    assert "keccak" not in top


@pytest.mark.parametrize("name", ["SLOAD", "SSTORE", "SHA3", "EXTCODECOPY", "1 CALL"])
def test_an_instruction_without_its_operands_can_be_traced(name):
    assert trace(name)["error"].startswith("stack underflow")


def test_a_contract_of_another_machine_counts_as_an_invalid_instruction():
    top = trace("0 0 0 0 0 0xc1 GAS CALL 0 0 0 0 4 GAS STATICCALL", _steps + b":\x00\x00")
    other, precompiled = top["calls"]
    assert "error" not in other
    assert (other["usedOpcodes"]["0xfe"], precompiled["usedOpcodes"]) == (1, {})


@pytest.mark.parametrize(
    ("program", "used"),
    [
        ("GAS", {"0x5a": 1, "0x0": 1}),
        ("0 0 RETURN", {"0xf3": 1}),
        ("0 0 REVERT", {"0xfd": 1}),
        ("0xc2 SELFDESTRUCT", {"0xff": 1}),
        ("0 0 0 0 4 GAS STATICCALL", {"0xfa": 1, "0x0": 1}),
    ],
)
def test_the_end_of_the_code_counts_as_a_stop_of_its_own_call(program, used):
    top = trace("0 0 0 0 0 0xc1 GAS CALL STOP", program)
    assert top["calls"][0]["usedOpcodes"] == used
    assert top["usedOpcodes"] == {"0xf1": 1, "0x0": 1}


@pytest.mark.parametrize(
    ("program", "error"),
    [
        (f"{2**64} MLOAD", "gas uint64 overflow"),
        (f"{2**64 - 63} MLOAD", "gas uint64 overflow"),
        (f"{2**64 - 64} MLOAD", "out of gas"),
        (f"{2**64} 0 SHA3", "gas uint64 overflow"),
        (f"1 {2**64} 0 MCOPY", "gas uint64 overflow"),
        (f"1 {2**64} 0 CALLDATACOPY", None),
        (f"1 {2**64} 0 0 0 4 0 CALL", "gas uint64 overflow"),
        (f"0 {2**64} RETURN", None),
    ],
)
def test_memory_beyond_64_bits_is_an_overflow_and_no_lack_of_gas(program, error):
    (inner,) = trace("0 0 0 0 0 0xc1 50000 CALL", program)["calls"]
    assert (inner.get("error"), inner["outOfGas"]) == (error, error == "out of gas")
