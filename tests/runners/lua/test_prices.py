"""Each block has the prices of its revision, and a transaction pays once for each translation."""

import pytest

from quarkparsec.chain.rules import ONLY_GAS_DECIDES
from quarkparsec.runners.lua import PREFIX
from quarkparsec.runners.lua.prices import FIRST_PRICES, INCLUDED_TOKENS, PRICES, TOKEN
from quarkparsec.runners.lua.script import _SCRIPTS, translate
from quarkparsec.runners.machines import CALL_GAS_MIN
from tests.runners.lua.small_world import BOB, CAROL, SmallWorld, number

LONG = "local x " + "x = 1 " * 400

GAS_USED = {
    "": (1416, 2216),
    "for i = 1, 9, 2 do end": (1615, 2545),
    "for i = 1, 9 do local t = {i} if t[1] > 2 then t.x = i end end": (2485, 3285),
    "local x = (1 << 100) + 1 < 5": (1603, 2553),
    "local x = 'a' .. 1 .. table.concat({1, 2})": (1752, 2602),
    "for k in pairs({a = 1, b = 2, 3}) do end": (1833, 2828),
    "put('a', 1, get(2)) write(5, 1, read(5, 1)) credit(5, 1, 1)": (11238, 12218),
    "emit('E', 1) pay(5, 0)": (2850, 3664),
    "call(this, 'g(uint256) returns (uint256)', 1)": (3466, 5818),
    "try(this, 'g(uint256)', 1)": (3400, 5670),
    "keccak256('a') ecrecover(1, 27, 1, 1)": (4653, 5583),
    "abi.decode('int[]', abi.encode('int[]', {1, 2}))": (1947, 3197),
    "muldiv(uint256(-1), int256(1), 3)": (1737, 2857),
}
"""By the body of a function: what release 0.3.0 took, and what the present prices take."""


def code_of(body: str) -> bytes:
    lines = "'fallback()', 'g(uint256) returns (uint256)', 'event E(uint256 a)'"
    source = f"contract {{ {lines} }} function g(a) return a end function fallback() {body} end"
    return PREFIX + source.encode()


def gas_used(body: str, revision: int = ONLY_GAS_DECIDES) -> int:
    world = SmallWorld(revision)
    world.state.codes.update({BOB: code_of(body), CAROL: code_of(LONG)})
    result = world.run(code_of(body), b"", BOB)
    assert result.error is None, result
    return result.gas_used


def tokens_of(body: str) -> int:
    return translate(code_of(body).removeprefix(PREFIX), 10**6).tokens


@pytest.mark.parametrize("body", GAS_USED, ids=lambda body: body[:40])
def test_a_block_has_the_prices_of_its_revision_whatever_ran_before(body: str) -> None:
    for _ in range(2):
        assert (gas_used(body, 0), gas_used(body)) == GAS_USED[body]


def test_a_transaction_includes_the_beginning_of_its_first_program() -> None:
    beyond = tokens_of(LONG) - INCLUDED_TOKENS
    assert beyond > 0
    assert (
        gas_used(LONG) - gas_used(LONG, 0)
        == beyond * PRICES.new_token + PRICES.frame - FIRST_PRICES.frame
    )


def test_a_transaction_pays_once_for_the_translation_of_another_program() -> None:
    body = "for i = 1, {} do call(" + str(number(CAROL)) + ", 'g(uint256)', 1) end"
    never, once, twice = (gas_used(body.format(turns)) for turns in range(3))
    assert (once - never) - (twice - once) == tokens_of(LONG) * PRICES.new_token
    assert twice - once > tokens_of(LONG) * TOKEN


@pytest.mark.parametrize("is_first", [True, False])
@pytest.mark.parametrize("is_cached", [True, False])
def test_the_last_gas_decides_whatever_the_process_remembers(
    is_first: bool, is_cached: bool
) -> None:
    """The call has no function, so it reverts as soon as it has paid for the source."""
    source = f"contract {{}} function f() {LONG} end".encode()
    tokens = translate(source, 10**6).tokens
    price = tokens * TOKEN + (tokens - INCLUDED_TOKENS * is_first) * PRICES.new_token
    for gas, error in ((price, "Revert"), (price - 1, "OutOfGas")):
        SmallWorld().run(PREFIX + source, b"", BOB)
        if not is_cached:
            _SCRIPTS.pop(source)
        kept = {} if is_first else {b"another": None}
        result = SmallWorld().run(PREFIX + source, b"", BOB, gas=gas, translations=kept)
        assert (result.error, result.gas_used) == (error, gas)


def test_an_attempt_that_fails_uses_up_what_is_included() -> None:
    world, kept = SmallWorld(), {}
    assert world.run(code_of(LONG), b"", BOB, gas=5_000, translations=kept).error == "OutOfGas"
    again = world.run(code_of(LONG), b"", BOB, translations=kept).gas_used
    assert again == gas_used(LONG) + INCLUDED_TOKENS * PRICES.new_token


@pytest.mark.parametrize("size", [0, 1_500, 24_000])
def test_no_source_costs_less_than_what_lets_a_call_fail_at_once(size: int) -> None:
    price = translate(b" " * size, 10**6).tokens * TOKEN
    assert price >= CALL_GAS_MIN
    assert SmallWorld(0).run(PREFIX + b" " * size, b"", BOB, gas=price).error == "Revert"
