"""Random programs in the subset, and the two ways to run them."""

import ast
import operator
import random
import sys
import textwrap
from itertools import count
from types import ModuleType

import pytest

from quarkparsec.kernels.running import RESULT_MIN, new_instance, use_machine_code
from quarkparsec.kernels.subset import FAULTS
from tests.plants import Symptom
from tests.serializability.violation import blame

DIFFERENT = Symptom("machine code and Python differ")

HEAD = """from quarkparsec.kernels.subset import *
TEXT = b"constant"
class Pair(Record):
    number: int
    flag: bool
    data: memoryview = sized(5)
"""
FIELDS = """class Program(Record):
    number: int
    pair: Pair
    numbers: Array[int] = array(4)
    pairs: Array[Pair] = array(3)
    data: memoryview = sized(40)
    tail: memoryview = rest()
"""
EDGES = (-(2**63) + 1, -(2**62), -(2**32), 63, 64, 255, 256, 2**31, 2**62, 2**63 - 1)
SIGNS = ("+", "-", "*", "//", "%", "&", "|", "^", "<<", ">>")
COMPARISONS = ("==", "!=", "<", "<=", ">", ">=")
_names = count()


class Writer:
    """Writes the methods of `Program`. Each calls only earlier ones, and all loops are short."""

    def __init__(self, seed):
        self.dice, self.methods, self.counters = random.Random(seed), 0, count()

    def pick(self, depth, leaves, inner):
        return self.dice.choice(inner if depth > 0 and self.dice.random() < 0.7 else leaves)()

    def literal(self):
        dice = self.dice
        return f"({dice.choice(EDGES) if dice.random() < 0.06 else dice.randint(-2, 4)})"

    def index(self, depth):
        return self.number(depth) if self.dice.random() < 0.25 else str(self.dice.randint(-3, 2))

    def number(self, depth):
        dice, below = self.dice, depth - 1
        inner = [
            *[lambda: f"({self.number(below)} {dice.choice(SIGNS)} {self.number(below)})"] * 4,
            lambda: f"(-{self.number(below)})",
            lambda: f"({self.number(below)} if {self.test(below)} else {self.number(below)})",
            lambda: f"{dice.choice(('min', 'max'))}({self.number(below)}, {self.number(below)})",
            lambda: f"len({dice.choice((self.bytes(below), 'self.numbers', 'self.pairs'))})",
            lambda: f"{self.bytes(below)}[{self.index(below)}]",
            lambda: self.place(below),
            lambda: f"int({self.boolean(below)})",
        ]
        if self.methods:
            callee = f"self.method_{dice.randrange(self.methods)}"
            inner.append(lambda: f"{callee}({self.number(below)}, {self.bytes(below)})")
        return self.pick(depth, [self.literal, lambda: dice.choice("ab")], inner)

    def boolean(self, depth):
        dice, below = self.dice, depth - 1

        def chain():
            links = range(dice.randint(1, 2))
            later = [f" {dice.choice(COMPARISONS)} {self.number(below)}" for _ in links]
            return f"({self.number(below)}{''.join(later)})"

        inner = [
            *[chain] * 3,
            lambda: f"({self.bytes(below)} {dice.choice(('==', '!='))} {self.bytes(below)})",
            lambda: f"({self.boolean(below)} {dice.choice(('and', 'or'))} {self.boolean(below)})",
            lambda: f"(not {self.test(below)})",
            lambda: f"bool({self.test(below)})",
            lambda: f"({self.number(below)} {dice.choice(('in', 'not in'))} (0, b, 3))",
        ]
        return self.pick(depth, [lambda: f"{self.record(0)}.flag"], inner)

    def test(self, depth):
        def mixed():
            return f"({self.number(depth - 1)} or {self.bytes(depth - 1)} and b)"

        kinds = [lambda: self.boolean(depth)] * 3 + [lambda: self.number(depth), mixed]
        return self.dice.choice(kinds)()

    def record(self, depth):
        inner = [
            lambda: f"self.pairs[{self.index(depth - 1)}]",
            lambda: f"Pair(self.data[{self.index(depth - 1)}:])",
        ]
        return self.pick(depth, [lambda: "self.pair"], inner)

    def ends(self, depth):
        return ":".join(self.dice.choice(("", self.number(depth))) for _ in range(2))

    def view(self, depth):
        leaves = [lambda: "self.data", lambda: "self.tail", lambda: f"{self.record(depth)}.data"]
        return self.pick(
            depth, leaves, [lambda: f"{self.view(depth - 1)}[{self.ends(depth - 1)}]"]
        )

    def bytes(self, depth):
        leaves = [lambda: "given", lambda: "TEXT", lambda: self.view(depth)]
        return self.pick(
            depth, leaves, [lambda: f"{self.bytes(depth - 1)}[{self.ends(depth - 1)}]"]
        )

    def place(self, depth):
        places = [
            lambda: "self.number",
            lambda: f"self.numbers[{self.index(depth)}]",
            lambda: f"{self.record(depth)}.number",
            lambda: f"{self.view(depth)}[{self.index(depth)}]",
        ]
        return self.dice.choice(places)()

    def block(self, depth, in_loop=False):
        dice = self.dice
        lines = [self.statement(depth, in_loop) for _ in range(dice.randint(1, 3))]
        if dice.random() < 0.3:
            exits = [f"return {self.number(1)}", *["break", "continue"] * 2 * in_loop]
            exits += ["raise BufferError"] * (dice.random() < 0.2)
            lines.insert(dice.randrange(len(lines)), f"if {self.test(1)}: {dice.choice(exits)}")
        return textwrap.indent("\n".join(lines), "    ")

    def statement(self, depth, in_loop):
        dice, below, size = self.dice, depth - 1, self.dice.randint(0, 5)
        simple = [
            lambda: f"{dice.choice('ab')} = {self.number(3)}",
            lambda: f"{dice.choice(('a', self.place(1)))} {dice.choice(SIGNS)}= {self.number(1)}",
            lambda: f"{self.place(2)} = {self.number(2)}",
            lambda: f"a, {self.place(1)}, b = b, a & 255, {self.number(1)}",
            lambda: f"{self.record(1)}.flag = {self.boolean(2)}",
            lambda: f"{self.view(1)}[:{size}] = {self.bytes(1)}[:{size}]",
            lambda: f"self.data[1:{size + 9}] = self.data[:{size + 8}]",
            lambda: f"given = {self.bytes(2)}",
            lambda: f"hash_into(self.data[{dice.choice((8, 8, 8, 9))}:], {self.bytes(1)})",
        ]

        def repeat():
            name = f"rounds_{next(self.counters)}"
            head = f"{name} = 0\nwhile {name} < 3 and {self.test(1)}:\n    {name} += 1\n"
            return head + self.block(below, in_loop=True)

        nested = [
            lambda: (
                f"if {self.test(2)}:\n{self.block(below, in_loop)}\nelse:\n{self.block(below, in_loop)}"
            ),
            lambda: f"for a in range({self.number(1)} % 3 - 1, b % 4):\n{self.block(below, True)}",
            lambda: f"for b in {self.bytes(1)}[:3]:\n{self.block(below, True)}",
            repeat,
        ]
        return dice.choice(nested if depth and dice.random() < 0.4 else simple)()

    def program(self, count):
        text = ""
        for self.methods in range(count):
            head = f"@entry\ndef method_{self.methods}(self, a: int, given: Bytes) -> int:\n"
            text += f"{head}    b = len(given)\n{self.block(2)}\n    return {self.number(2)}\n"
        return HEAD + FIELDS + textwrap.indent(text, "    ")


class Narrow:
    """The right operand of an operator whose result must have 64 bits, as in machine code."""

    def __init__(self, number):
        self.number = number


def _narrowed(name):
    def compute(right, left):
        shifted = min(right.number, 64) if name == "lshift" else right.number
        result = getattr(operator, f"__{name}__")(left, shifted)
        if not -(2**63) <= result < 2**63:
            raise OverflowError
        return result

    return compute


for _name in ("add", "sub", "mul", "floordiv", "mod", "and", "or", "xor", "lshift", "rshift"):
    setattr(Narrow, f"__r{_name}__", _narrowed(_name))


def _with_narrow_numbers(text):
    """The program as Python, with OverflowError for a number beyond 64 bits. So both ways must agree exactly."""

    def narrow(node):
        return ast.Call(ast.Name("Narrow", ast.Load()), [node], [])

    class Narrower(ast.NodeTransformer):
        def visit(self, node):
            self.generic_visit(node)
            if isinstance(node, ast.BinOp):
                node.right = narrow(node.right)
            elif isinstance(node, ast.AugAssign):
                node.value = narrow(node.value)
            elif isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.USub):
                return ast.BinOp(ast.Constant(0), ast.Sub(), narrow(node.operand))
            return node

    return ast.fix_missing_locations(Narrower().visit(ast.parse(text)))


def _module_of(source):
    module = ModuleType(f"kernel_{next(_names)}")
    sys.modules[module.__name__], module.Narrow = module, Narrow
    exec(compile(source, module.__name__, "exec"), vars(module))  # noqa: S102
    return module


def compiled(text):
    """The class `Program` of a module's text, whose new instances run in machine code. Raises SyntaxError."""
    llvm = pytest.importorskip("quarkparsec.kernels.llvm")
    from quarkparsec.kernels.compiler import translate

    kernel, lines = _module_of(text).Program, text.splitlines()
    spans = {
        min(part.lineno for part in (node, *node.decorator_list)): node.end_lineno
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.FunctionDef)
    }

    def source_of(function):
        first = function.__code__.co_firstlineno
        return "\n".join(lines[first - 1 : spans[first]])

    code = llvm.compile_module(
        lambda module: translate(module, [kernel], source_of), is_compact=True
    )
    use_machine_code([kernel], llvm.Library(code))
    return kernel


def outcome(instance, name, *arguments):
    """What a call returns or raises, and all memory afterwards."""
    try:
        result = getattr(instance, name)(*arguments)
    except FAULTS as fault:
        result = type(fault)
    is_too_low = isinstance(result, int) and result < RESULT_MIN
    return OverflowError if is_too_low else result, bytes(instance.memory)


def compare_text(text, calls):
    """Make calls in both ways, and return their results. Raises Violation if they differ."""
    machine = new_instance(compiled(text), 7)
    python, results = new_instance(_module_of(_with_narrow_numbers(text)).Program, 7), []
    for call in calls:
        found, expected = outcome(machine, *call), outcome(python, *call)
        if found != expected:
            blame(
                f"machine code and Python differ for {call}: {found}, not {expected}, in\n{text}"
            )
        results.append(found[0])
    return results


def compare(seed, methods=10):
    dice = random.Random(seed)
    numbers = [*range(-3, 6), *range(-3, 6), *EDGES, -(2**63)]
    calls = [
        (
            f"method_{dice.randrange(methods)}",
            dice.choice(numbers),
            dice.randbytes(dice.randrange(7)),
        )
        for _ in range(300)
    ]
    return compare_text(Writer(seed).program(methods), calls)
