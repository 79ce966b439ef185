"""Runs kernels. A *kernel* is a record with entries; an instance of it is the memory for one batch of work.

    with borrowed(Forest) as forest:
        forest.begin(changes)

That calls machine code if the process has loaded some with `use_machine_code`, and otherwise the method itself.
"""

import ctypes
import mmap
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from types import FunctionType, ModuleType, NoneType
from typing import Any, Final, NamedTuple, Protocol, get_type_hints

from msgspec import msgpack

from quarkparsec.kernels import subset
from quarkparsec.kernels.buffers import Buffer
from quarkparsec.kernels.subset import FAULTS, Bytes, Record, address_of, is_record

RESULT_MIN: Final = -(2**62)
"""An entry's machine code returns a fault as a number below this."""

POOLED_CAPACITY_BYTES: Final = 2**23
"""The room that a kernel's last field always has. An instance with more is only made for one batch."""

_PACKAGE: Final = "quarkparsec."


class MachineCode(Protocol):
    """Loaded machine code."""

    def address(self, name: str) -> int:
        """Return the address of the function `name`."""


class _Linked(NamedTuple):
    library: MachineCode
    module_names: list[str]
    """The modules that faults name by their positions."""


_linked: Final[dict[type[Record], _Linked]] = {}
_idle: Final = defaultdict[type[Record], list[Any]](list)


def use_machine_code(kernels: Sequence[type[Record]], library: MachineCode | None) -> None:
    """Make new instances of `kernels` run in `library`, which was compiled from exactly these kernels. With None,
    they run as Python.
    """
    names = [module.__name__ for module in modules_of(kernels)]
    for kernel in kernels:
        _idle.pop(kernel, None)
        if library is None:
            _linked.pop(kernel, None)
        else:
            _linked[kernel] = _Linked(library, names)


def has_machine_code(kernel: type[Record]) -> bool:
    """Return whether new instances of `kernel` run in machine code."""
    return kernel in _linked


def new_instance[Kernel: Record](kernel: type[Kernel], room: int = 0) -> Kernel:
    """Return an instance whose last field has `room` bytes. Only what it touches takes memory. Raises OSError."""
    mapped = mmap.mmap(-1, kernel.SIZE + room, flags=mmap.MAP_PRIVATE)
    if hasattr(mmap, "MADV_NOHUGEPAGE"):  # each touched byte would take 2 MB
        ctypes.CDLL(None).madvise(
            ctypes.c_void_p(address_of(memoryview(mapped))),
            ctypes.c_size_t(len(mapped)),
            mmap.MADV_NOHUGEPAGE,
        )
    instance = kernel(memoryview(mapped))
    if linked := _linked.get(kernel):
        vars(instance).update({name: _bind(instance, name, linked) for name in entries_of(kernel)})
    return instance


class _Checkout[Kernel: Record]:
    """An instance that one thread uses."""

    __slots__ = ("_instance", "_returned_to")

    def __init__(self, instance: Kernel, returned_to: list[Kernel]) -> None:
        self._instance: Final = instance
        self._returned_to: Final = returned_to

    def __enter__(self) -> Kernel:
        return self._instance

    def __exit__(self, *_: object) -> None:
        self._returned_to.append(self._instance)


def borrowed[Kernel: Record](kernel: type[Kernel], room: int = 0) -> _Checkout[Kernel]:
    """Return a context that lends an instance of `kernel` exclusively. Its last field has at least `room` bytes.

    The instance has what its last batch has left, so a kernel's first entry resets what it needs.
    """
    if room > POOLED_CAPACITY_BYTES:
        return _Checkout(new_instance(kernel, room), [])
    idle = _idle[kernel]
    try:
        return _Checkout(idle.pop(), idle)
    except IndexError:
        return _Checkout(new_instance(kernel, POOLED_CAPACITY_BYTES), idle)


def unpacked(buffer: Buffer) -> list[Any]:
    """Return the list that a kernel has left in a buffer."""
    items: list[Any] = msgpack.decode(buffer.packed_list())
    return items


# --- what the compiler and the machine code's callers agree on


def entries_of(kernel: type[Record]) -> list[str]:
    """Return the names of a kernel's entries."""
    return [name for name in dir(kernel) if hasattr(getattr(kernel, name), "is_entry")]


def symbol_of(kernel: type[Record], name: str) -> str:
    """Return the name of an entry's machine code."""
    return f"{kernel.__name__}_{name}"


def modules_of(kernels: Iterable[type[Record]]) -> list[ModuleType]:
    """Return the modules whose functions the kernels may call, in a fixed order: their own, and those of this package
    from which these import functions or records."""
    found, waiting = {subset.__name__}, [kernel.__module__ for kernel in kernels]
    while waiting:
        if (name := waiting.pop()) not in found:
            found.add(name)
            members = vars(sys.modules[name]).values()
            used = [
                member
                for member in members
                if isinstance(member, FunctionType) or is_record(member)
            ]
            waiting += [
                member.__module__ for member in used if member.__module__.startswith(_PACKAGE)
            ]
    return [sys.modules[name] for name in sorted(found)]


def is_own_module(named: object) -> bool:
    """Return whether `named` is a module whose constants a kernel may name. Those of others can differ between
    processes."""
    return isinstance(named, ModuleType) and named.__name__.startswith(_PACKAGE)


def constants_of(modules: Iterable[ModuleType]) -> str:
    """Return the numbers and byte strings that kernels in `modules` can name. Their machine code has these values in
    it."""
    scopes = [*map(vars, modules)]
    scopes += [
        vars(member) for scope in scopes for member in scope.values() if is_own_module(member)
    ]
    items = [item for scope in scopes for item in scope.items() if not item[0].startswith("__")]
    return repr([item for item in items if isinstance(item[1], int | bytes)])


def fault_number(fault: type[Exception], module_number: int, line: int) -> int:
    """Encode an exception's type, module and line as the number that machine code returns for it."""
    return (module_number << 32 | line) << 8 | 1 + FAULTS.index(fault)


def _exception_for(result: int, linked: _Linked) -> Exception:
    place, kind = divmod(RESULT_MIN - result, 256)
    module_number, line = divmod(place, 2**32)
    return FAULTS[kind - 1](f"in the kernel {linked.module_names[module_number]}, line {line}")


def _bind(instance: Record, name: str, linked: _Linked) -> Callable[..., Any]:
    """Return the function that runs an entry's machine code on `instance`."""
    kernel, memory = type(instance), instance.memory
    hints = get_type_hints(getattr(kernel, name))
    result_kind, kinds = hints.pop("return"), list(hints.values())
    words = [ctypes.c_int64] * (2 + 2 * len(kinds))
    words[2::2] = [ctypes.c_char_p if kind == Bytes else ctypes.c_int64 for kind in kinds]  # type: ignore[misc]
    prototype = (ctypes.PYFUNCTYPE if kernel.HOLDS_GIL else ctypes.CFUNCTYPE)(words[0], *words)
    function = prototype(linked.library.address(symbol_of(kernel, name)))
    run = partial(function, ctypes.c_int64(address_of(memory)), ctypes.c_int64(len(memory)))
    vars(run)["memory"] = memory  # the function may outlive the instance

    def without_arguments() -> int:
        result: int = run()
        if result < RESULT_MIN:
            raise _exception_for(result, linked)
        return result

    def with_arguments(*arguments: Any) -> Any:
        values: list[object] = []
        for kind, argument in zip(kinds, arguments, strict=True):
            if kind is int and not -(2**63) <= argument < 2**63:  # ctypes would cut it off
                raise OverflowError(f"an argument of {name} has more than 64 bits")
            values += (kind(argument), 0) if kind in (int, bool) else (argument, len(argument))
        if (result := run(*values)) < RESULT_MIN:
            raise _exception_for(result, linked)
        return None if result_kind is NoneType else result_kind(result)

    return without_arguments if result_kind is int and not kinds else with_arguments
