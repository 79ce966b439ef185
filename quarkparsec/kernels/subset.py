"""The subset of Python in which kernels are written.

    values      int, bool, Bytes (read-only), memoryview (writable), records, and arrays of numbers or records
    statements  assignment, if, while, `for` over a range or over bytes, break, continue, return, raise
    operators   those of integers but / and **; comparisons; and, or, not; `a if b else c`; `in` a tuple of numbers
    bytes       indexing, slicing, assignment to a slice, == and !=
    calls       annotated functions and methods; len, min, max, int, bool; `hash_into`; a record's class, on bytes

The numbers and byte strings of a module are constants. The compiler refuses everything else.

**Machine code gives the result that Python would, or raises an exception.** Every index is checked against a length.
The one difference is that a number beyond 64 signed bits raises OverflowError, and deep recursion RecursionError.

A record holds no references, only numbers and bytes. What a kernel wants to find again, it notes as an index. So
nothing can dangle, and a wrong index reaches only the kernel's own memory.
"""

import ctypes
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, ClassVar, Final, get_args, get_origin, get_type_hints

from quarkparsec.crypto.keccak import keccak

Bytes = bytes | memoryview
"""Bytes that a kernel only reads."""

NUMBER_BYTES: Final = 8

FAULTS: Final = (
    IndexError,
    OverflowError,
    ZeroDivisionError,
    ValueError,
    RecursionError,
    BufferError,
)
"""The exceptions that machine code can raise. A kernel's own `raise` names one of them, without arguments."""


def entry[Method: Callable[..., Any]](method: Method) -> Method:
    """Mark a method that Python calls in machine code. It takes numbers and `bytes`, and returns a number or None."""
    vars(method)["is_entry"] = True
    return method


def hash_into(digest: memoryview, data: Bytes) -> None:
    """Write the Keccak-256 of `data` to `digest`, which has 32 bytes."""
    digest[:] = keccak(bytes(data))


class Field:
    """A field of a record: its type, and where its bytes are."""

    def __init__(self, size: int | None = None, count: int = 0, sizes: Any = ()) -> None:
        self.size = size
        """None for the last field of a record, if it takes all remaining bytes."""
        self.count: Final = count
        self.argument_sizes: Final[tuple[int | None, ...]] = sizes
        self.kind: Any = None
        self.name = ""
        self.offset = 0

    def __get__(self, record: Record | None, _: object) -> Any:
        if record is None:
            return self
        view = record.memory[self.offset :][: self.size]
        part: object = view
        if self.kind is Foreign:
            part = Foreign(view, self.argument_sizes)
        elif get_origin(self.kind) is Array:
            (item,) = get_args(self.kind)
            part = view.cast("q") if item is int else Array(view, item)
        elif self.kind is not memoryview:
            part = self.kind(view)
        vars(record)[self.name] = part  # from now on, Python finds it there
        return part


class _NumberField(Field):
    def __get__(self, record: Record | None, _: object) -> Any:
        return self if record is None else self.kind(record.as_numbers[self.offset >> 3])

    def __set__(self, record: Record, number: int) -> None:
        record.as_numbers[self.offset >> 3] = number


def sized(size: int) -> Any:
    """Declare a field of `size` bytes: a memoryview, or a record that ends with `rest()`."""
    return Field(size)


def rest() -> Any:
    """Declare a last field that takes all remaining bytes of its record."""
    return Field()


def array(count: int) -> Any:
    """Declare an `Array` of `count` items."""
    return Field(count=count)


def foreign(*argument_sizes: int | None) -> Any:
    """Declare a `Foreign` function. For each argument: the bytes that it needs, or None for a number."""
    return Field(NUMBER_BYTES, sizes=argument_sizes)


class Record:
    """Fields in consecutive bytes, each at a multiple of eight. New memory is all zeros."""

    FIELDS: ClassVar[dict[str, Field]] = {}
    SIZE: ClassVar[int] = 0
    """The bytes of all fields, without those of `rest()`."""
    HOLDS_GIL: ClassVar[bool] = False
    """Whether entries keep the GIL. Getting it back can take longer than a short entry."""

    def __init__(self, memory: memoryview) -> None:
        """Interpret the start of `memory` as this record. Raises IndexError if `memory` is too short."""
        if len(memory) < self.SIZE:
            raise IndexError(f"a {type(self).__name__} needs {self.SIZE} bytes, not {len(memory)}")
        self.memory: Final = memory
        self.as_numbers: Final = memory[: self.SIZE].cast("q")

    def __init_subclass__(cls) -> None:
        cls.FIELDS = dict(cls.FIELDS)
        hints = get_type_hints(cls)
        for name in cls.__annotations__:
            if name in ("memory", "as_numbers"):
                raise TypeError(f"{cls.__name__}.{name} would be hidden by what every record has")
            if any(field.size is None for field in cls.FIELDS.values()):
                raise TypeError(f"{cls.__name__}.{name} follows a field that takes the rest")
            field = cls.FIELDS[name] = _completed(vars(cls).get(name), hints[name])
            field.name, field.offset = name, cls.SIZE
            least = field.kind.SIZE if is_record(field.kind) else 0
            cls.SIZE += -(-(field.size or least) // NUMBER_BYTES) * NUMBER_BYTES
            setattr(cls, name, field)

    def __repr__(self) -> str:
        names = [name for name, field in self.FIELDS.items() if isinstance(field, _NumberField)]
        shown = ", ".join([f"{name}={getattr(self, name)}" for name in names])
        return f"{type(self).__name__}({shown})"


class Array[Item]:
    """A fixed number of numbers or records. A kernel may index it, and ask for its length."""

    def __init__(self, memory: memoryview, item: Any) -> None:
        self._memory: Final = memory
        self._item: Final = item
        self._indexes: Final = range(len(memory) // item.SIZE)

    def __len__(self) -> int:
        return len(self._indexes)

    def __getitem__(self, index: int) -> Item:
        size = self._item.SIZE
        start = self._indexes[index] * size
        record: Item = self._item(self._memory[start : start + size])
        return record

    def __setitem__(self, index: int, item: Item) -> None:
        raise TypeError("only the items of an array of numbers can be assigned")


class Foreign:
    """A function in other machine code, which returns an `int` of C. Only Python can say where it is.

    Calls check the sizes of the arguments. What the function does with them is beyond the subset's checks.
    """

    def __init__(self, memory: memoryview, argument_sizes: tuple[int | None, ...]) -> None:
        self._address: Final = memory.cast("q")
        self._sizes: Final = argument_sizes

    def link(self, address: int) -> None:
        """Set the function's `address`. Its machine code must outlive the record."""
        self._address[0] = address

    def __call__(self, *arguments: int | memoryview) -> int:
        values = []
        for size, argument in zip(self._sizes, arguments, strict=True):
            if isinstance(argument, memoryview) and len(argument) < (size or 0):
                raise IndexError("an argument of a foreign function is too short")
            values.append(address_of(argument) if isinstance(argument, memoryview) else argument)
        if not self._address[0]:
            raise ValueError("the foreign function isn't linked")
        kind = ctypes.PYFUNCTYPE(ctypes.c_int, *[ctypes.c_int64] * len(values))
        return int(kind(self._address[0])(*values))


def address_of(memory: memoryview) -> int:
    """Return the address of the writable `memory` in this process."""
    return ctypes.addressof(ctypes.c_char.from_buffer(memory))


def offsets_of(record: type[Record]) -> Any:
    """Return an object with the offset of each field of `record`, under that field's name."""
    return SimpleNamespace(**{name: field.offset for name, field in record.FIELDS.items()})


def is_record(kind: object) -> bool:
    """Return whether a type is a record's."""
    return isinstance(kind, type) and issubclass(kind, Record)


def item_size(kind: Any) -> int:
    """Return the bytes of one item of an `Array` type."""
    (item,) = get_args(kind)
    return NUMBER_BYTES if item is int else int(item.SIZE)


def _completed(declared: object, kind: Any) -> Field:
    """Return the field for an annotation and its declaration, which a number or a whole record needn't have."""
    field: Field
    if declared is None and kind in (int, bool):
        field = _NumberField(NUMBER_BYTES)
    elif declared is None and is_record(kind):
        field = Field(kind.SIZE)
    elif not isinstance(declared, Field):
        raise TypeError(f"a field of type {kind} needs sized(), rest(), array() or foreign()")
    elif get_origin(kind) is Array and declared.count:
        field = Field(declared.count * item_size(kind))
    elif kind is Foreign and declared.size == NUMBER_BYTES:
        field = declared
    elif not declared.count and (kind is memoryview or is_record(kind)):
        field = declared
        if field.size is not None and field.size < getattr(kind, "SIZE", 0):
            raise TypeError(
                f"a field of {field.size} bytes is too small for its type {kind.__name__}"
            )
    else:
        raise TypeError(f"a record can't have a field of type {kind} with this declaration")
    field.kind = kind
    return field
