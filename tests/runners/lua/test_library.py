"""What programs can ask of the world."""

import random

import pytest

from quarkparsec.chain.rules import LATEST_REVISION
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys, recipient_of
from quarkparsec.crypto.signatures import CURVE_ORDER, sign
from quarkparsec.runners.lua.abi import AbiValue, decode, encode
from quarkparsec.runners.lua.interface import types_of
from quarkparsec.runners.lua.machine import Runtime
from tests.runners.lua.small_world import (
    ALICE,
    BLOCK,
    BOB,
    CAROL,
    Result,
    SmallWorld,
    evaluate,
    number,
    outcome,
    topic,
)


def word(value: int) -> bytes:
    return value.to_bytes(32, "big")


# --- storage


def place(key: int | str, before: bytes = bytes(32)) -> bytes:
    """Where a number is. The place of a string is the one behind its hash."""
    if isinstance(key, int):
        return keccak(word(key) + before)
    return word(int.from_bytes(keccak(keccak(key.encode()) + before), "big") + 1)


def test_storage_keeps_numbers_under_any_keys() -> None:
    world = SmallWorld()
    body = "put('a', 1) put('a', 5, 2) put('a', '5', 3) put(5, 1 << 255)"
    source = f"""contract {{ "function set()", "function sum() view returns (string)" }}
    function set() {body} end
    function sum()
      return get('a') .. ' ' .. get('a', 5) .. ' ' .. get('a', '5') .. ' ' .. get(5) .. ' ' .. get('b')
    end"""
    assert world.deploy(source).error is None
    world.call("set()")
    assert world.request("sum() returns (string)") == f"1 2 3 {2**255} 0".encode()
    slots = {place("a"): 1, place(5, place("a")): 2, place("5", place("a")): 3, place(5): 2**255}
    assert world.state.words == {(BOB, slot): value for slot, value in slots.items()}


def test_a_number_is_never_where_a_string_is() -> None:
    """A contract may take keys from strangers, and they can choose the hash of a string as a number."""
    key = int.from_bytes(keccak(b"owner"), "big")
    assert evaluate("get('owner')", f"put('owner', 1) put({key}, 2)") == 1


def test_rows_live_with_their_owner() -> None:
    world = SmallWorld()
    source = f"""contract {{ "function f() returns (uint256)" }}
    function f()
      write({number(CAROL)}, "x", 7)
      credit({number(CAROL)}, "x", 5)
      return read({number(CAROL)}, "x")
    end"""
    assert world.deploy(source).error is None
    assert world.request("f() returns (uint256)") == 12
    assert world.state.words == {(BOB, CAROL, place("x")): 12}


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("get()", "a key is missing"),
        ("put()", "a value is missing"),
        ("put(1)", "a key is missing"),
        ("put('x', true)", "a number expected, not boolean"),
        ("put('x', 'a')", "a number expected, not string"),
        ("put('x', -1)", "this number can't be negative; write uint256(x)"),
        ("get(nil)", "a number expected, not nil"),
        ("get({})", "a number expected, not table"),
        ("read('x', 'a')", "a number expected, not string"),
        ("read(1 << 160, 'a')", "this number isn't an address"),
        ("write(5, 'x', -1)", "this number can't be negative; write uint256(x)"),
        ("emit('No')", "the interface has no such event"),
        ("emit()", "a string expected, not nil"),
        ("call(5, 'x')", "this isn't a line of an interface: x"),
        ("call(5, 'event x()')", "this isn't a function: event x()"),
        ("call(5, 'f(uint8)', 256)", "a value isn't of type uint8"),
        ("call(5, 'f(uint8)')", "1 values expected, not 0"),
        ("abi.decode('uint8', '')", "the data is too short"),
        ("call({to = 5, value = 1}, 'f() view')", "a view function takes no ether"),
        ("call(5, 'f(" + "uint8," * 200 + "uint8)')", "this is too long"),
        ("revert('No', 5)", "the interface has no such error"),
        ("abi.decode('bool', abi.encode('uint8', 2))", "a value isn't of type bool"),
        ("abi.encode('uint8[]', {1, 256})", "a value isn't of type uint8"),
        ("abi.encode('uint8[]', {1, {2}})", "a value isn't of type uint8"),
        ("abi.encode('function', 1)", "the type function isn't supported"),
        (
            "local s = 'x' for i = 1, 17 do s = s .. s end"
            " abi.encode('string,string,string,string,string,string,string,string', s, s, s, s, s, s, s, s)",
            "these values are too long",
        ),
        ("string.char(256)", "a byte is a number from 0 to 255"),
        ("string.sub(5, 1)", "a string expected, not number"),
        ("string.sub('a', 'b')", "a number expected, not string"),
        ("tostring({})", "a string or a number expected, not table"),
    ],
)
def test_mistakes_with_the_library_revert_with_their_reasons(body: str, reason: str) -> None:
    assert outcome(f"\n{body}").reason == f"line 3: {reason}"


ODD_VALUES = (
    "nil", "true", "0", "5", "-1", "1 << 200", "-(1 << 255)", "~0", "''", "'uint8'",
    "'f()'", "'\\255'", "'\\0num' .. 'ber\\1" + "a" * 32 + "'", "{}", "{1, 2}", "{to = this}", "{to = 5, gas = -1}",
    "{{}, f}", "f", "function() end",
)  # fmt: skip
LIBRARY = sorted(name.decode() for name in Runtime()._lua.parts[b"library"][b"functions"])


@pytest.mark.slow
@pytest.mark.parametrize("name", LIBRARY)
def test_no_arguments_do_more_than_fail_the_program(name: str) -> None:
    """Any other error would give up the whole transaction, whoever has called the contract."""
    choose = random.Random(name)
    for count in range(8):
        for _ in range(20):
            values = ", ".join(choose.choices(ODD_VALUES, k=count))
            result = outcome(f"{name}({values})", gas=100_000)
            assert result.error in (None, "Revert", "OutOfGas"), values


@pytest.mark.parametrize(
    ("expression", "value"),
    [
        ("uint256(7, 'x')", 7),
        ("int256(7, nil, 1)", 7),
        ("muldiv(6, 7, 2, 0)", 21),
        ("balance(this, 5)", 0),
        ("keccak256('', 1)", int.from_bytes(keccak(b""), "big")),
        ("ecrecover(1, 27, 0, 1, 5)", 0),
        ("abi.decode('uint8', abi.encode('uint8', 5), 6)", 5),
    ],
)
def test_surplus_arguments_are_dropped(expression: str, value: int) -> None:
    assert evaluate(expression) == value


def test_a_view_function_changes_nothing() -> None:
    for body in ("put('x', 1)", "write(5, 'x', 1)", "credit(5, 'x', 1)", "emit('E')", "pay(5, 1)"):
        world = SmallWorld()
        source = f'contract {{ "function f() view", "event E()" }} function f() {body} end'
        assert world.deploy(source).error is None
        assert world.call("f()").reason == "line 1: a view function can't change anything"


def test_in_a_static_call_the_hosts_own_error_passes() -> None:
    assert outcome("put('x', 1)", is_static=True).error == "WriteProtection"


# --- events and failures


def test_events_are_logged_as_solidity_logs_them() -> None:
    world = SmallWorld()
    source = """contract {
      "event Mixed(string indexed name, uint8 indexed small, string text, int16 less, bool indexed flag)",
      "event Empty()", "function f()"
    }
    function f() emit("Mixed", "Bob", 7, "hello", -2, true) emit("Empty") end"""
    assert world.deploy(source).error is None
    assert world.call("f()").error is None
    (_, topics, data), empty = world.state.logs
    assert topics == (
        topic("Mixed(string,uint8,string,int16,bool)"),
        keccak(b"Bob"),
        word(7),
        word(1),
    )
    assert decode(types_of("string, int16"), data) == [b"hello", -2]
    assert empty == (BOB, (topic("Empty()"),), b"")


@pytest.mark.parametrize(
    ("body", "output"),
    [
        ("revert()", ""),
        ("error()", ""),
        ("require(false)", ""),
        ("assert(nil)", "4e487b71" + word(1).hex()),
        ("revert('Poor', 5)", keccak(b"Poor(uint256)")[:4].hex() + word(5).hex()),
        ("require(1 > 2, 'Poor', 5)", keccak(b"Poor(uint256)")[:4].hex() + word(5).hex()),
        ("assert(false, 'Poor', 5)", keccak(b"Poor(uint256)")[:4].hex() + word(5).hex()),
    ],
)
def test_failures_have_soliditys_data(body: str, output: str) -> None:
    world = SmallWorld()
    source = f'contract {{ "function f()", "error Poor(uint256 have)" }} function f() {body} end'
    assert world.deploy(source).error is None
    result = world.call("f()")
    assert (result.error, result.output.hex()) == ("Revert", output)


def test_a_reason_is_passed_on_as_it_is() -> None:
    for body in ("error('no money')", "revert('no money')", "require(false, 'no money')"):
        assert outcome(body).reason == "no money"
    assert evaluate("require(5 > 4) and assert('x') == 'x'", returns="bool") is True


# --- other contracts

BANK = """contract {
  "function deposit() payable returns (uint256)",
  "function take(uint256 amount)",
  "function fail()",
  "function balanceOf(address owner) view returns (uint256)",
  "error No(uint256 code)",
}
function deposit() put(msg.sender, get(msg.sender) + msg.value) return msg.value end
function balanceOf(owner) return get(owner) end
function fail() revert("No", 5) end
function take(amount)
  local have = get(msg.sender)
  require(have >= amount, "too much")
  pay(msg.sender, amount)
  put(msg.sender, have - amount)
end"""


def bank_and_client(body: str, returns: str = "") -> tuple[SmallWorld, Result]:
    """A bank at BOB's address, and a client at CAROL's that has run `body`."""
    world = SmallWorld()
    world.state.balances = {CAROL: 100, BOB: 50}
    assert world.deploy(BANK).error is None
    source = f"""contract {{ "function f() returns ({returns})", "receive()" }}
    local bank = {number(BOB)}
    function receive() if get("again") == 1 then put("again", 0) call(bank, "take(uint256)", 10) end end
    function f() {body} end"""
    created = world.deploy(source, at=CAROL)
    assert created.error is None, created.reason
    return world, world.call("f()", at=CAROL)


def test_a_call_returns_results_and_can_send_ether() -> None:
    world, result = bank_and_client(
        "return call({to = bank, value = 30}, 'function deposit() payable returns (uint256)')",
        "uint256",
    )
    assert result.output == word(30)
    assert world.state.balances == {CAROL: 70, BOB: 80}
    assert world.request("balanceOf(address) returns (uint256)", number(CAROL)) == 30


def test_a_failed_call_fails_the_caller_in_the_same_way() -> None:
    _, result = bank_and_client("call(bank, 'fail()')")
    assert result.output == keccak(b"No(uint256)")[:4] + word(5)


def test_a_failed_call_can_be_caught() -> None:
    world, result = bank_and_client(
        "call({to = bank, value = 5}, 'deposit()')"
        " local ok, data = try({to = bank, gas = 100000}, 'fail()') put('ok', #data)"
        " return ok",
        "bool",
    )
    assert result.output == word(0)
    assert world.state.balances == {CAROL: 95, BOB: 55}
    assert 36 in world.state.words.values()


@pytest.mark.parametrize("returns", ["", " returns (uint256)"])
@pytest.mark.parametrize("name", ["call", "try"])
def test_calling_an_account_without_code_is_a_mistake(name: str, returns: str) -> None:
    """In Solidity, too: a wrong address must not look like a success."""
    world, result = bank_and_client(f"{name}({{to = 5, value = 1}}, 'f(){returns}')")
    assert result.reason == f"line 4: there is no contract at 0x{5:040x}"
    assert world.state.balances == {CAROL: 100, BOB: 50}


def test_a_called_contract_cant_use_up_its_callers_gas() -> None:
    """Neither with long revert data nor with more data than its caller asks for."""

    def callers_gas(ending: str, returns: str, doublings: int, revision: int) -> int:
        world = SmallWorld(revision)
        body = f"local s = 'x' for i = 1, {doublings} do s = s .. s end {ending}"
        world.deploy(f"contract {{ 'function f() returns ({returns})' }} function f() {body} end")
        source = f"""contract {{ "function f()" }}
        function f() try({number(BOB)}, "f() returns (uint256)") put("done", 1) end"""
        assert world.deploy(source, at=CAROL).error is None
        called = world.call("f()", translations={b"the caller": None}).gas_used
        return world.call("f()", at=CAROL).gas_used - called

    for callee in (("error(s)", ""), ("return 1, s", "uint256 x, string y")):
        assert callers_gas(*callee, 17, 0) < 5_000
        assert callers_gas(*callee, 17, LATEST_REVISION) == callers_gas(
            *callee, 10, LATEST_REVISION
        )


def test_a_called_contract_can_call_back() -> None:
    """The bank pays before it books, so its client takes the money twice."""
    world, result = bank_and_client(
        "call({to = bank, value = 10}, 'deposit()') put('again', 1) call(bank, 'take(uint256)', 10)"
    )
    assert result.error is None
    assert world.state.balances == {CAROL: 110, BOB: 40}


def test_each_call_has_its_own_variables() -> None:
    world = SmallWorld()
    source = """contract { "function f(uint256 n) returns (uint256)" }
    local count = 0
    function f(n)
      count = count + 1
      if n > 0 then call(this, "f(uint256) returns (uint256)", n - 1) end
      return count
    end"""
    assert world.deploy(source).error is None
    assert world.request("f(uint256) returns (uint256)", 5) == 1


def test_wei_can_be_paid_to_anybody() -> None:
    world, result = bank_and_client("pay(5, 10)")
    assert result.error is None
    assert world.state.balances == {CAROL: 90, BOB: 50, bytes(19) + b"\x05": 10}
    assert bank_and_client("pay(5, 101)")[1].error == "Revert"


def test_balance_reads_the_money_of_an_account() -> None:
    _, result = bank_and_client("return balance(this)", "uint256")
    assert result.output == word(100)


# --- data


def test_a_program_reads_the_facts_of_its_call_and_block() -> None:
    facts = {
        "this": number(BOB),
        "msg.sender": number(CAROL),
        "msg.value": 0,
        "tx.origin": number(ALICE),
        "tx.gasprice": 9,
        "block.number": BLOCK.number,
        "block.timestamp": BLOCK.timestamp,
        "block.basefee": BLOCK.base_fee,
        "block.chainid": BLOCK.chain_id,
        "block.coinbase": number(BLOCK.coinbase),
        "block.prevrandao": int.from_bytes(BLOCK.prevrandao, "big"),
        "block.gaslimit": BLOCK.gas_limit,
    }
    for name, value in facts.items():
        assert evaluate(name, caller=CAROL) == value
    assert evaluate("#msg.data") == 4


def test_hashes_and_encodings_give_the_known_values() -> None:
    assert evaluate("keccak256('abc')") == int.from_bytes(keccak(b"abc"), "big")
    expression = "abi.encode('address, string,int8[] , bytes4', 5, 'hi', {-1, 2}, 0x12345678)"
    types = types_of("address,string,int8[],bytes4")
    expected: list[AbiValue] = [5, b"hi", [-1, 2], 0x12345678]
    assert evaluate(expression, returns="bytes") == encode(types, expected)
    body = f"local a, b, c, d = abi.decode('address,string,int8[],bytes4', {expression})"
    assert evaluate("a .. b .. c[1] .. #c .. d", body, returns="string") == b"5hi-12305419896"


def test_a_signature_names_its_signer() -> None:
    (key,) = derive_keys(TEST_MNEMONIC, 1)
    digest = keccak(b"message")
    parity, r, s = sign(digest, key)
    hash_number = int.from_bytes(digest, "big")
    signer = number(recipient_of(key))
    assert evaluate(f"ecrecover({hash_number}, {27 + parity}, {r}, {s})") == signer
    for v, bad_s in ((27 + parity, 0), (28 - parity, CURVE_ORDER - s), (parity, s), (29, s)):
        assert evaluate(f"ecrecover({hash_number}, {v}, {r}, {bad_s})") == 0


def test_conversions_keep_the_bits() -> None:
    assert evaluate("uint256(-1)") == 2**256 - 1
    assert evaluate("int256((1 << 255) + 5)", returns="int256") == 5 - 2**255
    assert evaluate("int256(uint256(-7))", returns="int256") == -7


@pytest.mark.parametrize(
    ("expression", "text"),
    [
        ("string.sub('hello', 2, 3)", "el"),
        ("string.sub('hello', -3)", "llo"),
        ("string.sub('hello', 2, 1 << 200)", "ello"),
        ("string.sub('hello', -(1 << 200), 1)", "h"),
        ("string.sub('hello', 1 << 200)", ""),
        ("string.byte('A') .. ''", "65"),
        ("tostring(string.byte('A', 2))", "nil"),
        ("string.char(72, 105)", "Hi"),
        ("string.char()", ""),
        (
            "type(1) .. type(1 << 200) .. type('') .. type({}) .. type(nil) .. type(true)",
            "numbernumberstringtablenilboolean",
        ),
        (
            "tostring(nil) .. tostring(true) .. tostring(false) .. tostring(-(1 << 200))",
            f"niltruefalse{-(2**200)}",
        ),
        ("table.concat({1, 'a', 1 << 70}, ', ')", f"1, a, {2**70}"),
    ],
)
def test_functions_on_strings_give_the_known_values(expression: str, text: str) -> None:
    assert evaluate(expression, returns="string").decode() == text
