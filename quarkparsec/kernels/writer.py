"""Python's operators on values of LLVM, so that what writes a function reads like that function.

Values are unsigned integers unless a method says otherwise, and addresses are integers, too. Arithmetic wraps
around. As in LLVM, a shift by the whole width or more, and a division by zero, are undefined: their callers
rule that out.
"""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any, Final

from llvmlite import ir

_BYTES: Final = ir.IntType(8).as_pointer()


def _operator(name: str) -> Callable[[Value, Value | int], Value]:
    return lambda a, b: Value(a.builder, getattr(a.builder, name)(a.ir, a.like(b).ir))


def _comparison(sign: str) -> Callable[[Value, Value | int], Value]:
    return lambda a, b: Value(a.builder, a.builder.icmp_unsigned(sign, a.ir, a.like(b).ir))


class Value:
    """An integer that the function will have at run time. A comparison gives one of a single bit."""

    def __init__(self, builder: Any, value: Any) -> None:
        self.builder: Final = builder
        self.ir: Final = value
        self.bits: Final[int] = getattr(value.type, "element", value.type).width

    __add__ = _operator("add")
    __sub__ = _operator("sub")
    __mul__ = _operator("mul")
    __floordiv__ = _operator("udiv")
    __mod__ = _operator("urem")
    __and__ = _operator("and_")
    __or__ = _operator("or_")
    __xor__ = _operator("xor")
    __lshift__ = _operator("shl")
    __rshift__ = _operator("lshr")
    signed_shift = _operator("ashr")
    signed_quotient = _operator("sdiv")
    __lt__ = _comparison("<")
    __le__ = _comparison("<=")
    __gt__ = _comparison(">")
    __ge__ = _comparison(">=")
    equals = _comparison("==")
    differs = _comparison("!=")

    def __invert__(self) -> Value:
        return self ^ -1

    def __neg__(self) -> Value:
        return ~self + 1

    def __bool__(self) -> bool:
        raise TypeError("the value is only known at run time; use `when` or `choose`")

    def like(self, other: Value | int) -> Value:
        """Return `other` as a value; an integer gets the width of this value."""
        return other if isinstance(other, Value) else Value(self.builder, self.ir.type(other))

    def signed(self, sign: str, other: Value | int) -> Value:
        """Compare as signed numbers."""
        return Value(self.builder, self.builder.icmp_signed(sign, self.ir, self.like(other).ir))

    def checked(self, operation: str, other: Value) -> tuple[Value, Value]:
        """Return the result of LLVM's "sadd", "ssub" or "smul", and whether it has overflowed."""
        builder = self.builder
        pair = getattr(builder, f"{operation}_with_overflow")(self.ir, other.ir)
        result, has_overflowed = (Value(builder, builder.extract_value(pair, n)) for n in (0, 1))
        return result, has_overflowed

    def to(self, bits: int) -> Value:
        """Truncate or zero-extend the value to `bits`."""
        cast = self.builder.zext if bits > self.bits else self.builder.trunc
        return Value(self.builder, cast(self.ir, ir.IntType(bits)))

    def choose(
        self, yes: Value | int, no: Value | int, *, is_unpredictable: bool = False
    ) -> Value:
        """Select `yes` if this condition holds, otherwise `no`. Both are computed. With `is_unpredictable`, LLVM
        won't turn the selection into a branch, which the processor would mispredict.
        """
        typed = next(operand for operand in (yes, no) if isinstance(operand, Value))
        chosen = self.builder.select(self.ir, typed.like(yes).ir, typed.like(no).ir)
        if is_unpredictable:
            chosen.set_metadata("unpredictable", self.builder.module.add_metadata([]))
        return Value(self.builder, chosen)

    def at_most(self, most: Value | int) -> Value:
        return (self > most).choose(most, self)

    def as_vector(self) -> Value:
        """Return the value as the first of two in a vector register. Bitwise operators and shifts work on that,
        too."""
        zeros = ir.VectorType(self.ir.type, 2)(None)
        return Value(self.builder, self.builder.insert_element(zeros, self.ir, ir.IntType(32)(0)))

    def as_scalar(self) -> Value:
        """Return the inverse of `as_vector`."""
        return Value(self.builder, self.builder.extract_element(self.ir, ir.IntType(32)(0)))

    def swapped(self) -> Value:
        """Return the value with its bytes in the opposite order."""
        return Value(self.builder, self.builder.bswap(self.ir))

    def leading_zeros(self) -> Value:
        return Value(self.builder, self.builder.ctlz(self.ir, ir.IntType(1)(0)))

    def trailing_zeros(self) -> Value:
        return Value(self.builder, self.builder.cttz(self.ir, ir.IntType(1)(0)))

    def load(self, bits: int = 64) -> Value:
        """Load `bits` bits from this address."""
        pointer = self.builder.inttoptr(self.ir, ir.IntType(bits).as_pointer())
        return Value(self.builder, self.builder.load(pointer, align=1))

    def store(self, value: Value | int) -> None:
        """Write to this address. A number takes 64 bits."""
        stored = self.like(value).ir
        self.builder.store(stored, self.builder.inttoptr(self.ir, stored.type.as_pointer()), 1)


class Variable:
    """A place for values of one width. Calling it gives the current one."""

    def __init__(self, first: Value) -> None:
        self._first: Final = first
        with first.builder.goto_entry_block():
            self._place: Final = first.builder.alloca(first.ir.type)
        self.set(first)

    def __call__(self) -> Value:
        builder = self._first.builder
        return Value(builder, builder.load(self._place))

    def set(self, value: Value | int) -> None:
        self._first.builder.store(self._first.like(value).ir, self._place)


class Function:
    """A function that is being written. Its result and parameters are given by their bits."""

    def __init__(
        self, module: Any, name: str, result: int | tuple[int, ...], *parameters: int
    ) -> None:
        returned = (
            ir.IntType(result)
            if isinstance(result, int)
            else ir.LiteralStructType(map(ir.IntType, result))
        )
        kind = ir.FunctionType(returned, [ir.IntType(bits) for bits in parameters])
        self.ir: Final = ir.Function(module, kind, name)
        self.ir.attributes.add("noinline")
        self.ir.attributes.add("nounwind")
        self.builder: Final = ir.IRBuilder(self.ir.append_basic_block())
        self.arguments: Final = [Value(self.builder, argument) for argument in self.ir.args]

    def make_internal(self) -> None:
        """Let LLVM inline the function, and drop it if nothing calls it."""
        self.ir.attributes.discard("noinline")
        self.ir.linkage = "internal"

    def constant(self, number: int, bits: int = 64) -> Value:
        return Value(self.builder, ir.IntType(bits)(number))

    def table(self, numbers: list[int]) -> Value:
        """Return the address of constants of 64 bits."""
        return self._constants(ir.ArrayType(ir.IntType(64), len(numbers))(numbers))

    def byte_string(self, data: bytes) -> Value:
        """Return the address of constant bytes."""
        return self._constants(ir.ArrayType(ir.IntType(8), len(data))(bytearray(data)))

    def _constants(self, values: Any) -> Value:
        module = self.ir.module
        table = ir.GlobalVariable(module, values.type, module.get_unique_name("table"))
        table.initializer, table.global_constant, table.linkage = values, True, "internal"
        return Value(self.builder, self.builder.ptrtoint(table, ir.IntType(64)))

    def scratch(self, size: int) -> Value:
        """Return the address of some bytes that last as long as the function runs."""
        with self.builder.goto_entry_block():
            place = self.builder.alloca(ir.ArrayType(ir.IntType(8), size))
            return Value(self.builder, self.builder.ptrtoint(place, ir.IntType(64)))

    # --- memory

    def move(self, to: Value, source: Value, size: Value) -> None:
        """Copy bytes. The ranges may overlap."""
        self._on_bytes("llvm.memmove", [to, source], [size.ir])

    def clear(self, start: Value, size: Value) -> None:
        self._on_bytes("llvm.memset", [start], [ir.IntType(8)(0), size.ir])

    def are_equal(self, one: Value, other: Value, size: Value) -> Value:
        """Return whether two ranges of `size` bytes have the same contents."""
        kind = ir.FunctionType(ir.IntType(32), [_BYTES, _BYTES, ir.IntType(64)])
        memcmp = self.ir.module.declare_intrinsic("memcmp", (), kind)
        pointers = [self.builder.inttoptr(address.ir, _BYTES) for address in (one, other)]
        return Value(self.builder, self.builder.call(memcmp, [*pointers, size.ir])).equals(0)

    def _on_bytes(self, name: str, addresses: list[Value], rest: list[Any]) -> None:
        pointers = [self.builder.inttoptr(address.ir, _BYTES) for address in addresses]
        kinds = [_BYTES] * len(pointers) + [ir.IntType(64)]
        intrinsic = self.ir.module.declare_intrinsic(name, kinds)
        self.builder.call(intrinsic, [*pointers, *rest, ir.IntType(1)(0)])

    # --- control

    def call(self, other: Function, *values: Value) -> Value:
        return Value(self.builder, self.builder.call(other.ir, [value.ir for value in values]))

    def give(self, result: Value) -> None:
        """Return from the function."""
        self.builder.ret(result.ir)

    def call_all(self, other: Function, *values: Value) -> list[Value]:
        """Call a function that has several results."""
        builder = self.builder
        results = builder.call(other.ir, [value.ir for value in values])
        return [
            Value(builder, builder.extract_value(results, n)) for n in range(len(results.type))
        ]

    def call_at(self, address: Value, *values: Value) -> Value:
        """Call the function of C at an address. Its `int` is widened to 64 bits."""
        builder = self.builder
        kind = ir.FunctionType(ir.IntType(32), [value.ir.type for value in values])
        function = builder.inttoptr(address.ir, kind.as_pointer())
        result = builder.call(function, [value.ir for value in values])
        return Value(builder, builder.sext(result, ir.IntType(64)))

    def return_values(self, *values: Value) -> None:
        """Return from a function that has several results."""
        results = self.ir.return_value.type(ir.Undefined)
        for index, value in enumerate(values):
            results = self.builder.insert_value(results, value.ir, index)
        self.builder.ret(results)

    @property
    def has_ended(self) -> bool:
        """Whether nothing that is written next could be reached."""
        return bool(self.builder.block.is_terminated)

    def when(self, condition: Value, *, is_rare: bool = False) -> AbstractContextManager[None]:
        """Return a context whose code only runs if `condition` holds."""
        inside: AbstractContextManager[None]
        inside = self.builder.if_then(condition.ir, False if is_rare else None)
        return inside

    @contextmanager
    def loop(self, condition: Callable[[], Value]) -> Iterator[None]:
        """Repeat the code that is written in this context while `condition` holds."""
        head, body, after = self.label(), self.label(), self.label()
        self.go_to(head)
        with self.at(head):
            self.builder.cbranch(condition().ir, body, after)
        with self.at(body, then=head):
            yield
        self.builder.position_at_end(after)

    def label(self) -> Any:
        """Return a new basic block, to be written with `at`."""
        return self.ir.append_basic_block()

    def go_to(self, label: Any) -> None:
        self.builder.branch(label)

    def switch(self, value: Value, labels: dict[int, Any], otherwise: Any) -> None:
        switch = self.builder.switch(value.ir, otherwise)
        for number, label in labels.items():
            switch.add_case(value.like(number).ir, label)

    @contextmanager
    def at(self, label: Any, then: Any = None) -> Iterator[None]:
        """Write what happens at a label. Unless that ends with a jump, it continues at `then`."""
        self.builder.position_at_end(label)
        yield
        if not self.builder.block.is_terminated:
            self.go_to(then)
