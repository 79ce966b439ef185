"""The language: what is Lua's, what is refused, and what a call pays for the translation."""

import pytest
from lupa.lua54 import LuaRuntime

from quarkparsec.runners.lua.script import _SCRIPTS
from tests.runners.lua.small_world import SmallWorld, evaluate, outcome

INTERFACE = 'contract { "function f() returns (string)" }\n'


SEVERAL = """function g(x) return x .. '!' end
local function none() end
local function two() return 'b', 'c' end
local function three() return 3, 2 end
"""


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ("local a, b, c = 1, 2 return a .. b .. tostring(c)", "12nil"),
        ("local a, b = 1, 2 a, b = b, a return a .. b", "21"),
        ("local i, t = 1, {} i, t[i] = i + 1, 20 return i .. t[1]", "220"),
        ("local t = {1, 2} t[1], t[2] = t[2], t[1] return t[1] .. t[2]", "21"),
        ("local x = 1 do local x = 2 end return x .. ''", "1"),
        ("local x = 1 local x = x + 1 return x .. ''", "2"),
        ("if false then return 'a' elseif nil then return 'b' else return 'c' end", "c"),
        ("local n = 0 while n < 5 do n = n + 1 if n == 3 then break end end return n .. ''", "3"),
        ("local n = 0 repeat local m = n n = n + 1 until m == 3 return n .. ''", "4"),
        ("local s = '' for i = 3, 1, -1 do s = s .. i end return s", "321"),
        ("local s = '' for i = 1, 3 do local j = i i = 9 s = s .. j end return s", "123"),
        (
            "local t = {} for i = 1, 3 do t[i] = function() return i end end return t[1]() .. t[3]()",
            "13",
        ),
        ("local n = 0 local function up() n = n + 1 return n end up() return up() .. n", "22"),
        (
            "local function f(n) if n == 0 then return 'x' end return f(n - 1) end return f(99)",
            "x",
        ),
        ("local f = function(a, b) return b end return tostring(f(1)) .. f(1, 2, 3)", "nil2"),
        (
            "local function f() return 1, 2 end local a, b, c = f() return a .. b .. tostring(c)",
            "12nil",
        ),
        ("local function f() return 1, 2 end local a, b = (f()) return a .. tostring(b)", "1nil"),
        ("return (nil or 'a') .. (false and 1 or 'b') .. tostring(nil and 1)", "abnil"),
        ("return tostring(not nil) .. tostring(not 'a')", "truefalse"),
        ("return 1 + 2 * 3 .. '' .. 10 - 4 - 3 .. '' .. 2 * (3 + 4)", "7314"),
        ("return 'a' .. 'b' == 'ab' and 'yes' or 'no'", "yes"),
        ("return -2 .. '' .. - 3 * 2 .. #'abc' .. 7 // 2", "-2-633"),
        ("return 5 & 3 | 8 .. ''", None),
        ("return (5 & 3 | 8) .. '' .. (1 << 2 + 1) .. (6 ~ 3)", "985"),
        ("return [[a]] .. [==[]]b]==] .. 'c\\65\\x42\\u{43}\\\\' .. \"'\"", "a]]bcABC\\'"),
        ("return 'a\\\nb'", "a\nb"),
        ("return --[[ a\n comment ]] 'a' -- b", "a"),
        ("local t = {f = function(x) return x end} return t.f 'a' .. t.f[[b]] .. #t.f{1}", "ab1"),
        ("local t = {a = {b = {c = 'x'}}} t.a.b['c'] = t.a.b.c .. 'y' return t.a.b.c", "xy"),
        ("; ; local a = 'x' ; return a ;", "x"),
        ("return 'a' .. two()", "ab"),
        ("return two() .. two() .. two()", "bbb"),
        ("local s = '' for i = 1, three() do s = s .. i end return s", "123"),
        ("return 'a' .. none()", None),
        ("for i = 1, 2, nil do end return ''", None),
        ("return g(3)", "3!"),
    ],
)
def test_the_language_is_lua(body: str, text: str | None) -> None:
    result = outcome(body, returns="string", outside=SEVERAL)
    if text is None:
        assert result.error == "Revert"
    else:
        assert result.output[64:].rstrip(b"\x00").decode() == text


@pytest.mark.parametrize("call", ["one()", "two()", "three()", "(three())"])
@pytest.mark.parametrize(
    "expression",
    [
        *(f"_ {sign} _" for sign in ("..", "+", "-", "*", "//", "%", "&", "|", "~", "<<", ">>")),
        *(f"tostring(_ {sign} _)" for sign in ("<", ">", "<=", ">=", "==", "~=", "or")),
        "1 .. _ .. _",
        "-_ .. ''",
        "tostring(not (_ == 5))",
        "pair(_)",
        "pair(_, _)",
        "pair((_))",
        "pair(_ or 1)",
        "pair(true and _)",
        "text({_})",
        "text({_, _})",
        "text({_, 7})",
        "text({(_)})",
        "text({x = _})",
        "text({[1] = _})",
        "text({[1] = _, [2] = _})",
        "text({[_] = 1, _})",
        "({7, 8, 9, 10, 11, 12})[_]",
        "loop(function() local s = '' for i = 1, _ do s = s .. i end return s end)",
        "loop(function() local s = '' for i = 1, 5, _ do s = s .. i end return s end)",
        "loop(function() local t = {} t[_] = _ return text(t) end)",
        "loop(function() local t, a = {} t[_], a = _ return text(t) .. tostring(a) end)",
        "loop(function() local a, b, c = _ return pair(a, b) .. tostring(c) end)",
        "loop(function() local a = 0 a = _ return a end)",
    ],
)
def test_a_call_has_as_many_values_as_in_plain_lua(expression: str, call: str) -> None:
    functions = """
    local function one() return 5 end
    local function two() return 5, 2 end
    local function three() return 5, 2, 3 end
    local function pair(a, b) return tostring(a) .. tostring(b) end
    local function text(t) return pair(t[1], t[2]) .. pair(t[3], t[4]) .. pair(t[5], t.x) end
    local function loop(body) return body() end
    """
    program = f"{functions} local function chosen() return {expression.replace('_', call)} end"
    expected = LuaRuntime().execute(f"{program} return tostring((chosen()))")
    assert evaluate("tostring(chosen())", outside=program, returns="string").decode() == expected


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("", 'line 1: a program begins with contract { "function ..." }'),
        ("contract { f }", "line 1: a line of the interface, in quotes, expected, not 'f'"),
        ("contract { 'function f()' }", "function f is missing"),
        ("contract { 'function' }", "this isn't a line of an interface: function"),
        (
            "contract { 'function f(tuple a)' }",
            "the type tuple isn't supported: function f(tuple a)",
        ),
        (
            "contract {} function constructor() end",
            "the interface has no line for the constructor",
        ),
        (
            "contract {} function pay() end",
            "the library has a function pay, too; choose another name",
        ),
        ("contract {} x = 1", "line 1: 'x' isn't a variable; write local to declare one"),
        ("contract {}\nlocal a = b", "line 2: unknown name 'b'"),
        ("contract {}\nlocal a = msg.sendr", "line 2: unknown name 'msg.sendr'"),
        ("contract {} local a = msg", "line 1: '.' expected, not end of source"),
        ("contract {} local a = keccak256", "line 1: keccak256 can only be called"),
        ("contract {} get = 1", "line 1: get can only be called"),
        ("contract {} function f() end function f() end", "line 1: there are two functions f"),
        ("contract {} do function f() end end", "line 1: inside of blocks, write local function"),
        (
            "contract {} local a = 1 / 2",
            "line 1: there are no fractions; // divides and rounds down",
        ),
        ("contract {} local a = 2 ^ 2", "line 1: there is no ^; write 1e18 for 10^18"),
        ("contract {} local a = 1.5", "line 1: a number must be whole, and below 2^256"),
        ("contract {} local a = 0x1p4", "line 1: a malformed number"),
        ("contract {} local a = 5x", "line 1: a malformed number"),
        ("contract {} goto a ::a::", "line 1: there is no goto"),
        ("contract {} ::a::", "line 1: there is no goto"),
        ("contract {} local a = {} a:b()", "line 1: there are no methods"),
        ("contract {} function f(...) end", "line 1: functions have a fixed number of parameters"),
        ("contract {} local a <const> = 1", "line 1: variables have no attributes"),
        ("contract {} return 1", "line 1: return stands outside of a function"),
        ("contract {} break", "line 1: break stands outside of a loop"),
        (
            "contract {} while true do local function f() break end end",
            "line 1: break stands outside of a loop",
        ),
        ("contract {} local __op = 1", "line 1: names that begin with __ are reserved"),
        ("contract {} local a = _ENV", "line 1: unknown name '_ENV'"),
        ("contract {} local a = 'x\n'", "line 1: a string has no end"),
        ("contract {} local a = '\\q'", "line 1: a malformed string"),
        ("contract {} --[[ x", "line 1: a long string or comment has no end"),
        ("contract {} local a = !true", "line 1: there is no !; write ~= or not"),
        ("contract {} local a = $", "line 1: an unexpected character"),
        ("contract {} local a = 1 + ", "line 1: an expression expected, not end of source"),
        ("contract {} if true then", "line 1: 'end' expected, not end of source"),
        (
            "contract {} function f() return 1 local a = 1 end",
            "line 1: nothing can follow a return",
        ),
        ("contract {} f", "line 1: '=' expected, not end of source"),
        ("contract {} f() = 1", "line 1: 'f' isn't a variable; write local to declare one"),
        ("contract {} end", "line 1: a statement expected, not 'end'"),
        (
            "contract {} for i = 1 do end",
            "line 1: a loop has a first and a last number, and perhaps a step",
        ),
        (
            "contract {} local a = " + "(" * 99 + "1" + ")" * 99,
            "line 1: this is nested too deeply",
        ),
        (
            "contract {} local a = " + "1+" * 99 + "1",
            "line 1: this expression is too long; divide it",
        ),
        ("contract {} local a = " + "{" * 99 + "}" * 99, "line 1: this is nested too deeply"),
        (
            "contract {} local " + ",".join(f"a{number}" for number in range(200)),
            "line 1: a function has too many local variables",
        ),
        (
            "contract {} function f() end f(" + ",".join("1" * 260) + ")",
            "a function has too many values at once",
        ),
        ("\x1bLua", "line 1: an unexpected character"),
    ],
)
def test_what_is_no_program_is_refused(source: str, reason: str) -> None:
    assert SmallWorld().deploy(source.encode("latin-1")).reason == reason


def test_a_mistake_is_located() -> None:
    body = "\n\n local t = {\n a = 1,\n}\n local x = 1\n if x == 1 then\n t = x .. t end"
    assert outcome(body).reason == "line 9: a string or a number expected, not table"
    body = "local s = [[\n\n]] local a = function()\n local x = nil\n x() end a()"
    assert outcome(body).reason == "line 6: only functions can be called"


def test_a_contract_can_have_functions_with_the_names_of_the_library() -> None:
    world = SmallWorld()
    source = """contract { "function get() view returns (uint256)", "function put(uint256 x)" }
    function get() return get("x") end
    function put(x) put("x", x) end"""
    assert world.deploy(source).error is None
    world.call("put(uint256)", 7)
    assert world.request("get() returns (uint256)") == 7


def test_a_number_decides_nothing() -> None:
    for body in (
        "if get('x') then end",
        "while 1 do end",
        "repeat until 0",
        "return not get('x')",
        "return get('x') and true",
        "if get('x') or true then end",
        "assert(get('x'))",
        "require(1 << 255)",
    ):
        assert outcome(body, returns="bool").reason.endswith(
            "a number isn't a condition; compare it"
        )
    assert evaluate("t.x or 5", "local t = {}") == 5


def test_every_call_pays_for_the_translation_whether_it_takes_place_or_not() -> None:
    world = SmallWorld()
    world.deploy(f"{INTERFACE} function f() return 'x' end")
    first = world.call("f()")
    _SCRIPTS.pop(world.state.codes[next(iter(world.state.codes))][4:])
    again = world.call("f()")
    assert (first.error, first.gas_used) == (None, again.gas_used)
    for gas in range(first.gas_used - 1, 0, -40):
        assert world.call("f()", gas=gas).error == "OutOfGas"
        _SCRIPTS.pop(world.state.codes[next(iter(world.state.codes))][4:])
        assert world.call("f()", gas=gas).error == "OutOfGas"


@pytest.mark.parametrize(
    "source",
    [
        "local a = true a = " + "not " * 57 + "a",
        "local a = 1 a = " + "- " * 57 + "a",
        "local a = 1 a = " + "(" * 28 + "a" + ")" * 28,
        "local a = 1 a = " + "a and " * 56 + "a",
        "local a = 1 a = " + "a or " * 56 + "a",
        "local a = 1 a = " + "a + " * 56 + "a",
        "local a = 'x' a = " + "a .. (" * 18 + "a" + ")" * 18,
        "local a = {} a = " + "{" * 28 + "}" * 28,
        "local a = {} a = " + "{[a]=" * 28 + "1" + "}" * 28,
        "local a = 1 " + "local a = function() " * 19 + "end " * 19,
        "local a = 1 " + "if a == 1 then " * 55 + "end " * 55,
        "local a = 1 " + "for i = 1, 2 do " * 27 + "end " * 27,
        "local a = {} a" + ".a" * 56 + " = 1",
        "local a = 1 " + "".join(f"local a{number} = 1 " for number in range(149)),
    ],
)
def test_what_is_within_our_limits_is_within_luas(source: str) -> None:
    assert SmallWorld().deploy("contract {} function f() " + source + " end").error is None
