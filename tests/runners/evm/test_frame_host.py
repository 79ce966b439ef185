"""What a machine gets from its host: the EVM's storage, calls, logs and prices, and rows."""

import threading

import pytest

from quarkparsec.chain.rows import row_of
from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.evm.call import call
from quarkparsec.runners.evm.faults import Revert
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.host import Host
from quarkparsec.types import Gas, Hash32
from tests.runners.assembler import assemble
from tests.runners.python_machine import account, arguments, program, slot, word
from tests.runners.scene import BASE_FEE, KEY, SENDER, Scene, done, recipient

CONTRACT, OTHER, SECOND = recipient(1), recipient(2), recipient(3)
OWNER = recipient(4, home=7)
TOPICS = Hash32(b"\x01" * 32), Hash32(b"\x02" * 32)


def scene(code: bytes, other: str = "STOP") -> Scene:
    """A contract for a machine, and one for the EVM."""
    stage = Scene()
    stage.contract(CONTRACT, code, balance=9)
    stage.contract(OTHER, assemble(other))
    return stage


def words(*numbers: int | bytes) -> bytes:
    return arguments(*numbers)[4:]


def number(who: bytes) -> str:
    return hex(int.from_bytes(who, "big"))


# --- the call


@program
def _environment(host: Host) -> None:
    numbers = host.value, host.gas_price, host.block.timestamp
    host.output = words(host.caller, host.contract, host.origin, *numbers) + host.data


def test_a_machine_knows_its_call() -> None:
    stage = scene(_environment)
    output = stage.execute(CONTRACT, value=5, data=b"data").output
    numbers = 5, BASE_FEE + 1, stage.block.timestamp
    assert output == words(SENDER, CONTRACT, SENDER, *numbers) + b"data"


@program
def _hash_of_the_input(host: Host) -> None:
    host.output = keccak(host.data)


def test_reading_the_input_costs_as_much_as_copying_it() -> None:
    """The caller has paid for the memory only once, however often it passes that on."""

    def gas(size: int) -> int:
        call = f"32 0 {size} 0 {number(CONTRACT)} GAS STATICCALL POP"
        stage = scene(_hash_of_the_input, f"0 9999 MSTORE {call} 32 0 RETURN")
        result = stage.execute(OTHER)
        assert result.output == keccak(bytes(size))
        return result.gas_used

    assert gas(9600) - gas(3200) == 3 * 200


# --- the same prices as in the EVM


@program
def _load(host: Host) -> None:
    host.load(slot(1))


@program
def _store(host: Host) -> None:
    host.store(slot(1), 7)


@program
def _clear(host: Host) -> None:
    host.store(slot(2), 0)


@program
def _balance(host: Host) -> None:
    host.balance(OTHER)


@program
def _has_code(host: Host) -> None:
    assert host.has_code(OTHER) is False


@program
def _log(host: Host) -> None:
    host.log(TOPICS, b"\0" * 40)


@program
def _call(host: Host) -> None:
    host.call(OTHER, b"", value=1)


@pytest.mark.parametrize(
    ("code", "instructions"),
    [
        (_load, "1 SLOAD"),
        (_store, "7 1 SSTORE"),
        (_clear, "0 2 SSTORE"),
        (_balance, f"{number(OTHER)} BALANCE"),
        (_has_code, f"{number(OTHER)} EXTCODESIZE"),
        (_log, f"{number(TOPICS[1])} {number(TOPICS[0])} 40 0 LOG2"),
        (_call, f"0 0 0 0 1 {number(OTHER)} GAS CALL"),
    ],
)
def test_a_machine_does_and_pays_the_same_as_the_evm(code: bytes, instructions: str) -> None:
    def run(code: bytes) -> tuple[int, object]:
        stage = Scene()
        stage.contract(CONTRACT, code, balance=9, storage={2: 5})
        result = stage.execute(CONTRACT)
        words = stage.slot(CONTRACT, 1), stage.slot(CONTRACT, 2)
        return result.gas_used, (result.logs, words, stage.entry(OTHER).balance)

    arguments = instructions.rsplit(maxsplit=1)[0]
    pushes = run(assemble(arguments))[0] - run(assemble("STOP"))[0]
    gas, effects = run(assemble(instructions))
    assert run(code) == (gas - pushes, effects)


# --- calls between machines


@program
def _ask_back(host: Host) -> None:
    """Count the calls. If there is input, call the account in it, and return its answer."""
    calls = host.load(slot(0)) + 1
    host.store(slot(0), calls)
    host.output = words(calls)
    if host.data:
        answer = host.call(account(host, 0), b"", value=2)
        host.output = words(answer.succeeded, host.load(slot(0))) + answer.output


def test_machines_call_each_other_and_back() -> None:
    call_back = f"32 0 0 0 0 {number(CONTRACT)} GAS CALL"
    stage = scene(_ask_back, f"{call_back} POP CALLVALUE 32 MSTORE 64 0 RETURN")
    result = stage.execute(CONTRACT, data=arguments(OTHER))
    assert result.output == words(1, 2, 2, 2)
    assert (stage.entry(CONTRACT).balance, stage.entry(OTHER).balance) == (7, 2)


@program
def _refuse(host: Host) -> None:
    host.store(slot(0), 1)
    host.log((), b"")
    host.output = b"reason"
    raise Revert


def test_a_revert_undoes_what_a_machine_did_and_returns_the_reason() -> None:
    call = f"0 0 0 0 3 {number(CONTRACT)} GAS CALL"
    stage = scene(_refuse, f"{call} 0 MSTORE RETURNDATASIZE 32 MSTORE 64 0 RETURN")
    result = stage.execute(OTHER, value=3)
    assert (result.output, result.logs) == (words(0, 6), ())
    assert (stage.slot(CONTRACT, 0), stage.entry(CONTRACT).balance) == (0, 9)


@program
def _run_forever(host: Host) -> None:
    while True:
        host.consume_gas(1_000)


def test_a_machine_stops_when_its_gas_or_the_time_is_up() -> None:
    stage = scene(_run_forever)
    assert stage.execute(CONTRACT).error == "out of gas"
    wanted = CallMessage(SENDER, CONTRACT, Gas(30_000_000), frame_key=KEY)
    with pytest.raises(OutOfTime):
        call(stage.journal, wanted, stage.block, lambda: True)


@program
def _credit(host: Host) -> None:
    host.credit_row(OWNER, slot(1), 1)


@program
def _store_row(host: Host) -> None:
    host.store_row(OWNER, slot(1), 1)


@pytest.mark.parametrize("code", [_store, _log, _call, _credit, _store_row])
def test_a_machine_changes_nothing_in_a_static_call(code: bytes) -> None:
    stage = scene(code, f"0 0 0 0 {number(CONTRACT)} 90000 STATICCALL 0 MSTORE 32 0 RETURN")
    assert stage.execute(OTHER).output == words(0)


@program
def _call_statically(host: Host) -> None:
    host.output = words(host.call(OTHER, b"", is_static=True).succeeded)


def test_a_machine_can_make_static_calls() -> None:
    assert scene(_call_statically, "0 SLOAD STOP").execute(CONTRACT).output == words(1)
    assert scene(_call_statically, "0 0 SSTORE").execute(CONTRACT).output == words(0)


@program
def _recurse(host: Host) -> None:
    host.store(slot(0), host.load(slot(0)) + 1)
    host.call(host.contract, b"")


def test_calls_of_other_machines_than_the_evm_nest_1024_deep() -> None:
    reached: list[int] = []

    def run() -> None:
        stage = scene(_recurse)
        stage.state.put(SENDER, 2**60)
        block = stage.block._replace(gas_limit=Gas(2**62))
        fields = {"gas_limit": 2**50, "max_fee_per_gas": 7, "max_priority_fee_per_gas": 0}
        transaction = stage.transaction(CONTRACT, **fields)
        done(execute(stage.working, transaction, stage.journal.frame_key, block))
        reached.append(stage.slot(CONTRACT, 0))

    thread = threading.Thread(target=run)
    thread.start()
    thread.join()
    assert reached == [1025]


# --- rows


@program
def _keep(host: Host) -> None:
    """(owner, word): add to the owner's row, and return what it was."""
    owner = account(host, 0)
    before = host.load_row(owner, slot(1))
    host.store_row(owner, slot(1), before + word(host, 1))
    host.output = words(before)


def test_each_owner_has_rows_of_their_own() -> None:
    stage = scene(_keep)
    neighbour = recipient(5, home=7)
    for owner, amount in ((OWNER, 5), (neighbour, 6), (OWNER, 7)):
        stage.execute(CONTRACT, data=arguments(owner, amount))
    rows = [row_of(CONTRACT, owner, slot(1)) for owner in (OWNER, neighbour)]
    assert [stage.journal.storage(*row) for row in rows] == [12, 6]
    assert [row.account[-4:] for row in rows] == [OWNER[-4:]] * 2


def test_each_contract_has_rows_of_its_own() -> None:
    stage = scene(_keep)
    stage.contract(SECOND, _keep)
    outputs = [stage.execute(at, data=arguments(OWNER, 5)).output for at in (CONTRACT, SECOND)]
    assert outputs == [words(0), words(0)]
