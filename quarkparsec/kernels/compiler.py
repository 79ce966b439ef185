"""Translates kernels into LLVM IR. Whatever isn't in the `subset` raises SyntaxError, which names its line."""

import ast
import textwrap
from collections.abc import Callable, Iterable, Sequence
from types import FunctionType, NoneType
from typing import Any, Final, get_args, get_origin, get_type_hints

from quarkparsec.kernels import keccak
from quarkparsec.kernels.expressions import BYTES, NUMBERS, Expressions, Local, Term
from quarkparsec.kernels.running import RESULT_MIN, entries_of, modules_of, symbol_of
from quarkparsec.kernels.subset import (
    FAULTS,
    Array,
    Bytes,
    Field,
    Foreign,
    Record,
    hash_into,
    is_record,
    item_size,
)
from quarkparsec.kernels.writer import Function, Value, Variable

RECURSION_MAX: Final = 256
"""Recursive calls that may be nested. They fit the stack of any thread."""

SourceOf = Callable[[Any], str]
"""Gives the text of a function, as `inspect.getsource` does."""


def translate(module: Any, kernels: Sequence[type[Record]], source_of: SourceOf) -> None:
    """Write the entries of `kernels`, and all that they call, into a module of LLVM. Raises SyntaxError."""
    unit = _Unit(module, kernels, source_of)
    for kernel in kernels:
        for name in entries_of(kernel):
            _write_entry(
                symbol_of(kernel, name), kernel, unit.function(getattr(kernel, name), kernel)
            )


class _Unit:
    """A module of LLVM. It gets each function when that is first called."""

    def __init__(self, module: Any, kernels: Sequence[type[Record]], source_of: SourceOf) -> None:
        self.module: Final = module
        self.source_of: Final = source_of
        self.module_names: Final = [found.__name__ for found in modules_of(kernels)]
        self.keccak: Final = keccak.write(module)
        self._functions: Final[dict[object, _Translation]] = {}

    def function(self, source: Any, owner: Any = None) -> _Translation:
        """Return the machine code of a function, or of a method for the records of class `owner`."""
        if (source, owner) not in self._functions:
            name = f"{source.__qualname__}.{len(self._functions)}"
            self._functions[source, owner] = translation = _Translation(self, name, source, owner)
            translation.write()
        return self._functions[source, owner]


class _Translation(Expressions):
    """One function. Its machine code takes the depth of recursion, and two numbers for each parameter."""

    def __init__(self, unit: _Unit, name: str, source: Any, owner: Any) -> None:
        count, number = source.__code__.co_argcount, unit.module_names.index(source.__module__)
        super().__init__(unit.module, name, source, 1 + 2 * count, number)
        self.make_internal()
        self._unit: Final = unit
        self._loops: Final[list[tuple[Any, Any]]] = []
        """Where `continue` and `break` lead in each enclosing loop."""
        self.is_written = False
        self.definition: Final[Any] = ast.parse(textwrap.dedent(unit.source_of(source))).body[0]
        hints, names = get_type_hints(source), source.__code__.co_varnames[:count]
        hints |= dict.fromkeys(names[: owner is not None], owner)
        self.parameters: Final = {name: hints.get(name) for name in names}
        self.result: Final = hints.get("return")

    def write(self) -> None:
        """Write the whole function."""
        self._check_signature()
        for index, (name, kind) in enumerate(self.parameters.items()):
            self.locals[name] = Local(Term(kind, *self.arguments[1 + 2 * index : 3 + 2 * index]))
        self.bound = set(self.parameters)
        self._block(self.definition.body)
        if not self.has_ended:
            if self.result is not NoneType:
                self.refuse(self.definition, "may end without a result")
            self.return_fault(self.constant(0))
        self.is_written = True

    def _check_signature(self) -> None:
        definition, arguments = self.definition, self.definition.args
        is_simple = not (arguments.vararg or arguments.kwarg or arguments.kwonlyargs)
        is_simple &= isinstance(definition, ast.FunctionDef) and not arguments.defaults
        decorators = {ast.unparse(decorator) for decorator in definition.decorator_list}
        if not is_simple or self.source.__closure__ or decorators - {"entry"}:
            self.refuse(definition, "must be a plain function with positional parameters")
        kinds = [*self.parameters.values(), *[self.result] * (self.result is not NoneType)]
        if not all(kind in (*NUMBERS, *BYTES) or is_record(kind) for kind in kinds):
            self.refuse(definition, "needs annotations with the subset's types")

    # --- statements

    def _block(self, statements: Iterable[ast.stmt]) -> None:
        for statement in statements:
            if self.has_ended:
                self.refuse(statement, "can't be reached")
            self._statement(statement)

    def _statement(self, node: ast.stmt) -> None:
        match node:
            case ast.Expr(ast.Constant(str())) | ast.Pass():
                pass
            case ast.Expr(ast.Call() as call):
                self.term(call)
            case ast.Assign() | ast.AnnAssign() | ast.AugAssign():
                self._assignment(node)
            case ast.Return(value):
                result = self.term(value) if value else self.plain(self.constant(0), NoneType)
                result = self.converted(result, self.result, node)
                self.return_values(self.constant(0), result.value, result.size)
            case ast.Raise(ast.Name() as name, None) if self.known(name) in FAULTS:
                self.fail(self.known(name), node)
            case ast.If():
                self._branch(node)
            case ast.While(test, body, []):
                is_endless = self.known(test) is True
                self._loop(None if is_endless else lambda: self.truth(test), lambda: None, body)
            case ast.For(ast.Name() as target, items, body, []):
                self._iterate(target, items, body)
            case ast.Break() | ast.Continue():
                self.go_to(self._loops[-1][isinstance(node, ast.Break)])
            case _:
                self.refuse(node)

    def _assignment(self, node: ast.stmt) -> None:
        match node:
            case ast.Assign([ast.Tuple(targets)], ast.Tuple(values)) if len(targets) == len(
                values
            ):
                for target, term in zip(targets, [*map(self.term, values)], strict=True):
                    self._assign(target, term)
            case ast.Assign([target], value):
                self._assign(target, self.term(value))
            case ast.AnnAssign(ast.Name() as target, annotation, ast.expr() as value):
                kind = self.known(annotation)
                self._assign(target, self.converted(self.term(value), kind, node))
            case ast.AugAssign(ast.Name() as target, sign, value):
                result = self.compute(node, sign, self.number(target), self.number(value))
                self._assign(target, result)
            case ast.AugAssign(ast.Attribute() | ast.Subscript() as target, sign, value):
                place = self.place(target)
                before = self.converted(self.load(*place), int, node).value
                self._store(place, self.compute(node, sign, before, self.number(value)), node)
            case _:
                self.refuse(node)

    def _assign(self, target: ast.expr, term: Term) -> None:
        if isinstance(target, ast.Attribute | ast.Subscript):
            self._store(self.place(target), term, target)
        elif not isinstance(target, ast.Name) or term.kind is NoneType:
            self.refuse(target, "can't get this value")
        elif local := self.locals.get(target.id):
            local.set(self.converted(term, local.kind, target))
            self.bound.add(target.id)
        else:
            self.locals[target.id] = Local(term)
            self.bound.add(target.id)

    def _store(self, place: tuple[Term, int, bool], term: Term, node: ast.AST) -> None:
        target, bits, is_writable = place
        if not is_writable:
            self.refuse(node, "can't be assigned to")
        term = self.converted(term, target.kind if bits else Bytes, node)
        if bits == 8:
            self.fail_if(term.value > 255, ValueError, node)
        if bits:
            target.value.store(term.value.to(bits))
        else:
            self.fail_if(term.size.differs(target.size), ValueError, node)
            self.move(target.value, term.value, target.size)

    def _branch(self, node: ast.If) -> None:
        labels, after = (self.label(), self.label()), self.label()
        self.builder.cbranch(self.truth(node.test).ir, *labels)
        before, outcomes = self.bound, []
        for label, body in zip(labels, (node.body, node.orelse), strict=True):
            self.bound = set(before)
            with self.at(label, then=after):
                self._block(body)
                outcomes += [] if self.has_ended else [self.bound]
        self.builder.position_at_end(after)
        if outcomes:
            self.bound = set.intersection(*outcomes)
        else:
            self.builder.unreachable()

    def _loop(
        self,
        condition: Callable[[], Value] | None,
        begin: Callable[[], None],
        body: list[ast.stmt],
    ) -> None:
        """Write a loop, which is endless without a condition. `begin` writes the start of each round."""
        head, inside, after, before = self.label(), self.label(), self.label(), set(self.bound)
        self.go_to(head)
        with self.at(head, then=inside):
            if condition is not None:
                self.builder.cbranch(condition().ir, inside, after)
        self._loops.append((head, after))
        with self.at(inside, then=head):
            begin()
            self._block(body)
        self._loops.pop()
        self.builder.position_at_end(after)
        self.bound = before
        breaks = [node for line in body for node in ast.walk(line) if isinstance(node, ast.Break)]
        if condition is None and not breaks:
            self.builder.unreachable()

    def _iterate(self, target: ast.Name, items: ast.expr, body: list[ast.stmt]) -> None:
        match items:
            case ast.Call(name, [_] | [_, _] as ends, []) if self.known(name) is range:
                *_, start, stop = self.constant(0), *map(self.number, ends)
                data = None
            case _:
                data = self.converted(self.term(items), Bytes, items)
                start, stop = self.constant(0), data.size
        index = Variable(start)

        def begin() -> None:
            item = index() if data is None else (data.value + index()).load(8).to(64)
            self._assign(target, self.plain(item))
            index.set(index() + 1)

        self._loop(lambda: index().signed("<", stop), begin, body)

    # --- calls

    def call_term(self, node: ast.Call) -> Term:
        callee = self.known(node.func)
        if is_record(callee) or callee in (len, min, max, int, bool, hash_into):
            return self._built_in(callee, node)
        if isinstance(callee, FunctionType):
            return self._call(self._unit.function(callee), [*map(self.term, node.args)], node)
        if not isinstance(node.func, ast.Attribute):
            self.refuse(node)
        owner = self.term(node.func.value)
        member = getattr(owner.kind, node.func.attr, None) if is_record(owner.kind) else None
        arguments = [*map(self.term, node.args)]
        if isinstance(member, Field) and member.kind is Foreign:
            return self._call_foreign(self.field_of(owner, member), member, arguments, node)
        if not isinstance(member, FunctionType):
            self.refuse(node)
        return self._call(self._unit.function(member, owner.kind), [owner, *arguments], node)

    def _call(self, callee: _Translation, arguments: list[Term], node: ast.Call) -> Term:
        if len(arguments) != len(callee.parameters):
            self.refuse(node, "has the wrong number of arguments")
        depth = self.arguments[0]
        if not callee.is_written:  # every cycle of calls has such a call
            depth += 1
            self.fail_if(depth > RECURSION_MAX, RecursionError, node)
        values = [depth]
        for argument, kind in zip(arguments, callee.parameters.values(), strict=True):
            values += self.converted(argument, kind, node)[1:]
        fault, value, size = self.call_all(callee, *values)
        with self.when(fault.differs(0), is_rare=True):
            self.return_fault(fault)
        return Term(callee.result, value, size)

    def _call_foreign(self, place: Term, field: Field, terms: list[Term], node: ast.Call) -> Term:
        if len(terms) != len(field.argument_sizes):
            self.refuse(node, "has the wrong number of arguments")
        for term, size in zip(terms, field.argument_sizes, strict=True):
            self.converted(term, int if size is None else memoryview, node)
            self.fail_if(term.size < (size or 0), IndexError, node)
        self.fail_if(place.value.load().equals(0), ValueError, node)
        return self.plain(self.call_at(place.value.load(), *[term.value for term in terms]))

    def _built_in(self, callee: Any, node: ast.Call) -> Term:
        match node.args:
            case [argument] if callee is bool:
                return self.plain(self.truth(argument).to(64), bool)
            case [argument] if callee is int:
                return self.plain(self.number(argument))
            case [argument] if callee is len:
                term = self.term(argument)
                if get_origin(term.kind) is Array:
                    return self.plain(term.size // item_size(term.kind))
                return self.plain(self.converted(term, Bytes, node).size)
            case [argument] if is_record(callee) and not _has_foreign_function(callee):
                memory = self.converted(self.term(argument), memoryview, node)
                self.fail_if(memory.size < callee.SIZE, IndexError, node)
                return memory._replace(kind=callee)
            case [first, second] if callee in (min, max):
                left, right = self.number(first), self.number(second)
                is_better = right.signed("<" if callee is min else ">", left)
                return self.plain(is_better.choose(right, left))
            case [first, second] if callee is hash_into:
                digest = self.converted(self.term(first), memoryview, node)
                data = self.converted(self.term(second), Bytes, node)
                self.fail_if(digest.size.differs(32), ValueError, node)
                digest.value.store(self.call(self._unit.keccak, data.value, data.size).swapped())
                return self.plain(self.constant(0), NoneType)
        return self.refuse(node)


def _has_foreign_function(kind: Any) -> bool:
    """Return whether a type holds the address of a function. Bytes that a kernel can write must never be seen as
    one."""
    inner = [field.kind for field in kind.FIELDS.values()] if is_record(kind) else get_args(kind)
    return kind is Foreign or any(map(_has_foreign_function, inner))


def _write_entry(symbol: str, kernel: type[Record], method: _Translation) -> None:
    """Write what Python calls: it takes two numbers for each parameter, and returns the result or a fault."""
    _, *kinds = method.parameters.values()
    if not {*kinds} <= {*NUMBERS, Bytes} or method.result not in (*NUMBERS, NoneType):
        method.refuse(method.definition, f"can't be an entry of {kernel.__name__}")
    f = Function(method.ir.module, symbol, 64, *[64] * (2 + 2 * len(kinds)))
    fault, result, _ = f.call_all(method, f.constant(0), *f.arguments)
    too_low = method.fault_at(OverflowError, method.definition)
    fault = (fault.equals(0) & result.signed("<", RESULT_MIN)).choose(too_low, fault)
    f.give(fault.differs(0).choose(f.constant(RESULT_MIN) - fault, result))
