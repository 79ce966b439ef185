"""Calls and creations: which function runs, and what its caller sees."""

from pathlib import Path

import pytest

from quarkparsec.runners.lua import PREFIX, deployable
from quarkparsec.runners.lua.abi import encode
from quarkparsec.runners.lua.interface import signature_of, types_of
from tests.runners.lua.small_world import ALICE, BOB, CAROL, SmallWorld, number, topic

TOKEN = (Path(__file__).parent / "token.lua").read_bytes()
ETHER = 10**18


@pytest.fixture
def token() -> SmallWorld:
    world = SmallWorld()
    created = world.deploy(TOKEN, encode(types_of("uint256"), [1000 * ETHER]))
    assert created.error is None, created.reason
    return world


def test_a_creation_deploys_the_source_and_runs_the_constructor(token: SmallWorld) -> None:
    assert token.state.codes[BOB] == PREFIX + TOKEN
    assert token.request("totalSupply() returns (uint256)") == 1000 * ETHER
    assert token.request("balanceOf(address) returns (uint256)", number(ALICE)) == 1000 * ETHER


def test_a_token_pays(token: SmallWorld) -> None:
    token.state.logs.clear()
    assert (
        token.request("transfer(address,uint256) returns (bool)", number(CAROL), 30 * ETHER)
        is True
    )
    balances = [
        token.request("balanceOf(address) returns (uint256)", number(who))
        for who in (ALICE, CAROL)
    ]
    assert balances == [970 * ETHER, 30 * ETHER]
    ((contract, topics, data),) = token.state.logs
    assert contract == BOB
    assert topics == (
        topic("Transfer(address,address,uint256)"),
        bytes(12) + ALICE,
        bytes(12) + CAROL,
    )
    assert int.from_bytes(data, "big") == 30 * ETHER


def test_an_error_of_the_interface_reaches_the_caller(token: SmallWorld) -> None:
    result = token.call("transfer(address,uint256)", number(ALICE), 7, caller=CAROL)
    assert result.error == "Revert"
    assert result.output == signature_of("error Poor(uint256)").selector + bytes(32)


def test_init_code_tells_the_source_from_the_arguments() -> None:
    assert deployable(b"xyz") == PREFIX + b"\x00\x00\x00\x03xyz"


# --- which function runs

DISPATCH = """contract {
  "function one(uint256 a) returns (uint256)",
  "function two() returns (uint256 x, string y)",
  "function two(uint8 a) payable returns (uint256 x, string y)",
  "function three() returns (bool)",
}
function one(a) return a + 1 end
function two(a) return a or 7, "two" end
function three() return 1 end"""


def dispatch(*more: str) -> SmallWorld:
    world = SmallWorld()
    lines = "".join(f'"{line}", ' for line in more)
    functions = "".join(
        f"function {line.split('(')[0]}() put('ran', #msg.data + 1) end " for line in more
    )
    created = world.deploy(DISPATCH.replace("contract {", "contract {" + lines) + " " + functions)
    assert created.error is None, created.reason
    return world


def test_functions_are_selected_by_name_and_types() -> None:
    world = dispatch()
    assert world.request("one(uint256) returns (uint256)", 5) == 6
    for line, values, first in (("two()", (), 7), ("two(uint8)", (3,), 3)):
        result = world.call(line, *values)
        assert result.output == encode(types_of("uint256,string"), [first, b"two"])


def test_unknown_functions_and_short_data_revert() -> None:
    world = dispatch()
    for data in (
        b"",
        b"\x01",
        b"\x01\x02\x03\x04",
        signature_of("one(uint256)").selector,
        bytes(68),
    ):
        result = world.run(world.state.codes[BOB], data, BOB)
        assert (result.error, result.output) == ("Revert", b"")


def test_only_payable_functions_take_ether() -> None:
    world = dispatch()
    assert world.call("two(uint8)", 3, value=1).error is None
    assert world.call("two()", value=1).error == "Revert"
    assert world.deploy("contract {}", value=1).error == "Revert"
    assert world.deploy("contract { 'constructor()' } function constructor() end", value=1).error
    payable = "contract { 'constructor() payable' } function constructor() end"
    assert world.deploy(payable, value=1).error is None


@pytest.mark.parametrize(
    ("lines", "data", "ran"),
    [
        (["receive()"], b"", 1),
        (["receive()"], b"\x01", None),
        (["fallback()"], b"", 1),
        (["fallback()"], b"\x01\x02\x03\x04\x05", 6),
        (["receive()", "fallback()"], b"\x01", 2),
    ],
)
def test_what_no_function_takes_goes_to_receive_or_fallback(
    lines: list[str], data: bytes, ran: int | None
) -> None:
    world = dispatch(*lines)
    result = world.run(world.state.codes[BOB], data, BOB, value=lines == ["receive()"])
    assert (result.error is None) == (ran is not None)
    assert list(world.state.words.values()) == ([] if ran is None else [ran])


def test_a_result_must_be_of_its_type() -> None:
    assert dispatch().call("three()").reason == "three: a value isn't of type bool"


def test_a_source_is_as_long_as_it_says_and_fits_in_a_contract() -> None:
    world = SmallWorld()
    for init_code in (
        PREFIX + b"\x00",
        PREFIX + b"\x00\x00\x00\x0bcontract{}",
        deployable(b"contract{}" + b" " * 24_576),
    ):
        assert world.run(init_code, b"", BOB).reason.startswith("the program is too long")
    assert world.deploy("contract{}" + " " * (24_576 - 4 - 10)).error is None


def test_constructor_arguments_are_checked() -> None:
    assert SmallWorld().deploy(TOKEN, bytes(31)).error == "Revert"
