"""From IR to machine code, and from there into the process. Importing this raises ImportError or OSError on a
machine where llvmlite is missing or can't be loaded.

The machine code is for this very processor. `cluster.runtime.engine` keeps it between starts.
"""

from __future__ import annotations

import ctypes
import sys
from typing import Any

import llvmlite
from llvmlite import binding, ir

from quarkparsec import limits
from quarkparsec.chain.fork import FEATURES
from quarkparsec.errors import invariant
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.instructions.table import ALL, instructions_with
from quarkparsec.runners.evm.native import routines
from quarkparsec.runners.evm.native.accesses import CachingMachine
from quarkparsec.runners.evm.native.host import MachineCode
from quarkparsec.runners.evm.native.opcodes import IN_PLACE, MEANINGS
from quarkparsec.versions import RELEASE


def target() -> str:
    """Everything but the EVM's own source on which the machine code may depend: compiler, system, processor, release,
    prices and limits."""
    prices = [instruction[1:] for instruction in ALL]
    numbers = {name: value for name, value in vars(limits).items() if isinstance(value, int)}
    system = llvmlite.__version__, binding.get_process_triple(), *_processor()
    return repr((*system, RELEASE, prices, numbers))


def compile_machine() -> bytes:
    """The machine as an object file. This takes about a second. Raises RuntimeError if LLVM fails."""
    for table in map(instructions_with, FEATURES.values()):
        differing = {n for n in range(256) if table[n][1:] != ALL[n][1:]}
        invariant(differing <= {op.CLZ}, "one machine fits all forks", opcodes=differing)
    module = ir.Module()
    routines.analyse(module)
    CachingMachine(module).write(ALL, MEANINGS, IN_PLACE)
    machine, parsed = _target_machine(), binding.parse_assembly(str(module))
    parsed.triple, parsed.data_layout = machine.triple, str(machine.target_data)
    parsed.verify()
    passes = binding.create_pass_builder(machine, binding.create_pipeline_tuning_options(1))
    passes.getModulePassManager().run(parsed, passes)
    compiled: bytes = machine.emit_object(parsed)
    return compiled


def load(compiled: bytes) -> MachineCode:
    """Make an object file from `compile_machine` callable. Raises OSError if the system forbids that."""
    if sys.byteorder != "little":
        raise OSError("the machine code needs a little-endian processor")
    binding.check_jit_execution()
    loader = binding.create_mcjit_compiler(binding.parse_assembly(""), _target_machine())
    loader.add_object_file(binding.ObjectFileRef.from_data(compiled))
    loader.finalize_object()
    # PYFUNCTYPE keeps the GIL. Most steps take a microsecond, and getting it back could take milliseconds.
    address = ctypes.c_void_p
    step = ctypes.PYFUNCTYPE(ctypes.c_int, address)(loader.get_function_address("step"))
    analyse = ctypes.PYFUNCTYPE(*[address] * 4)(loader.get_function_address("analyse"))
    return MachineCode(step, analyse, loader)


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
