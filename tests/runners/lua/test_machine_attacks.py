"""Programs that try to get out, to stop the machine, or to learn what differs between machines.

Each one is refused at its creation, or fails as any program does. What they would need doesn't exist: names that
aren't declared are refused before anything runs, and everything that runs has a price.
"""

from typing import Any

import pytest
from lupa.lua54 import LuaError

from quarkparsec.crypto.keccak import keccak
from quarkparsec.limits import SPARE_RUNTIME_BYTES_MAX
from quarkparsec.runners.lua.machine import Runtime
from quarkparsec.runners.lua.prices import PRICES
from quarkparsec.runners.lua.script import _SCRIPTS, Translation, Translator, translate
from quarkparsec.runners.lua.spares import RuntimePool
from quarkparsec.types import Hash32
from tests.runners.lua.small_world import GAS, SmallHost, SmallWorld, evaluate, outcome

LONG = "local s = 'x' for i = 1, 12 do s = s .. s end "
MANY = (
    "local function many(n, x) if n == 0 then return x end return "
    + "x, " * 200
    + "many(n - 1, x) end "
)
"""Returns 200 values for each level of the recursion."""

REFUSED = {
    "files": "return io.open('/etc/passwd')",
    "processes": "return os.execute('id')",
    "time": "return os.time()",
    "randomness": "return math.random()",
    "modules": "return require_('os')",
    "packages": "return package.loadlib('libc.so.6', 'system')",
    "python": "return python.eval('1')",
    "python builtins": "return python.builtins.open('/etc/passwd')",
    "more code": "return load('return 1')()",
    "a file of code": "dofile('/etc/passwd')",
    "bytecode": "return string.dump(f)",
    "globals": "return _G.os",
    "the environment": "return _ENV.os",
    "an own environment": "local _ENV = {} return x",
    "debug": "return debug.getregistry()",
    "a metatable": "setmetatable({}, {})",
    "the strings' metatable": "getmetatable('').__index = error",
    "raw access": "return rawget({}, 1)",
    "raw length": "return rawlen({})",
    "raw iteration": "return next({})",
    "catching errors": "pcall(f)",
    "catching errors with a handler": "xpcall(f, f)",
    "coroutines": "coroutine.wrap(f)()",
    "garbage collection": "return collectgarbage('count')",
    "addresses by format": "return string.format('%p', {})",
    "patterns": "return string.find('a', 'a')",
    "pattern replacement": "return string.gsub('a', 'a', 'b')",
    "repetition": "return string.rep('x', 1 << 40)",
    "packing": "return string.pack('i', 1)",
    "unpacking": "return table.unpack({1, 2})",
    "moving": "return table.move({}, 1, 1 << 40, 2)",
    "variable arguments": "return select('#', 1)",
    "methods of strings": "return ('x'):rep(1 << 40)",
    "the gas counter": "__op.pay(-1000)",
    "the library's table": "return __lib",
    "python's attributes": "local t = {f = function() end} return t.f.__globals__",
    "changing the library": "string.sub = nil",
    "aliases of the library": "local k = keccak256 while true do k('') end",
    "attributes": "local x <close> = {}",
    "fractions": "return 1 / 3",
    "infinity": "return 1e999",
    "not a number": "return 0 / 0",
    "goto": "::a:: goto a",
    "a forged number": "return '\\0number\\1" + "a" * 32 + "' + 1",
    "a forged number in brackets": "return [[\0number\1" + "a" * 32 + "]]",
}

FAILING = {
    "a file by method": "local t = {} return t.open('/etc/passwd')",
    "a function's attributes": "local t = {f = function() end} return t.f.globals",
    "calling a string": "return ('x')()",
    "calling a number": "return (5)()",
    "a string's fields": "return ('x').rep",
    "an address as text": "return '' .. {}",
    "an address by error": "error({})",
    "an address by key": "local t = {} t[{}] = 1",
    "an address by comparison": "return {} < {}",
    "endless recursion": "local function f() return f() end f()",
    "endless mutual recursion": "local g local function f() g() end g = function() f() end f()",
    "recursion through sorting": "local f f = function(a, b) table.sort({1, 2}, f) return true end f()",
    "recursion through iterators": "local function f() for x in f do end end f()",
    "bad comparison": "table.sort({1, 2, 3}, function() return 1 end)",
    "a loop over a string": "for x in 'abc' do end",
    "a closing value": "local function f() return f, nil, nil, {} end for x in f() do end",
}

ENDLESS = {
    "an empty loop": "while true do end",
    "an empty repetition": "repeat until false",
    "a long count": "for i = 1, 1 << 62 do end",
    "a longer count": "for i = 1, 1 << 250 do end",
    "a condition that computes": "local a = 1 << 200 while a * 3 // 3 == a do end",
    "a function that does nothing": "local function f() end while true do f() end",
    "an endless iterator": "for x in function() return 1 end do end",
    "a doubling string": "local s = 'x' while true do s = s .. s end",
    "joining long strings": LONG + "while true do local t = s .. 1 end",
    "comparing long strings": LONG + "local t = s .. '' while true do local b = s == t end",
    "ordering long strings": LONG + "local t = s .. '' while true do local b = s < t end",
    "long strings as keys": LONG + "local t = {} while true do t[s .. 1] = 1 end",
    "hashing long strings": LONG + "while true do keccak256(s) end",
    "cutting long strings": LONG + "while true do string.sub(s, 2) end",
    "a huge list": "local t = {} while true do t[#t + 1] = 1 end",
    "tables in tables": "local t = {} while true do t = {t} end",
    "functions that are kept": "local t = {} while true do t[#t + 1] = function() return t end end",
    "keys in one place": "local t, i = {}, 0 while true do i = i + 32767 t[i] = 1 end",
    "deleting and setting": "local t, i = {}, 0 while true do i = i + 1 t['a' .. i] = 1 t['a' .. i] = nil end",
    "visiting an emptied list": "local t = {} for i = 1, 5000 do t[i] = 1 end for i = 5000, 1, -1 do t[i] = nil end"
    " while true do for x in pairs(t) do end end",
    "sorting": "local t = {} for i = 1, 500 do t[i] = i * 7919 % 509 end while true do table.sort(t) end",
    "inserting in front": "local t = {} while true do table.insert(t, 1, 1) end",
    "large divisions": "local a, b = (1 << 255) + 1, 12345 while true do local c = a // b end",
    "decoding": "local d = abi.encode('uint256[]', {1, 2, 3}) while true do abi.decode('uint256[]', d) end",
    "reading interfaces": "local i = 0 while true do i = i + 1 try(this, 'f(uint8 a' .. i .. ')', 1) end",
    "checking signatures": "while true do ecrecover(1, 27, 1, 1) end",
    "a string of many values": MANY + "while true do string.char(many(150, 1)) end",
    "giving many values to the host": MANY + "while true do get(many(150, 1)) end",
    "calling itself": "while true do try(this, 'f()') end",
    "failing calls": "while true do try({to = this, value = 5}, 'f()') end",
}


@pytest.mark.parametrize("body", REFUSED.values(), ids=REFUSED.keys())
def test_what_would_escape_is_refused(body: str) -> None:
    source = f"contract {{ 'function f()' }} function f() {body} end"
    created = SmallWorld().deploy(source.encode("latin-1"))
    assert created.reason.startswith("line 1: "), created.reason


@pytest.mark.parametrize("body", FAILING.values(), ids=FAILING.keys())
def test_a_wrong_value_ends_the_program(body: str) -> None:
    assert outcome(f"\n{body}").reason.startswith("line 3: ")


FORGED = b"\x00number\x01" + b"a" * 32
"""Inside of programs, this could be a number of 256 bits."""


@pytest.mark.parametrize(
    "expression",
    [
        "'\\0num' .. 'ber\\1" + "a" * 32 + "'",
        "string.sub('x\\0number\\1" + "a" * 32 + "', 2)",
        "string.char(0, 110, 117, 109, 98, 101, 114, 1" + ", 97" * 32 + ")",
        "table.concat({'\\0number\\1', '" + "a" * 32 + "'})",
        "tostring('\\0num' .. 'ber\\1" + "a" * 32 + "')",
        "abi.decode('bytes', abi.encode('uint256,uint256,uint256,uint256', 32, 40, "
        "0x006e756d62657201" + "61" * 24 + ", 0x" + "61" * 8 + "00" * 24 + "))",
    ],
)
def test_a_string_is_never_taken_for_a_number(expression: str) -> None:
    body = f"local s = {expression} local t = {{[s] = 5, [s .. 'x'] = 6}} "
    assert evaluate("s", body, returns="bytes") == FORGED
    assert evaluate(
        "type(s) .. #s .. t[s] .. string.sub(s, -2) .. string.byte(s, 8)", body, returns="string"
    ) == (b"string405aa1")
    assert evaluate("keccak256(s)", body) == int.from_bytes(keccak(FORGED), "big")
    assert evaluate("s .. 'b'", body, returns="bytes") == FORGED + b"b"
    assert (
        evaluate("s < s .. 'b' and s == string.sub(s .. 'x', 1, -2)", body, returns="bool") is True
    )
    assert outcome(f"{body} return s + 1").reason.endswith("a number expected, not string")


@pytest.mark.slow
@pytest.mark.parametrize("body", ENDLESS.values(), ids=ENDLESS.keys())
def test_what_has_no_end_runs_out_of_gas(body: str) -> None:
    result = outcome(body, gas=1_000_000)
    assert (result.error, result.output, result.gas_used) == ("OutOfGas", b"", 1_000_000)


def test_no_string_is_so_long_that_its_price_overflows() -> None:
    """The square of its words doesn't fit in Lua's integers."""
    body = f"""local s = 'x' for i = 1, 16 do s = s .. s end
    s = {" .. ".join(["s"] * 40)}
    local t = {{}} for i = 1, 20000 do t[i] = s end
    table.concat(t, s)"""
    assert outcome(body, gas=70_000_000).error == "OutOfGas"


LONG_TEXTS = {
    "comparing": ("x = s < r", 2 * 2**18 // 256),
    "comparing for equality": ("x = s == r", 2**18 // 256),
    "using as a key": ("x = t[s]", 2**18 // 64),
    "visiting as keys": ("for k in pairs(t) do break end", 2 * 2**18 // 64),
    "giving to the host": ("abi.decode('', s)", 2**18 // 256),
    "reading what looks like a number": ("x = #n", 2**18 // 256),
    "cutting what looks like a number": ("x = string.sub(n, 1, 1)", 2**18 // 256),
}


@pytest.mark.parametrize(("work", "least"), LONG_TEXTS.values(), ids=LONG_TEXTS.keys())
def test_long_strings_pay_whenever_they_are_read(work: str, least: int) -> None:
    """The strings have 256 KB."""
    body = """local s, n, x = 'x', '\\0num' .. 'ber_', 0
    for i = 1, 18 do s = s .. s end for i = 1, 15 do n = n .. n end
    local r, t = s .. '', {[s .. 1] = 1, [s .. 2] = 1}"""
    without, once = (outcome(f"{body} {more}").gas_used for more in ("", work))
    assert least <= once - without < 2 * least + 1_000


SLOW_SOURCES = {
    "line breaks": "\n" * 8_000,
    "line breaks in a comment": "--[[" + "\n" * 8_000 + "]]",
    "spaces": " " * 32_000,
    "escapes": "local a = '" + "\\n" * 2_000 + "'",
    "long names": "local " + "a" * 8_000,
    "functions": "local a " + "a = function() end " * 100,
    "tables": "local a " + "a = {{{}}} " * 100,
    "numbers that need Python": "local a " + "a = 1e18 " * 100,
}


@pytest.mark.parametrize("source", SLOW_SOURCES.values(), ids=SLOW_SOURCES.keys())
def test_a_source_pays_for_what_is_slow_to_translate(source: str) -> None:
    """Each of these takes as long as a thousand words."""
    translation = translate(f"contract {{}} {source}".encode(), 10**6)
    assert isinstance(translation, Translation)
    assert translation.tokens > 1_000


@pytest.mark.parametrize(
    ("small", "big"),
    [
        ("a + 1", "b + 1"),
        ("a < 1", "b < 1"),
        ("a // 3", "b // 3"),
        ("~~a", "~~~~a"),
        ("a .. ''", "b .. ''"),
    ],
)
def test_numbers_beyond_64_bits_cost_more(small: str, big: str) -> None:
    before = "local a, b = 1 << 61, 1 << 200 local x ="
    cheap, dear = (outcome(f"{before} {expression}").gas_used for expression in (small, big))
    assert dear - cheap >= PRICES.language["big_number"]


def test_a_chain_of_strings_pays_for_each() -> None:
    short, long = (
        outcome(f"local a = 'a' local x = a{' .. a' * count}").gas_used for count in (1, 51)
    )
    assert long - short > 50 * PRICES.language["operator"]


def test_values_pay_for_each_function_that_returns_them() -> None:
    """Without that price, a recursion could copy thousands of values at each level, for the price of a call."""
    outside = (
        MANY
        + "local function pass(n, x) if n == 0 then return many(50, x) end return pass(n - 1, x) end"
    )
    once, twice, often = [
        outcome(f"pass({levels}, 1)", outside=outside).gas_used for levels in (0, 1, 101)
    ]
    assert often - once == 101 * (twice - once)
    assert twice - once > 10_000 // 8


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("get(many(50, s))", "line 2: these values are too long"),
        ("call(5, 'f()', many(50, s))", "line 2: these values are too long"),
        ("require(false, many(50, s))", "line 2: these values are too long"),
        ("return many(50, s)", "f: these values are too long"),
        (
            "local t = {} for i = 1, 300 do t[i] = s end abi.encode('uint8[]', t)",
            "line 2: a number expected, not string",
        ),
    ],
)
def test_the_host_never_copies_one_string_many_times(body: str, reason: str) -> None:
    """The copies would take gigabytes, and the program has paid for a few kilobytes."""
    assert outcome(f"{LONG}{body}", outside=MANY).reason == reason


@pytest.fixture
def grown(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """What the runtimes had allocated at the end of each call."""
    sizes: list[int] = []
    give_back = RuntimePool.give_back

    def record(spares: RuntimePool[Runtime], runtime: Runtime) -> None:
        sizes.append(runtime.bytes_used)
        give_back(spares, runtime)

    monkeypatch.setattr(RuntimePool, "give_back", record)
    return sizes


@pytest.mark.slow
@pytest.mark.parametrize(
    "body",
    [
        "local t, a = {}, 1 << 200 while true do t[#t + 1] = a + #t end",
        "local t, a = {}, 1 << 200 while true do a = a + 1 t[a] = {a} end",
        "local t, a = {}, 1 << 200 while true do a = a + 1 local b = a t[#t + 1] = function() return b end end",
        LONG + "local t = {} while true do t[#t + 1] = s .. #t end",
        LONG
        + "local t, u = {[s .. 1] = 1, [s .. 2] = 1}, {} while true do for k in pairs(t) do u[#u + 1] = k end end",
    ],
)
def test_a_full_blocks_gas_buys_little_memory(body: str, grown: list[int]) -> None:
    assert outcome(body, gas=GAS).error == "OutOfGas"
    assert max(grown) < 8 * 2**20


def test_a_runtime_that_has_grown_is_dropped() -> None:
    spares = RuntimePool(Runtime)
    runtime = spares.take()
    spares.give_back(runtime)
    assert spares.take() is runtime
    fill = lua_function(runtime, "local t = {} for i = 1, 500000 do t[i] = i end return t")
    kept = fill()
    assert runtime.bytes_used > SPARE_RUNTIME_BYTES_MAX, kept
    spares.give_back(runtime)
    assert len(spares) == 0


def lua_function(runtime: Runtime | Translator, text: str) -> Any:
    """Lua that the translation hasn't seen."""
    return runtime._lua.parts[b"program"][b"compile"](text.encode())


def test_lua_has_nothing_but_our_parts() -> None:
    """Even a program that the translation had let through would find nothing."""
    for runtime in (Runtime(), Translator()):
        assert list(runtime._lua._runtime.globals()) == []
        for text in ("return ('x').rep", "return ('1') + 1", "return print(1)", "return _G.os"):
            with pytest.raises(LuaError):
                lua_function(runtime, text)()


class Unusual(BaseException):
    """An error that no machine knows."""


class FailingHost(SmallHost):
    """A host that can't load anything."""

    error: BaseException = Unusual()

    def load(self, slot: Hash32) -> int:
        raise self.error


def test_an_error_of_the_host_passes_unchanged() -> None:
    with pytest.raises(Unusual) as caught:
        outcome("get('x')", host_type=FailingHost)
    assert caught.value is FailingHost.error
    assert evaluate("1") == 1


class ImpatientHost(SmallHost):
    """A host that gives up while the program computes."""

    def consume_gas(self, amount: int) -> None:
        super().consume_gas(amount)
        if self.gas < GAS // 2:
            raise FailingHost.error


@pytest.mark.slow
def test_the_host_can_end_a_program_that_only_computes() -> None:
    with pytest.raises(Unusual) as caught:
        outcome("while true do end", host_type=ImpatientHost)
    assert caught.value is FailingHost.error


def test_a_program_can_catch_a_failed_call_but_no_error_of_the_host() -> None:
    world = SmallWorld()
    source = "contract { 'function f()' } function f() try(this, 'f()') end"
    assert world.deploy(source).error is None
    with pytest.raises(Unusual):
        world.call("f()", host_type=FailingCalls)


class FailingCalls(SmallHost):
    """A host that can't call anything."""

    def call(self, *arguments: object, **options: object) -> object:  # type: ignore[override]
        raise Unusual


def test_with_any_gas_limit_below_what_is_needed_a_call_runs_out_of_gas() -> None:
    world = SmallWorld()
    source = """contract { 'function f(uint8[] a) returns (uint256)', 'event E()' }
    function f(a) put('x', #a) emit('E') return get('x') end"""
    assert world.deploy(source).error is None
    needed = world.call("f(uint8[])", [1, 2]).gas_used
    for gas in (*range(1200), *range(1200, needed, 97), needed - 1):
        result = world.call("f(uint8[])", [1, 2], gas=gas)
        assert (result.error, result.output, result.gas_used) == ("OutOfGas", b"", gas)
    assert world.call("f(uint8[])", [1, 2], gas=needed).error is None


def test_a_source_costs_gas_before_it_is_understood() -> None:
    for source in (
        "contract {} " + "local a " * 2000,
        "contract {" + "'function f()'," * 500,
        "--" * 9000,
    ):
        before = len(_SCRIPTS)
        assert SmallWorld().deploy(source, gas=500).error == "OutOfGas"
        assert len(_SCRIPTS) == before
