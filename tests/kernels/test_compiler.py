"""Machine code does what Python does, or raises an exception. What can't be translated exactly is refused."""

import ctypes
import textwrap

import pytest

from quarkparsec.kernels.running import RESULT_MIN, new_instance
from tests.kernels.programs import (
    DIFFERENT,
    FIELDS,
    HEAD,
    compare,
    compare_text,
    compiled,
)
from tests.plants import expect
from tests.settings import amount

PROGRAMS = amount("KERNEL_PROGRAMS", 12, quick=3)


def program(body, result="int", before=""):
    method = f"@entry\ndef run(self, a: int, given: Bytes) -> {result}:\n"
    text = method + textwrap.indent(body, "    ")
    return HEAD + before + FIELDS + textwrap.indent(text, "    ")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(PROGRAMS))
def test_random_programs_give_the_results_and_the_memory_of_python(seed):
    results = compare(seed)
    assert len({result for result in results if isinstance(result, int)}) > 1
    assert len({result for result in results if isinstance(result, type)}) > 1


def lacks_check(fault):
    def plant(monkeypatch, expressions):
        real = expressions.Expressions.fail_if

        def fail_if(self, condition, raised, node):
            if raised is not fault:
                real(self, condition, raised, node)

        monkeypatch.setattr(expressions.Expressions, "fail_if", fail_if)

    return plant


def mistakes_a_comparison(monkeypatch, expressions):
    monkeypatch.setitem(expressions._SIGNS, expressions.ast.LtE, "<")


@pytest.mark.slow
@pytest.mark.parametrize(
    "plant",
    [lacks_check(ValueError), lacks_check(OverflowError), mistakes_a_comparison],
    ids=["a byte is cut off", "a sum wraps around", "<= is <"],
)
def test_random_programs_find_a_mistake_in_the_compiler(plant, monkeypatch):
    pytest.importorskip("llvmlite")
    from quarkparsec.kernels import expressions

    plant(monkeypatch, expressions)
    expect(DIFFERENT, compare, range(40))


def test_every_operator_agrees_at_the_edges_of_64_bits():
    edges = [-(2**63), -(2**63) + 1, -65, -7, -1, 0, 1, 2, 7, 62, 63, 64, 2**32, 2**63 - 1]
    signs = ["+", "-", "*", "//", "%", "<<", ">>", "<", "&"]
    methods = [
        f"@entry\ndef with_{n}(self, a: int, b: int) -> None:\n    self.number = a {sign} b\n"
        for n, sign in enumerate(signs)
    ]
    calls = [(f"with_{n}", a, b) for n in range(len(signs)) for a in edges for b in edges]
    results = compare_text(HEAD + FIELDS + textwrap.indent("".join(methods), "    "), calls)
    assert {*results} == {None, OverflowError, ZeroDivisionError, ValueError}


@pytest.mark.parametrize(
    ("body", "fault"),
    [
        ("return given[a]", IndexError),
        ("return self.numbers[a]", IndexError),
        ("return self.pairs[-a].number", IndexError),
        ("return self.tail[a]", IndexError),
        ("return Pair(self.data[a:]).number", IndexError),
        ("self.data[:a] = given\nreturn 0", ValueError),
        ("return self.run(a, given)", RecursionError),
        ("return 1 << a", OverflowError),
    ],
)
def test_a_fault_is_an_exception_that_names_its_line(body, fault):
    text = program(body)
    kernel, line = new_instance(compiled(text), 7), text.count("\n") + 1 - body.count("\n")
    with pytest.raises(fault, match=rf"in the kernel kernel_\d+, line {line}$"):
        kernel.run(2**40, b"abc")


@pytest.mark.parametrize(
    ("body", "last"),
    [
        ("return Pair(self.data[a:]).number", 40 - 24),
        ("return self.data[a]", 39),
        ("return self.data[-a]", 40),
        ("return self.numbers[a]", 3),
        ("return self.pairs[a].number", 2),
        ("return self.pairs[-a].number", 3),
        ("return given[a]", 2),
    ],
)
def test_an_access_may_reach_the_last_byte_of_its_memory_and_no_further(body, last):
    kind = compiled(program(body))
    kernel = new_instance(kind)
    for run in (kernel.run, lambda *arguments: kind.run(kernel, *arguments)):
        assert run(last, bytes(3)) == 0
        with pytest.raises(IndexError):
            run(last + 1, bytes(3))


def test_a_byte_holds_255_and_an_argument_64_bits():
    kernel = new_instance(
        compiled(program("self.number = a\nself.data[0] = len(given)\nreturn 0"))
    )
    for edge, beyond in (-(2**63), -(2**63) - 1), (2**63 - 1, 2**63):
        assert (kernel.run(edge, bytes(255)), kernel.number, kernel.data[0]) == (0, edge, 255)
        with pytest.raises(OverflowError):
            kernel.run(beyond, b"")
    with pytest.raises(ValueError, match="in the kernel"):
        kernel.run(0, bytes(256))


def test_a_kernel_may_call_itself_256_times():
    kernel = new_instance(compiled(program("return 1 + self.run(a - 1, given) if a else 0")))
    assert kernel.run(256, b"") == 256
    with pytest.raises(RecursionError):
        kernel.run(257, b"")


def test_constants_have_64_bits_and_results_leave_room_for_faults():
    body = "self.number = HIGHEST if a else LOWEST\nreturn a"
    kernel = new_instance(compiled(program(body, before="LOWEST, HIGHEST = -2**63, 2**63 - 1\n")))
    assert (kernel.run(0, b""), kernel.number) == (0, -(2**63))
    assert (kernel.run(RESULT_MIN, b""), kernel.number) == (RESULT_MIN, 2**63 - 1)
    with pytest.raises(OverflowError):
        kernel.run(RESULT_MIN - 1, b"")
    for beyond in ("-2**63 - 1", "2**63"):
        with pytest.raises(SyntaxError, match="no constant of 64 bits"):
            compiled(program("return BEYOND", before=f"BEYOND = {beyond}\n"))


def test_an_entry_without_arguments_may_return_the_lowest_result():
    method = "    @entry\n    def run(self) -> int:\n        return self.number"
    kernel = new_instance(compiled(HEAD + FIELDS + method))
    kernel.number = RESULT_MIN
    assert kernel.run() == RESULT_MIN


@pytest.mark.parametrize(
    ("body", "why"),
    [
        ("return a / 2", "not in the subset"),
        ("return a ** 2", "not in the subset"),
        ("return 18446744073709551616", "no constant of 64 bits"),
        ("return 1.5", "no constant of 64 bits"),
        ("return a or 2", "has the type int, not bool"),
        ("return given", "has the type Bytes, not int"),
        ("given[0] = 1\nreturn 0", "can't be assigned to"),
        ("TEXT[:1] = given\nreturn 0", "can't be assigned to"),
        ("self.pair = self.pairs[0]\nreturn 0", "can't be assigned to"),
        ("self.pair.flag = a\nreturn 0", "has the type int, not bool"),
        ("view = self.data\nview = given\nreturn 0", "has the type Bytes, not memoryview"),
        ("return Pair(given).number", "has the type Bytes, not memoryview"),
        ("if a:\n    b = 1\nreturn b", "may have no value here"),
        ("for b in given:\n    pass\nreturn b", "may have no value here"),
        ("if a:\n    return 1", "may end without a result"),
        ("while a:\n    a -= 1\nelse:\n    a = 2\nreturn a", "not in the subset"),
        ("return len(given[::2])", "is a step"),
        ("return given < TEXT", "can't be compared"),
        ("return self.pair == self.pair", "can't be compared"),
        ("return 1 if self.pair else 0", "is no condition"),
        ("return self.memory[0]", "is no field"),
        ("return abs(a)", "not in the subset"),
        ("return sum([a])", "not in the subset"),
        ("return self.run(a)", "wrong number of arguments"),
        ("return self.run(a, given=given)", "not in the subset"),
        ("raise KeyError", "not in the subset"),
        ("assert a\nreturn a", "not in the subset"),
        ("try:\n    return a\nfinally:\n    pass", "not in the subset"),
        ("return helper(a)", "needs annotations"),
        ("return with_default(a)", "must be a plain function"),
        ("return Linked(self.data).number", "not in the subset"),
    ],
)
def test_what_has_no_exact_translation_is_refused_with_its_line(body, why):
    before = (
        "def helper(a): return a\ndef with_default(a: int = 1) -> int: return a\n"
        "class Linked(Record):\n    number: int\n    function: Foreign = foreign()\n"
    )
    with pytest.raises(SyntaxError, match=rf"kernel_\d+, line \d+: `.*` .*{why}"):
        compiled(program(body, before=before))


def test_an_entry_gives_python_only_numbers():
    with pytest.raises(SyntaxError, match="can't be an entry"):
        compiled(program("return given", "Bytes"))


@pytest.mark.parametrize("arguments", [(2**63, b""), (1, 5), (1, bytearray(2)), (1,), ("1", b"")])
def test_an_entry_refuses_arguments_that_it_would_misread(arguments):
    kernel = new_instance(compiled(program("self.number = 1\nreturn a")))
    with pytest.raises((OverflowError, TypeError, ValueError, ctypes.ArgumentError)):
        kernel.run(*arguments)
    assert kernel.number == 0


def test_a_foreign_function_needs_its_address_and_its_bytes():
    fields = (
        "class Program(Record):\n    data: memoryview = sized(8)\n    atoi: Foreign = foreign(4)\n"
    )
    method = "    @entry\n    def run(self, start: int) -> int:\n        return self.atoi(self.data[start:])"
    kind = compiled(HEAD + fields + method)
    kernel = new_instance(kind)
    kernel.data[:] = b"-12\0\0\0\0\0"
    for run in (kernel.run, lambda start: kind.run(kernel, start)):
        kernel.atoi.link(0)
        with pytest.raises(ValueError, match=r"kernel|isn't linked"):
            run(0)
        kernel.atoi.link(ctypes.cast(ctypes.CDLL(None).atoi, ctypes.c_void_p).value)
        assert (run(0), run(1)) == (-12, 12)
        with pytest.raises(IndexError):
            run(5)
