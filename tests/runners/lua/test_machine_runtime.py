"""What remains when a program has ended: nothing."""

import gc
import weakref

import pytest

from quarkparsec.runners.evm.faults import VMError
from quarkparsec.runners.lua import PREFIX, arithmetic, run
from quarkparsec.runners.lua.interface import signature_of
from quarkparsec.runners.lua.machine import Runtime
from tests.runners.lua.small_world import ALICE, BOB, GAS, SmallHost, SmallWorld


@pytest.mark.parametrize(
    ("body", "gas", "error"),
    [
        ("return 1", GAS, None),
        ("error('no')", GAS, "Revert"),
        ("local x x()", GAS, "Revert"),
        ("return 1 + 'a'", GAS, "Revert"),
        ("return 'a'", GAS, "Revert"),
        ("while true do end", 50_000, "OutOfGas"),
        ("put('x', 1)", GAS, "WriteProtection"),
    ],
)
def test_a_call_keeps_no_reference_to_its_host(body: str, gas: int, error: str | None) -> None:
    """With a reference, the state of an old block would stay in memory until Python looks for cycles."""
    source = f"contract {{ 'function f() returns (uint256)' }} function f() {body} end"
    data = signature_of("f()").selector
    gc.disable()
    try:
        host = SmallHost(SmallWorld(), PREFIX + source.encode(), data, BOB, ALICE, 0, gas, True)
        reference, ended = weakref.ref(host), None
        try:
            run(host)
        except VMError as fault:
            ended = type(fault.with_traceback(None)).__name__
        assert ended == error
        del host
        assert reference() is None
    finally:
        gc.enable()


def test_a_program_begins_anew_with_each_call() -> None:
    world = SmallWorld()
    source = """contract { "function f() returns (uint256)" }
    local n, t = 0, {}
    function f() n = n + 1 t[#t + 1] = n return n + #t end"""
    assert world.deploy(source).error is None
    assert [world.request("f() returns (uint256)") for _ in range(3)] == [2, 2, 2]


@pytest.mark.parametrize("body", ["local text = tostring(big)", "table.concat({}, big)"])
def test_a_fault_in_python_is_no_result_of_the_program(monkeypatch, body: str) -> None:
    source = f"contract {{ 'function f()' }} function f() local big = 1 << 100 {body} end"
    data = signature_of("f()").selector

    def call() -> None:
        run(SmallHost(SmallWorld(), PREFIX + source.encode(), data, BOB, ALICE, 0, GAS, True))

    def fail(*_: object) -> None:
        raise MemoryError

    call()
    monkeypatch.setattr(arithmetic, "str", fail, raising=False)
    with pytest.raises(MemoryError):
        call()


def test_a_program_that_lua_has_no_memory_to_load_is_not_wrong() -> None:
    runtime, program = Runtime(), b"local a = 0 " + b"a = a + 1 " * 50_000
    assert runtime._compile(b"not a program") is None
    runtime._lua._runtime.set_max_memory(runtime.bytes_used + len(program) + 50_000)
    with pytest.raises(MemoryError):
        runtime._compile(program)
