"""The native interpreter at its limits: depth, memory, input, code, threads and time."""

import ctypes
import random
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import psutil
import pytest

from quarkparsec.chain.rules import CODE_SIZE_LIMIT_MAX
from quarkparsec.kernels.subset import address_of
from quarkparsec.limits import BLOCK_GAS_MAX, CALL_DEPTH_MAX
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.evm import interpreter
from quarkparsec.runners.evm.destinations import Destinations
from quarkparsec.runners.evm.forks import RULES
from quarkparsec.runners.evm.frame import Frame, Message
from quarkparsec.runners.evm.native import interpreter as native_interpreter
from quarkparsec.runners.evm.native import layout
from quarkparsec.runners.evm.native.interpreter import guarded_host
from quarkparsec.runners.evm.world import OutOfTime, World
from quarkparsec.runners.machines import CALL_GAS_MIN
from quarkparsec.runners.outcome import NeedKeys
from quarkparsec.runners.trial import FIRST_TRIAL, Trial
from quarkparsec.state import missing
from tests.runners.assembler import assemble, push, returning
from tests.runners.evm.engines import interpreter_with, native, plain
from tests.runners.scene import KEY, SENDER, Scene, recipient

FIRST, SECOND = recipient(1), recipient(2)
TO_SECOND = f"0x{SECOND.hex()}"
INIT_CODE_BYTES_MAX = 2 * CODE_SIZE_LIMIT_MAX


def run(codes, gas=BLOCK_GAS_MAX, data=b"", trial=FIRST_TRIAL, **scene_fields):
    scene = Scene(base_fee=0, **scene_fields)
    scene.state.put(SENDER, 10**30)
    for contract, code in zip((FIRST, SECOND), codes, strict=False):
        scene.contract(contract, code, balance=100)
    transaction = scene.transaction(FIRST, gas_limit=gas, data=data)
    return execute(
        scene.working, transaction, KEY, scene.block._replace(gas_limit=gas), None, trial
    )


def alike(*codes, **rest):
    with plain():
        expected = run(codes, **rest)
    with native():
        assert run(codes, **rest) == expected
    return expected


def test_calls_nest_to_the_limit_with_the_longest_code():
    counting = assemble(f"32 0 0 0 0 ADDRESS GAS CALL POP 0 MLOAD 1 ADD {returning(1)}")
    done = alike(counting.ljust(INIT_CODE_BYTES_MAX, b"\x5b"), gas=2**50)
    assert int.from_bytes(done.output) == CALL_DEPTH_MAX + 1


def test_the_arena_holds_whatever_a_block_can_pay_for():
    frames = CALL_DEPTH_MAX + 1
    words_each = (512 * BLOCK_GAS_MAX / frames) ** 0.5  # equal shares buy the most
    most = frames * (layout.FRAME_BYTES + 32 * words_each)
    assert layout.FRAMES + most < layout.BASE_MAX


def test_the_memory_of_deep_calls_goes_back_to_the_system():
    code = assemble("1 200000 MSTORE 0 0 0 0 0 ADDRESS GAS CALL")
    before = psutil.Process().memory_info().rss
    with native():
        assert run([code], gas=2**40).status == 1  # 200 MB
    assert psutil.Process().memory_info().rss - before < 50 * 2**20


@pytest.mark.slow
def test_frames_beyond_the_arena_run_in_the_plain_interpreter():
    counting = f"1 400000 MSTORE 32 0 2000 0 0 ADDRESS GAS CALL POP 0 MLOAD 1 ADD {returning(1)}"
    assert int.from_bytes(alike(assemble(counting), gas=2**60).output) == CALL_DEPTH_MAX + 1


def test_a_frame_with_more_memory_than_an_arena_holds_runs_in_the_plain_interpreter():
    with native():
        done = run(
            [assemble(f"1 {layout.MEMORY_BYTES_MAX} MSTORE MSIZE {returning(1)}")], gas=2**60
        )
        assert int.from_bytes(done.output) == layout.MEMORY_BYTES_MAX + 32
        assert run([assemble(f"7 {returning(1)}")]).output == (7).to_bytes(32)


def test_the_largest_memory_is_passed_on_and_returned():
    size = 3_000_000
    caller = (
        f"CALLDATASIZE 0 {size - 100_000} CALLDATACOPY 0 0 {size} 0 {TO_SECOND} GAS STATICCALL"
    )
    caller += f" RETURNDATASIZE 0 1 RETURNDATACOPY MSIZE 0 SHA3 {returning(1)}"
    echo = "CALLDATASIZE 0 0 CALLDATACOPY CALLDATASIZE 0 RETURN"
    assert alike(assemble(caller), assemble(echo), data=bytes(range(250)) * 400).status == 1


@pytest.mark.parametrize("size", [INIT_CODE_BYTES_MAX, INIT_CODE_BYTES_MAX + 1])
@pytest.mark.parametrize("last", [b"\x5b", b"\x5b\x7f", b"\x60\x5b"], ids=bytes.hex)
def test_a_jump_to_the_end_of_the_longest_code(size, last):
    code = (push(size - len(last) + last.index(0x5B)) + b"\x56").ljust(
        size - len(last), b"\0"
    ) + last
    calling = assemble(f"0 0 0 0 {TO_SECOND} 50000 DELEGATECALL {returning(1)}")
    assert alike(code).status == alike(calling, code).output[-1] == (last[0] == 0x5B)


@pytest.mark.parametrize("size", [CODE_SIZE_LIMIT_MAX, INIT_CODE_BYTES_MAX, 2**22])
def test_a_code_of_any_size_runs_in_machine_code(size, monkeypatch):
    ending = assemble(f"JUMPDEST CODESIZE {returning(1)}")
    code = (push(size - len(ending)) + b"\x56").ljust(size - len(ending), b"\0") + ending
    calling = assemble(f"32 0 0 0 {TO_SECOND} GAS STATICCALL 32 0 RETURN")
    with native(), monkeypatch.context() as patch:
        patch.delattr(interpreter, "run")
        assert run([code]).output == run([calling, code]).output == size.to_bytes(32)


@pytest.mark.parametrize("size", range(1, 33))
def test_a_push_that_the_code_cuts_short_stops_the_frame(size):
    for data in range(size + 1):
        assert alike(bytes((0x5F + size,)) + b"\xfe" * data).status == 1


def test_jumps_lead_where_they_do_in_the_plain_interpreter():
    dice, start = random.Random(0), assemble("0 CALLDATALOAD JUMP")
    pieces = [b"\x5b\0", b"\x5b\0", b"\0", *[bytes((0x60 + n,)) for n in (0, 0, 1, 7, 8, 31)]]
    found = set()
    for count in range(60, 76):
        code = start + b"".join(dice.choices(pieces, k=count))
        for place in [place for place, byte in enumerate(code) if byte == 0x5B]:
            with native():
                status = run([code], data=place.to_bytes(32)).status
            assert status == (place in Destinations(code))
            found.add(status)
    assert found == {0, 1}


@pytest.mark.parametrize("gas", [0, 17, 18, 149, 150, 10_000])
@pytest.mark.parametrize("value", [0, 1])
@pytest.mark.parametrize(("number", "word"), [(4, 7), (6, 0), (6, 7)])
def test_a_precompiled_contract_gets_its_gas_and_returns_the_rest(gas, value, number, word):
    call = f"{word} 0 MSTORE 40 128 32 0 {value} {number} {gas} CALL 32 MSTORE"
    alike(assemble(f"{call} RETURNDATASIZE 64 MSTORE GAS 96 MSTORE 192 0 RETURN"))


@pytest.mark.parametrize("gas", [CALL_GAS_MIN - 1, CALL_GAS_MIN, 420, 5_000])
@pytest.mark.parametrize("code", [b"\xefLua", b"\xefLuacontract {}", b"\xefnone"])
def test_a_call_of_another_machine_with_little_gas(gas, code):
    calling = f"0 0 0 0 0 {TO_SECOND} {gas} CALL RETURNDATASIZE GAS {returning(3)}"
    alike(assemble(calling), code)


@pytest.mark.parametrize(
    "name",
    [
        "SLOAD",
        "SSTORE",
        "BALANCE",
        "EXTCODESIZE",
        "EXTCODEHASH",
        "EXTCODECOPY",
        "CALL",
        "DELEGATECALL",
    ],
)
@pytest.mark.parametrize("left", [0, 99, 100])
def test_a_callee_without_the_gas_for_an_access_has_still_tried_it(name, left):
    callee = assemble("PUSH0 " * 5 + f"{153 if 'CALL' in name else 'PUSH0'} 153 {name}")
    gas = left + 15 + ("CALL" in name)

    def seen():
        scene = Scene(base_fee=0)
        scene.state.put(SENDER, 10**30)
        calling = f"0 0 0 0 0 {TO_SECOND} {gas} CALL 0 MSTORE GAS 32 MSTORE 64 0 RETURN"
        scene.contract(FIRST, assemble(calling))
        scene.contract(SECOND, callee)
        transaction = scene.transaction(FIRST, gas_limit=100_000)
        done = execute(scene.working, transaction, KEY, scene.block, None, FIRST_TRIAL)
        return done, scene.journal.accessed, scene.journal.warm

    with plain():
        expected = seen()
    with native():
        assert seen() == expected


def test_without_room_for_a_second_arena_nothing_happens_and_the_first_one_goes_on(monkeypatch):
    def refuse():
        raise OSError("no addresses")

    def frame_with(out_of_time):
        scene = Scene()
        world = World(scene.journal, scene.block, RULES["osaka"], SENDER, 0, out_of_time)
        return Frame(world, Message(SENDER, FIRST, 0, b"", 0, False), code, 10**6)

    def start_another():
        with pytest.raises(OSError, match="no addresses"):
            own.run(second)
        refusals.append(second.gas)
        return False

    code = assemble("100000 0 SHA3 POP " * 4 + f"7 {returning(1)}")
    with native():
        own = interpreter_with()
    first, second, refusals = frame_with(start_another), frame_with(None), []
    monkeypatch.setattr(native_interpreter, "guarded_host", refuse)
    own.run(first)
    own.run(second)
    assert set(refusals) == {10**6}
    assert (first.output, first.gas) == (second.output, second.gas)
    assert first.output == (7).to_bytes(32)


@pytest.mark.parametrize("words", [1024, 1025])
def test_a_stack_can_be_full(words):
    assert alike(b"\x5f\x19" + b"\x80" * (words - 1)).status == (words == 1024)


def test_the_own_balance_follows_payments_and_creations():
    pay = f"0 0 0 0 3 {TO_SECOND} GAS CALL POP"
    code = f"SELFBALANCE POP {pay} SELFBALANCE 0 MSTORE 0 0 4 CREATE SELFBALANCE 32 MSTORE 64 0 RETURN"
    assert alike(assemble(code), b"\0").output == (97).to_bytes(32) + (93).to_bytes(32)


def test_an_abandoned_run_is_charged_for_all_its_frames(monkeypatch):
    monkeypatch.setattr(missing, "MISSING_MAX", 0)
    caller = assemble(f"1 1 SSTORE 0 0 0 0 0 {TO_SECOND} 90000 CALL")
    outcome = alike(caller, assemble("1 1 SSTORE 101 BALANCE"), shard_count=2)
    assert isinstance(outcome, NeedKeys)
    assert 60_000 < outcome.gas_used < 80_000


@pytest.mark.parametrize(
    "code", [b"\x5b\x5f\x56", assemble("100000 0 SHA3 POP " * 100)], ids=["a loop", "no jumps"]
)
def test_a_run_stops_when_its_time_is_up(code):
    answers = iter([False] * 3)
    with native(), pytest.raises(OutOfTime):
        run([code], trial=Trial(0, lambda: next(answers, True)))


def test_threads_do_not_share_an_arena():
    code = assemble("0 CALLDATALOAD 0 MSTORE " + "1 SLOAD POP " * 2000 + "32 0 RETURN")
    inputs = [number.to_bytes(32) for number in range(40)]
    with native(), ThreadPoolExecutor(4) as threads:
        assert [*threads.map(lambda data: run([code], data=data).output, inputs)] == inputs


def test_the_whole_arena_can_be_written():
    arena = guarded_host().arena
    for place in (0, layout.ARENA_BYTES - 1):
        ctypes.memset(address_of(arena) + place, 7, 1)
        assert arena[place] == 7


@pytest.mark.parametrize("place", [-1, -layout.GUARD_BYTES, layout.ARENA_BYTES])
def test_an_access_beside_the_arena_ends_the_process(place):
    program = (
        "import ctypes, resource; from quarkparsec.runners.evm.native.interpreter import guarded_host, address_of;"
        "resource.setrlimit(resource.RLIMIT_CORE, (0, 0));"
        f"arena = guarded_host().arena; ctypes.string_at(address_of(arena) + {place}, 1)"
    )
    ended = subprocess.run([sys.executable, "-c", program], check=False)
    assert ended.returncode in (-signal.SIGSEGV, -signal.SIGBUS)
