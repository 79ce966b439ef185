"""Programs in Lua that are slow for their gas: each operation and library function, with the worst arguments.

A body stands in the program so often that little else counts, and runs in a loop that ends before memory gets
expensive. Then the program is called again, until the gas is gone.
"""

from collections.abc import Iterator
from typing import Final

from benchmarks.assembler import assemble
from benchmarks.gas.loops import PROGRAM, PROGRAMS, STOPS, Loop
from quarkparsec.limits import PROGRAMS_LOADED_MAX
from quarkparsec.runners.lua import PREFIX

COPIES: Final = 20
"""The copies of a body in its program. Each word of it costs gas on each call."""

TURNS: Final = 200
"""The rounds of the loop around the copies."""

_FIRST: Final = hex(int.from_bytes(PROGRAM, "big"))
CALLER: Final = assemble(f"JUMPDEST 0 0 0 0 0 {_FIRST} GAS CALL POP 0 JUMP")
"""Calls the first program for ever."""


def _caller_of(count: int) -> bytes:
    """Return code that calls `count` programs in rotation."""
    return assemble(
        f"0 JUMPDEST 1 ADD 0 0 0 0 0 DUP6 {count - 1} AND {_FIRST} ADD GAS CALL POP 2 JUMP"
    )


CALLER_OF_MANY: Final = _caller_of(PROGRAMS)

BIG: Final = "local a, b, c = (1 << 255) + 12345, (1 << 128) - 159, 3 "
LONG: Final = "local s = 'x' for i = 1, 13 do s = s .. s end local r = s .. '' "
"""Two equal strings of 8 KB."""
LONGEST: Final = LONG.replace("13", "18")
"""Two equal strings of 256 KB, which take a million gas."""
LIST: Final = "local t = {} for i = 1, 100 do t[i] = i * 7919 % 101 end "
FIELDS: Final = "local t = {} for i = 1, 100 do t['field' .. i] = i end "


def programs() -> Iterator[Loop]:
    """Yield the loops of all that Lua contracts can do."""
    yield from _statements()
    yield from _operators()
    yield from _tables()
    yield from _visits()
    yield from _lists()
    yield from _strings()
    yield from _numbers()
    yield from _data()
    yield from _decoding()
    yield from _state()
    yield from _sources()


def program(
    name: str,
    body: str,
    before: str = "",
    turns: int = TURNS,
    copies: int = COPIES,
    outside: str = "",
) -> Loop:
    """Return a loop whose Lua contract runs `before` once in each call, and `body` `turns` × `copies` times."""
    lines = "'fallback()', 'event E()', 'event S(string s)', 'event I(string indexed s)', 'error R(string s)'"
    loop = f"for i = 1, {turns} do {(body + ' ') * copies} end"
    source = f"contract {{ {lines} }} {outside} function fallback() {before} {loop} end"
    return Loop(f"Lua: {name}", CALLER, program=lambda _: PREFIX + source.encode())


def _statements() -> Iterator[Loop]:
    yield program("a = b", "a = b", "local a, b")
    yield program("a, b = b, a", "a, b = b, a", "local a, b")
    yield program("do end", "do end")
    yield program("if", "if a then end", "local a")
    yield program("not", "a = not a", "local a")
    yield program("and", "a = a and a", "local a = true")
    yield program("while", "while a do end", "local a")
    yield program("repeat", "repeat until true")
    yield program("for, without turns", "for i = 1, 0 do end")
    yield program("for", "for i = 1, 99 do end", turns=20)
    yield program("for, beyond 64 bits", "for i = a, a + 50 do end", BIG, turns=20)
    yield program("for, a step beyond 64 bits", "for i = b, a, b do break end", BIG)
    yield program("a call", "f()", outside="local function f() end")
    yield program("a call of the contract's function", "f()", outside="function f() end")
    many = ", ".join(["1"] * 100)
    yield program(
        "a call with 100 values", f"f({many})", outside="local function f() end", copies=2
    )
    yield program(
        "a call that returns 100 values", "f()", outside=f"local function f() return {many} end"
    )
    yield program("a function", "a = function() end", "local a", turns=20)
    yield program(
        "a function with variables",
        "a = function() return a, b, c, d end",
        "local a, b, c, d",
        turns=20,
    )


def _operators() -> Iterator[Loop]:
    for sign in ("+", "-", "*", "//", "%", "==", "<", ">="):
        yield program(f"small {sign}", f"x = u {sign} v", "local x, u, v = 0, 1 << 40, 99")
        yield program(f"big {sign}", f"x = b {sign} c", BIG + "local x")
    yield program("-, negative", "x = u - v", "local x, u, v = 0, -(1 << 253), (1 << 253) + 5")
    yield program("//, big by big", "x = a // b", BIG + "local x")
    yield program("small |", "x = u | v", "local x, u, v = 0, 1 << 40, 99")
    for sign in ("&", "|", "~", "<<", ">>"):
        yield program(f"big {sign}", f"x = a {sign} c", BIG + "local x")
    yield program("big ~a", "x = ~a", BIG + "local x")
    yield program("big -a", "x = -b", BIG + "local x")
    yield program("== of long strings", "x = s == r", LONGEST + "local x")
    yield program("~= of long strings", "x = s ~= r", LONG + "local x")
    yield program("< of long strings", "x = s < r", LONGEST + "local x")
    yield program("<= of long strings", "x = s <= r", LONGEST + "local x")
    yield program("< of short strings", "x = s < r", "local x, s, r = 0, 'a', 'b'")
    yield program("# of a long string", "x = #s", LONGEST + "local x")
    yield program("# of a string that looks like a number", "x = #s", AMBIGUOUS + "local x")
    yield program("# of a list", "x = #t", LIST + "local x")
    yield program(".. of short strings", "x = 'a' .. c", "local x, c = 0, 'b'", turns=10)
    yield program(".. of small numbers", "x = c .. c", "local x, c = 0, 1 << 62", turns=10)
    yield program(".. of big numbers", "x = a .. a", BIG + "local x", turns=5)
    yield program(".. of long strings", "x = s .. r", LONG + "local x", turns=1, copies=2)
    yield program(
        ".. of many", "x = " + " .. ".join(["c"] * 30), "local x, c = 0, 'b'", turns=10, copies=3
    )


AMBIGUOUS: Final = (
    "local s = '\\\\0num' .. 'ber' for i = 1, 15 do s = s .. s end local r = s .. '' "
).replace("\\\\", "\\")
"""Strings of 64 KB that begin as numbers beyond 64 bits do."""


def _tables() -> Iterator[Loop]:
    yield program("{}", "x = {}", "local x", turns=10)
    yield program("{1, 2, 3}", "x = {1, 2, 3}", "local x", turns=5)
    yield program("{x = 1}", "x = {x = 1, y = 2}", "local x", turns=5)
    yield program("{[k] = 1}", "x = {[-1] = 1, [a] = 2}", BIG + "local x", turns=5)
    yield program("t.x", "x = t.field5", FIELDS + "local x")
    yield program("t[i]", "x = t[50]", LIST + "local x")
    yield program("t[i], other numbers", "x = t[-1]", LIST + "t[-1] = 2 local x")
    yield program("t[i], nothing there", "x = t[1 << 40]", LIST + "t[-1] = 2 local x")
    yield program("t.x = 1", "t.field5 = 1", FIELDS)
    yield program("t[i] = 1", "t[50] = 1", LIST)
    yield program("t[i] = nil", "t[50] = nil", LIST)
    yield program("t[i] = 1, other numbers", "t[-5] = 1", LIST)
    yield program("t[#t] = nil, t[#t + 1] = 1", "t[100] = nil t[100] = 1", LIST, turns=20)
    yield program(
        "t[i], a new string of 8 KB",
        "x = t[string.sub(s, 1)]",
        LONG + "local x, t = 0, {}",
        turns=1,
        copies=2,
    )
    yield program("t[i], a string of 8 KB", "x = t[s]", LONG + "local x, t = 0, {} t[r] = 1")
    yield program("t[i] = 1, a string of 8 KB", "t[s] = 1", LONG + "local x, t = 0, {} t[r] = 1")
    yield program(
        "t[i], a string of 100 bytes",
        "x = t[s]",
        f"local x, t = 0, {{}} local s = '{'x' * 99}' .. 1 t['{'x' * 99}' .. 1] = 1",
    )
    yield program("a growing list", "t[#t + 1] = 1", "local t = {}", turns=10)
    yield program("a growing table", "n = n + 1 t[-n] = 1", "local t, n = {}, 0", turns=5)


def _visits() -> Iterator[Loop]:
    yield program("ipairs", "for i, x in ipairs(t) do end", LIST, turns=2)
    yield program("ipairs of nothing", "for i, x in ipairs(t) do end", "local t = {}")
    yield program("pairs of nothing", "for i, x in pairs(t) do end", "local t = {}")
    yield program("pairs of one field", "for i, x in pairs(t) do end", "local t = {x = 1}")
    yield program("pairs of two fields", "for i, x in pairs(t) do end", "local t = {x = 1, y = 1}")
    yield program("pairs of a list", "for i, x in pairs(t) do end", LIST, turns=2)
    yield program(
        "pairs of a list, without a turn", "for i, x in pairs(t) do break end", LIST, turns=2
    )
    yield program("pairs of fields", "for i, x in pairs(t) do end", FIELDS, turns=2)
    yield program(
        "pairs of fields, without a turn", "for i, x in pairs(t) do break end", FIELDS, turns=2
    )
    yield program(
        "pairs of numbers",
        "for i, x in pairs(t) do break end",
        "local t = {} for i = 1, 100 do t[-i * 7919 % 101 - 500] = 1 end",
        turns=2,
    )
    yield program(
        "pairs of long keys",
        "for i, x in pairs(t) do break end",
        LONG + "local t = {} for i = 1, 5 do t[s .. i] = 1 end",
    )


def _lists() -> Iterator[Loop]:
    yield program("table.insert", "table.insert(t, 1)", "local t = {}", turns=10)
    yield program("table.insert in front", "table.insert(t, 1, 1)", LIST, turns=3)
    yield program(
        "table.remove", "table.remove(t) table.remove(t, 1) t[99] = 1 t[100] = 1", LIST, turns=10
    )
    yield program("table.remove of nothing", "table.remove(t)", "local t = {}")
    yield program("table.concat", "x = table.concat(t)", LIST + "local x", turns=1)
    yield program(
        "table.concat of big numbers",
        "x = table.concat(t)",
        BIG + "local x, t = 0, {} for i = 1, 100 do t[i] = a end",
        turns=1,
        copies=2,
    )
    yield program("table.concat of nothing", "x = table.concat(t)", "local x, t = 0, {}", turns=10)
    yield program("table.sort of nothing", "table.sort(t)", "local t = {}")
    yield program("table.sort", "table.sort(t)", LIST, turns=1)
    yield program(
        "table.sort of big numbers",
        "table.sort(t)",
        BIG + "local t = {} for i = 1, 100 do t[i] = a - i end",
        turns=1,
        copies=5,
    )
    yield program(
        "table.sort of long strings",
        "table.sort(t)",
        LONG + "local t = {} for i = 1, 100 do t[i] = s end",
        turns=1,
        copies=5,
    )
    yield program(
        "table.sort with a function",
        "table.sort(t, function(a, b) return false end)",
        LIST,
        turns=1,
        copies=5,
    )


def _strings() -> Iterator[Loop]:
    yield program("type", "x = type(a)", "local x, a = 0, 5")
    yield program("type of a big number", "x = type(a)", BIG + "local x")
    yield program(
        "tostring of a small number", "x = tostring(a)", "local x, a = 0, 1 << 62", turns=10
    )
    yield program("tostring of a big number", "x = tostring(a)", BIG + "local x", turns=10)
    yield program("tostring of a string", "x = tostring(s)", LONGEST + "local x")
    yield program(
        "tostring of a string that looks like a number", "x = tostring(s)", AMBIGUOUS + "local x"
    )
    yield program("string.sub, short", "x = string.sub(s, 1, 1)", LONGEST + "local x", turns=10)
    yield program("string.sub, 8 KB", "x = string.sub(s, 2)", LONG + "local x", turns=1, copies=2)
    yield program(
        "string.sub of what looks like a number",
        "x = string.sub(s, 1, 1)",
        AMBIGUOUS + "local x",
        turns=10,
    )
    yield program("string.byte", "x = string.byte(s, 50)", LONGEST + "local x")
    yield program(
        "string.byte of what looks like a number", "x = string.byte(s, 50)", AMBIGUOUS + "local x"
    )
    yield program("string.char", "x = string.char(65)", "local x", turns=10)
    yield program(
        "string.char, 100 values",
        f"x = string.char({', '.join(['65'] * 100)})",
        "local x",
        turns=10,
        copies=2,
    )


def _numbers() -> Iterator[Loop]:
    yield program("uint256", "x = uint256(a)", "local x, a = 0, -5")
    yield program("int256", "x = int256(a)", BIG + "local x")
    yield program("muldiv", "x = muldiv(a, a, a)", BIG + "local x")
    yield program("muldiv by a half", "x = muldiv(a, b, b - 1)", BIG + "local x")


def _data() -> Iterator[Loop]:
    yield program("keccak256 of nothing", "x = keccak256('')", "local x")
    yield program("keccak256 of 135 bytes", "x = keccak256(s)", f"local x, s = 0, '{'x' * 135}'")
    yield program("keccak256 of 31 bytes", "x = keccak256(s)", f"local x, s = 0, '{'x' * 31}'")
    yield program("keccak256 of 8 KB", "x = keccak256(s)", LONG + "local x")
    yield program("ecrecover", "x = ecrecover(d, 28, r, s)", SIGNATURE)
    yield program("ecrecover of nothing", "x = ecrecover(1, 27, 1, 1)", "local x")
    yield program("abi.encode of nothing", "x = abi.encode('')", "local x", turns=10)
    yield program("abi.encode of a number", "x = abi.encode('uint', a)", BIG + "local x", turns=10)
    yield program(
        "abi.encode of 50 numbers",
        f"x = abi.encode('{','.join(['uint'] * 50)}', {','.join(['a'] * 50)})",
        BIG + "local x",
        turns=3,
        copies=2,
    )
    yield program(
        "abi.encode of 8 KB", "x = abi.encode('bytes', s)", LONG + "local x", turns=1, copies=2
    )
    yield program(
        "abi.encode of 50 texts",
        f"x = abi.encode('{','.join(['bytes'] * 50)}', {','.join(['s'] * 50)})",
        "local x, s = 0, ''",
        turns=3,
        copies=2,
    )
    yield program(
        "abi.encode of a list", "x = abi.encode('int[]', t)", LIST + "local x", turns=1, copies=5
    )
    yield program(
        "abi.encode of a list of big numbers",
        "x = abi.encode('uint[]', t)",
        BIG + "local x, t = 0, {} for i = 1, 100 do t[i] = a end",
        turns=1,
        copies=5,
    )
    yield program(
        "abi.encode of an empty list", "x = abi.encode('int[]', t)", "local x, t = 0, {}", turns=10
    )


def _decoding() -> Iterator[Loop]:
    yield program(
        "abi.decode of a number",
        "x = abi.decode('uint', d)",
        BIG + "local x, d = 0, abi.encode('uint', a)",
        turns=50,
    )
    yield program("abi.decode of nothing", "x = abi.decode('', '')", "local x")
    yield program(
        "abi.decode of 50 numbers",
        f"x = abi.decode('{','.join(['int'] * 50)}', d)",
        f"local x, d = 0, abi.encode('{','.join(['int'] * 50)}', {','.join(['-1'] * 50)})",
        turns=3,
        copies=2,
    )
    yield program(
        "abi.decode of an empty list",
        "x = abi.decode('int[]', d)",
        "local x, d = 0, abi.encode('int[]', {})",
        turns=10,
    )
    yield program(
        "abi.decode of a list",
        "x = abi.decode('uint[]', d)",
        BIG
        + "local x, t = 0, {} for i = 1, 100 do t[i] = a end local d = abi.encode('uint[]', t)",
        turns=1,
        copies=2,
    )
    yield program(
        "abi.decode of 8 KB",
        "x = abi.decode('bytes', d)",
        LONG + "local x, d = 0, abi.encode('bytes', s)",
        turns=1,
        copies=2,
    )
    yield program(
        "abi.decode of 8 KB that nobody wants", "x = abi.decode('', s)", LONGEST + "local x"
    )
    yield program(
        "a long line that is new each time",
        "try({to = this, gas = 0}, 'f() returns (' .. s .. 'int x' .. i .. gas .. ')')",
        f"local gas = get('x') put('x', gas + 1) local s = '{'int,' * 230}'",
        turns=20,
        copies=1,
    )
    yield program(
        "a type that is new each time",
        "x = abi.encode('int x' .. i .. gas, 1)",
        "local x, gas = 0, get('x') put('x', gas + 1)",
        turns=20,
        copies=1,
    )


SIGNATURE: Final = (
    "local x, d, r, s = 0, 0x456E9AEA5E197A1F1AF7A3E85A3212FA4049A3BA34C2289B4C860FC0B0C64EF3,"
    " 0x9242685BF161793CC25603C231BC2F568EB630EA16AA137D2664AC8038825608,"
    " 0x4F8AE3BD7535248D0BD448298CC2E2071E56992D0774DC340C368AE950852ADA "
)


def _state() -> Iterator[Loop]:
    for name in ("this", "msg.sender", "msg.value", "msg.data", "block.prevrandao"):
        yield program(name, f"x = {name}", "local x")
    yield program("all facts once", f"x = {{{', '.join(FACTS)}}}", "local x", turns=1, copies=1)
    yield program("get", "x = get(1)", "local x")
    yield program("get, four keys", "x = get('a', 2, 'c', 4)", "local x")
    yield program("get, 100 keys", f"x = get({', '.join(['i'] * 100)})", "local x", copies=2)
    yield program(
        "get, 100 names", f"x = get({', '.join(['s'] * 100)})", "local x, s = 0, 'a'", copies=2
    )
    yield program("get, a string of 33 bytes", f"x = get('{'x' * 33}')", "local x")
    yield program("get, a string of 8 KB", "x = get(s)", LONG + "local x")
    yield program("put", "put(1, 0)")
    yield program("read", "x = read(5, 1)", "local x")
    yield program("write", "write(5, 1, 0)")
    yield program("credit", "credit(5, 1, 0)")
    yield program("balance", "x = balance(5)", "local x")
    yield program("pay", "pay(5, 0)")
    yield program("emit", "emit('E')")
    yield program("emit of 8 KB", "emit('S', s)", LONG, turns=20)
    yield program("emit of 8 KB, hashed", "emit('I', s)", LONG)
    yield program("call of itself, as deep as it goes", "try(this, 'f()')", turns=1, copies=1)
    yield program("call of an EVM contract", f"call({STOPPING}, 'f()')")
    yield program(
        "call of an EVM contract, 8 KB",
        f"try({STOPPING}, 'f(bytes b)', s)",
        LONG,
        turns=1,
        copies=2,
    )
    yield program("call of nothing", "", turns=1)
    yield program("failing", "error('no')", turns=1)
    yield program("failing by revert", "revert('no')", turns=1)
    yield program("failing by assert", "assert(false)", turns=1)
    yield program("failing by require", "require(false, 'no')", turns=1)
    yield program("failing with 8 KB", "error(s)", LONG, turns=1)
    yield program("failing with an error of the interface", "error('R', s)", LONG, turns=1)
    yield program("a mistake", "x = x + 1", "local x", turns=1)


STOPPING: Final = hex(int.from_bytes(STOPS, "big"))
FACTS: Final = [
    "this",
    "msg.sender",
    "msg.value",
    "msg.data",
    "tx.origin",
    "tx.gasprice",
    "block.number",
    "block.timestamp",
    "block.basefee",
    "block.chainid",
    "block.coinbase",
    "block.prevrandao",
    "block.gaslimit",
]


def _source(name: str, source: str) -> Loop:
    """Return a loop that calls contracts whose sources all differ, so that each has to be translated again."""
    lines = "contract { 'fallback()' } function fallback() end local n = "
    return Loop(
        f"Lua source: {name}",
        CALLER_OF_MANY,
        program=lambda number: PREFIX + f"{lines}{number} {source}".encode(),
    )


_SIZE: Final = 23_000
"""The size of a source that nearly fills a contract."""

_SOURCES: Final = {
    "nothing": "",
    "line breaks": "\n" * _SIZE,
    "spaced line breaks": " \n" * (_SIZE // 2),
    "statements on lines far apart": ("\n" * 500 + "local function f() end ") * 40,
    "spaces": " " * _SIZE,
    "comments": "--\n" * (_SIZE // 3),
    "long comments": "--[[]]" * (_SIZE // 6),
    "one comment": "--[[" + "\n" * _SIZE + "]]",
    "semicolons": "function f() " + ";" * _SIZE + " end",
    "small numbers": "function f() local x " + "x=1 " * (_SIZE // 4) + "end",
    "big numbers": "function f() local x " + ("x=0x" + "f" * 64 + " ") * (_SIZE // 69) + "end",
    "numbers with exponents": "function f() local x " + "x=1e9 " * (_SIZE // 6) + "end",
    "numbers with 77 exponents": "function f() local x " + "x=1e77 " * (_SIZE // 7) + "end",
    "leading zeros": "local x=0x" + "0" * _SIZE + "1",
    "escapes before carriage returns": "local x='"
    + "\\n" * (_SIZE // 4)
    + "' --"
    + "\r" * (_SIZE // 2),
    "strings": "function f() local x " + "x='' " * (_SIZE // 5) + "end",
    "strings with escapes": "function f() local x " + "x='\\n' " * (_SIZE // 7) + "end",
    "one string of escapes": "function f() local x='" + "\\n" * (_SIZE // 2) + "' end",
    "one string of line breaks": "function f() local x=[[" + "\n" * _SIZE + "]] end",
    "one string of escaped line breaks": "function f() local x='"
    + "\\\n" * (_SIZE // 2)
    + "' end",
    "operators": "function f() local x " + "x=x+x*x " * (_SIZE // 8) + "end",
}
"""What has few statements, or simple ones."""

_STATEMENTS: Final = {
    "names": "function f() local x " + "x=x " * (_SIZE // 4) + "end",
    "long names": "function f() local "
    + "x" * 190
    + " "
    + ("x" * 190 + "=1 ") * (_SIZE // 193)
    + "end",
    "functions": "function f() local x " + "x=function()end " * (_SIZE // 16) + "end",
    "blocks": "function f() " + "do end " * (_SIZE // 7) + "end",
    "loops": "function f() " + "for i=1,2 do end " * (_SIZE // 17) + "end",
    "nested blocks": ("function f{}() " + "do " * 50 + "end " * 50 + "end ").replace("f{}", "f"),
    "fields": "function f() local x " + "x.a=x.b " * (_SIZE // 8) + "end",
    "chained fields": "function f() local x " + ("x" + ".a" * 45 + "=1 ") * (_SIZE // 95) + "end",
    "tables": "function f() local x " + "x={x=1,[2]=3} " * (_SIZE // 14) + "end",
    "nested tables": "function f() local x "
    + ("x=" + "{" * 25 + "}" * 25 + " ") * (_SIZE // 53)
    + "end",
    "assignments of many": "function f() local x "
    + "x,x,x,x,x=1,2,3,4,5 " * (_SIZE // 20)
    + "end",
    "library names": "function f() local x " + "x=msg.value " * (_SIZE // 12) + "end",
    "own functions": "function f() " + "f() " * (_SIZE // 4) + "end",
    "long chains of ..": "function f() local x "
    + ("x=" + "..".join(["''"] * 50) + " ") * (_SIZE // 201)
    + "end",
    "nots": "function f() local x " + ("x=" + "not " * 25 + "x ") * (_SIZE // 104) + "end",
    "parentheses": "function f() local x "
    + ("x=" + "(" * 25 + "x" + ")" * 25 + " ") * (_SIZE // 54)
    + "end",
}


def _sources() -> Iterator[Loop]:
    for name, body in (_SOURCES | _STATEMENTS).items():
        yield _source(name, body)
    tokens = "function f() local x " + "x=1 " * 200 + "end"
    yield _source("more than a runtime keeps", tokens)._replace(
        code=_caller_of(2 * PROGRAMS_LOADED_MAX)
    )
    starving = assemble(f"JUMPDEST 0 0 0 0 0 {_FIRST} 0 CALL POP 0 JUMP")
    yield _source("called without gas", " " * _SIZE)._replace(code=starving)
    yield _interface("events", "event E{}()")
    yield _interface("events with many types", "event E{}(" + ",".join(["int"] * 100) + ")")
    yield _interface("events with modifiers", "event E{}() " + "view " * 100)
    yield _interface(
        "errors with many results", "error E{}() returns (" + ",".join(["int"] * 100) + ")"
    )


def _interface(name: str, line: str) -> Loop:
    count = 22_000 // (len(line) + 12)

    def program(number: int) -> bytes:
        lines = "".join([f"'{line.format(f'{number}x{i}')}'," for i in range(count)])
        return PREFIX + f"contract {{ 'fallback()', {lines} }} function fallback() end".encode()

    return Loop(f"Lua interface: {name}", CALLER_OF_MANY, program=program)
