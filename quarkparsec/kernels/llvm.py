"""From IR to machine code, and from there into the process. Importing this raises ImportError or OSError on a
machine where llvmlite is missing or can't be loaded.

The machine code is for this very processor. `cluster.runtime.engine` keeps it between starts.
"""

import sys
from collections.abc import Callable
from typing import Any, Final

import llvmlite
from llvmlite import binding

_COMPACT_INLINING: Final = 100
"""LLVM inlines functions below this cost. Its default is 225."""


class Library:
    """Machine code in this process. Its addresses are valid as long as this object lives."""

    def __init__(self, compiled: bytes) -> None:
        """Load an object file from `compile_module`. Raises OSError if the system forbids that."""
        if sys.byteorder != "little":
            raise OSError("the machine code needs a little-endian processor")
        binding.check_jit_execution()
        empty = binding.parse_assembly("")
        self._loader: Final = binding.create_mcjit_compiler(empty, _target_machine())
        self._loader.add_object_file(binding.ObjectFileRef.from_data(compiled))
        self._loader.finalize_object()

    def address(self, name: str) -> int:
        """Return the address of the function `name`. Raises OSError if the library has no such symbol."""
        if not (address := self._loader.get_function_address(name)):
            raise OSError(f"symbol {name} not found in the machine code")
        return int(address)


def target() -> str:
    """Return the compiler, the system and the processor for which machine code is made."""
    return repr((llvmlite.__version__, binding.get_process_triple(), *_processor()))


def has_feature(name: str) -> bool:
    """Return whether this processor has a feature, by LLVM's name for it."""
    return f"+{name}" in _processor()[1].split(",")


def compile_module(write: Callable[[Any], object], *, is_compact: bool = False) -> bytes:
    """Return the object file for the functions that `write` puts into a module. Raises RuntimeError if LLVM fails.

    `is_compact`: inline less, and unroll no loops. Kernels then compile in half the time, and run as fast.
    """
    from llvmlite import ir  # a start that finds its machine code in the cache needs none of this

    module = ir.Module()
    write(module)
    machine, parsed = _target_machine(), binding.parse_assembly(str(module))
    parsed.triple, parsed.data_layout = machine.triple, str(machine.target_data)
    parsed.verify()
    options = binding.create_pipeline_tuning_options(1)
    if is_compact:
        options.inlining_threshold = _COMPACT_INLINING
        options.loop_unrolling = options.loop_vectorization = options.loop_interleaving = False
    passes = binding.create_pass_builder(machine, options)
    passes.getModulePassManager().run(parsed, passes)
    compiled: bytes = machine.emit_object(parsed)
    return compiled


def _processor() -> tuple[str, str]:
    try:
        return binding.get_host_cpu_name(), binding.get_host_cpu_features().flatten()
    except RuntimeError:  # LLVM can't tell on every system
        return "", ""


def _target_machine() -> Any:
    binding.initialize_native_target()
    binding.initialize_native_asmprinter()
    name, features = _processor()
    return binding.Target.from_triple(binding.get_process_triple()).create_target_machine(
        cpu=name, features=features, opt=2, jit=True
    )
