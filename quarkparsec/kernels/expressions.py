"""Translates the expressions of the subset into LLVM IR, with every check that Python would make.

A function in machine code returns three numbers: a fault, or else 0, and the two parts of a `Term`. Every call checks
for a fault and passes it on, as Python passes an exception on.
"""

import ast
import builtins
import operator
from collections.abc import Callable
from types import FunctionType
from typing import Any, Final, NamedTuple, NoReturn, get_args, get_origin

from quarkparsec.kernels.running import fault_number, is_own_module
from quarkparsec.kernels.subset import (
    Array,
    Bytes,
    Field,
    Foreign,
    is_record,
    item_size,
)
from quarkparsec.kernels.writer import Function, Value, Variable

NUMBERS: Final = int, bool
BYTES: Final = Bytes, memoryview

_SIGNS: Final[dict[type, str]] = {
    ast.Eq: "==",
    ast.NotEq: "!=",
    ast.Lt: "<",
    ast.LtE: "<=",
    ast.Gt: ">",
    ast.GtE: ">=",
}
_OVERFLOWING: Final[dict[type, str]] = {ast.Add: "sadd", ast.Sub: "ssub", ast.Mult: "smul"}
_BITWISE: Final[dict[type, Callable[[Value, Value], Value]]] = {
    ast.BitAnd: operator.and_,
    ast.BitOr: operator.or_,
    ast.BitXor: operator.xor,
}
_LOWEST: Final = -(2**63)
_UNKNOWN: Final = object()


class Term(NamedTuple):
    """A value with its type: a number, or the address and the size of bytes, a record or an array."""

    kind: Any
    value: Value
    size: Value


class Local:
    """A variable of a function. It keeps the type of its first value."""

    def __init__(self, first: Term) -> None:
        self.kind: Final = first.kind
        self._value: Final = Variable(first.value)
        self._size: Final = Variable(first.size)

    def __call__(self) -> Term:
        return Term(self.kind, self._value(), self._size())

    def set(self, term: Term) -> None:
        self._value.set(term.value)
        self._size.set(term.size)


class Expressions(Function):
    """The part of a function's translation that handles expressions."""

    def __init__(self, module: Any, name: str, source: Any, count: int, number: int) -> None:
        """Start translating the Python function `source`. `count` is the number of parameters of its machine code,
        and `number` is the index of its module.
        """
        super().__init__(module, name, (64, 64, 64), *[64] * count)
        self.source: Final = source
        self.locals: Final[dict[str, Local]] = {}
        self.bound: set[str] = set()
        """The variables that have a value on every way to the current statement."""
        self._module_number: Final = number

    def term(self, node: ast.expr) -> Term:
        """Write an expression."""
        if (known := self.known(node)) is not _UNKNOWN:
            return self._constant_term(known, node)
        match node:
            case ast.Name(name):
                is_bound = name in self.bound
                return (
                    self.locals[name]()
                    if is_bound
                    else self.refuse(node, "may have no value here")
                )
            case ast.Attribute() | ast.Subscript():
                return self.load(*self.place(node))
            case ast.BinOp(left, sign, right):
                return self.compute(node, sign, self.number(left), self.number(right))
            case ast.UnaryOp(ast.USub(), operand):
                return self.compute(node, ast.Sub(), self.constant(0), self.number(operand))
            case ast.UnaryOp(ast.Not()) | ast.Compare():
                return self.plain(self.truth(node).to(64), bool)
            case ast.BoolOp(sign, values):
                tests = [lambda part=part: self._boolean(part) for part in values]
                return self.plain(self._short_circuit(sign, tests).to(64), bool)
            case ast.IfExp():
                return self._choose(node)
            case ast.Call(keywords=[]):
                return self.call_term(node)
        return self.refuse(node)

    def call_term(self, node: ast.Call) -> Term:
        """Write a call."""
        raise NotImplementedError

    def number(self, node: ast.expr) -> Value:
        """Write an expression that must give a number."""
        return self.converted(self.term(node), int, node).value

    def truth(self, node: ast.expr) -> Value:
        """Write a condition. The result has one bit."""
        match node:
            case ast.UnaryOp(ast.Not(), operand):
                return self.truth(operand).equals(0)
            case ast.BoolOp(sign, values):
                return self._short_circuit(sign, [lambda p=p: self.truth(p) for p in values])
            case ast.Compare(left, [ast.In() | ast.NotIn() as sign], [ast.Tuple(choices)]):
                wanted, found = self.number(left), self.constant(0, 1)
                for choice in choices:
                    found |= wanted.equals(self.number(choice))
                return found.equals(int(isinstance(sign, ast.In)))
            case ast.Compare(left, signs, rights):
                return self._chain(self.term(left), list(zip(signs, rights, strict=True)))
        term = self.term(node)
        if term.kind not in (*NUMBERS, *BYTES):
            self.refuse(node, "is no condition")
        return (term.value if term.kind in NUMBERS else term.size).differs(0)

    def known(self, node: ast.expr) -> Any:
        """Return the object that a literal, a global name or a module's attribute stands for; else `_UNKNOWN`."""
        match node:
            case ast.Constant(value):
                return value
            case ast.Name(name) if name not in self.source.__code__.co_varnames:
                return self.source.__globals__.get(name, vars(builtins).get(name, _UNKNOWN))
            case ast.Attribute(owner, name) if is_own_module(module := self.known(owner)):
                return getattr(module, name, _UNKNOWN)
        return _UNKNOWN

    def plain(self, number: Value, kind: Any = int) -> Term:
        """Return the term for a number."""
        return Term(kind, number, self.constant(0))

    def converted(self, term: Term, kind: Any, node: ast.AST) -> Term:
        """Return `term` as a value of type `kind`. Rejects `node` unless the conversion keeps the value in Python."""
        if term.kind != kind and (term.kind, kind) not in ((bool, int), (memoryview, Bytes)):
            self.refuse(node, f"has the type {_name_of(term.kind)}, not {_name_of(kind)}")
        return term._replace(kind=kind)

    # --- memory

    def place(self, node: ast.Attribute | ast.Subscript) -> tuple[Term, int, bool]:
        """Locate a field, an item or a slice.

        Returns three things: its term, which for a number holds the number's address; that number's width in bits,
        or else 0; and whether it may be assigned to.
        """
        owner = self.term(node.value)
        if isinstance(node, ast.Attribute):
            field = owner.kind.FIELDS.get(node.attr) if is_record(owner.kind) else None
            if field is None or field.kind is Foreign:
                self.refuse(node, "is no field with a value")
            is_number = field.kind in NUMBERS
            return self.field_of(owner, field), 64 * is_number, is_number
        if owner.kind in BYTES and isinstance(node.slice, ast.Slice):
            return self._slice(owner, node.slice), 0, owner.kind is memoryview
        if owner.kind in BYTES:
            address = owner.value + self._index(node.slice, owner.size)
            return self.plain(address), 8, owner.kind is memoryview
        if get_origin(owner.kind) is not Array:
            self.refuse(node, "can't be indexed")
        (item,), size = get_args(owner.kind), item_size(owner.kind)
        address = owner.value + self._index(node.slice, owner.size // size) * size
        return Term(item, address, self.constant(size)), 64 * (item is int), item is int

    def field_of(self, record: Term, field: Field) -> Term:
        """Return the address and the size of a record's field."""
        size = record.size - field.offset if field.size is None else self.constant(field.size)
        return Term(field.kind, record.value + field.offset, size)

    def load(self, place: Term, bits: int, _: bool) -> Term:
        """Load the value at a location that `place` has returned."""
        if not bits:
            return place
        number = place.value.load(bits).to(64)
        return self.plain(number.differs(0).to(64) if place.kind is bool else number, place.kind)

    def _index(self, node: ast.expr, count: Value) -> Value:
        index = self.number(node)
        index = index.signed("<", 0).choose(index + count, index)
        self.fail_if(index >= count, IndexError, node)
        return index

    def _slice(self, owner: Term, node: ast.Slice) -> Term:
        def end(bound: ast.expr) -> Value:
            index = self.number(bound)
            from_end = (index + owner.size).signed("<", 0).choose(0, index + owner.size)
            return index.signed("<", 0).choose(from_end, index.at_most(owner.size))

        if node.step is not None:
            self.refuse(node.step, "is a step, which slices don't have here")
        start = self.constant(0) if node.lower is None else end(node.lower)
        stop = owner.size if node.upper is None else end(node.upper)
        return Term(owner.kind, owner.value + start, stop - start.at_most(stop))

    # --- operators

    def compute(self, node: ast.AST, sign: ast.operator, left: Value, right: Value) -> Term:
        """Write an operator of integers."""
        if type(sign) in _BITWISE:
            return self.plain(_BITWISE[type(sign)](left, right))
        if type(sign) in _OVERFLOWING:
            result, has_overflowed = left.checked(_OVERFLOWING[type(sign)], right)
            self.fail_if(has_overflowed, OverflowError, node)
            return self.plain(result)
        if isinstance(sign, ast.LShift | ast.RShift):
            self.fail_if(right.signed("<", 0), ValueError, node)
            count = right.at_most(63)
            if isinstance(sign, ast.RShift):
                return self.plain(left.signed_shift(count))
            is_lost = (left << count).signed_shift(count).differs(left)
            self.fail_if(is_lost | (right > 63) & left.differs(0), OverflowError, node)
            return self.plain(left << count)
        if not isinstance(sign, ast.FloorDiv | ast.Mod):
            self.refuse(node)
        self.fail_if(right.equals(0), ZeroDivisionError, node)
        if isinstance(sign, ast.Mod):
            right = right.equals(-1).choose(1, right)  # the same remainder, without an overflow
        self.fail_if(left.equals(_LOWEST) & right.equals(-1), OverflowError, node)
        quotient = left.signed_quotient(right)  # towards zero, but Python rounds down
        is_rounded_up = (quotient * right).differs(left) & (left ^ right).signed("<", 0)
        quotient -= is_rounded_up.to(64)
        return self.plain(quotient if isinstance(sign, ast.FloorDiv) else left - quotient * right)

    def _chain(self, left: Term, links: list[tuple[ast.cmpop, ast.expr]]) -> Value:
        (sign, node), *later = links
        right, written = self.term(node), _SIGNS.get(type(sign))
        if written and left.kind in NUMBERS and right.kind in NUMBERS:
            holds = left.value.signed(written, right.value)
        elif written in ("==", "!=") and left.kind in BYTES and right.kind in BYTES:
            tests = (
                lambda: left.size.equals(right.size),
                lambda: self.are_equal(left.value, right.value, left.size),
            )
            holds = self._short_circuit(ast.And(), list(tests)).equals(int(written == "=="))
        else:
            self.refuse(node, "can't be compared like this")
        if not later:
            return holds
        return self._short_circuit(ast.And(), [lambda: holds, lambda: self._chain(right, later)])

    def _short_circuit(self, sign: ast.boolop, tests: list[Any]) -> Value:
        result = Variable(tests[0]())
        for test in tests[1:]:
            with self.when(result().equals(int(isinstance(sign, ast.And)))):
                result.set(test())
        return result()

    def _boolean(self, node: ast.expr) -> Value:
        """Write an operand of an `and` or `or` whose result is used as a value. It must be a bool: for any other
        type, Python would return the operand itself.
        """
        return self.converted(self.term(node), bool, node).value.differs(0)

    def _choose(self, node: ast.IfExp) -> Term:
        result, kinds = Local(self.plain(self.constant(0))), set()
        with self.builder.if_else(self.truth(node.test).ir) as branches:
            for branch, part in zip(branches, (node.body, node.orelse), strict=True):
                with branch:
                    result.set(term := self.term(part))
                    kinds.add(term.kind)
        if len(kinds) > 1 and kinds not in ({*NUMBERS}, {*BYTES}):
            self.refuse(node, "has two types")
        kind = kinds.pop() if len(kinds) == 1 else int if int in kinds else Bytes
        return result()._replace(kind=kind)

    def _constant_term(self, known: object, node: ast.expr) -> Term:
        if type(known) is bytes:
            return Term(Bytes, self.byte_string(known), self.constant(len(known)))
        if not isinstance(known, int) or not _LOWEST <= known < -_LOWEST:
            is_named = isinstance(known, FunctionType | type)
            self.refuse(node, "can only be called" if is_named else "is no constant of 64 bits")
        return self.plain(self.constant(int(known)), bool if type(known) is bool else int)

    # --- faults

    def fail_if(self, condition: Value, fault: type[Exception], node: Any) -> None:
        """Raise `fault` at run time if `condition` holds."""
        with self.when(condition, is_rare=True):
            self.fail(fault, node)

    def fail(self, fault: type[Exception], node: Any) -> None:
        """Raise `fault` at run time."""
        self.return_fault(self.constant(self.fault_at(fault, node)))

    def fault_at(self, fault: type[Exception], node: Any) -> int:
        """Return the number by which machine code reports `fault` in the line of `node`."""
        return fault_number(fault, self._module_number, self._line_of(node))

    def return_fault(self, fault: Value) -> None:
        """Return with a fault."""
        self.return_values(fault, self.constant(0), self.constant(0))

    def refuse(self, node: Any, why: str = "is not in the subset") -> NoReturn:
        """Raise SyntaxError, which names the line of `node`."""
        text = ast.unparse(node).partition("\n")[0]
        raise SyntaxError(f"{self.source.__module__}, line {self._line_of(node)}: `{text}` {why}")

    def _line_of(self, node: Any) -> int:
        return int(self.source.__code__.co_firstlineno + node.lineno - 1)


def _name_of(kind: Any) -> str:
    return "Bytes" if kind == Bytes else str(getattr(kind, "__name__", kind))
