"""erc7562Tracer: the calls of a transaction, each with the opcodes, slots and contracts that it used.

An ERC-4337 bundler uses it to check that an operation's validation follows the rules of ERC-7562. The fields and
their meanings are those of geth's tracer of this name. Comments cite the rules by their numbers.

A contract in Lua can read the block without an opcode. So that no bundler considers it safe, its call counts as one
INVALID, which is what its code would be on Ethereum.
"""

from collections import Counter
from collections.abc import Sequence, Sized
from dataclasses import dataclass, field
from typing import Any, Final

from msgspec.structs import replace

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.runners.evm import faults
from quarkparsec.runners.evm.faults import VMError
from quarkparsec.runners.evm.frame import WORD_BYTES, Frame
from quarkparsec.runners.evm.instructions.calls import recipient_of
from quarkparsec.runners.evm.watched import CALLS, CallBegun, CallEnded
from quarkparsec.runners.evm.world import World
from quarkparsec.shard.calls.tracers.call_tracer import CallTracer
from quarkparsec.shard.calls.tracers.call_tree import CallNode
from quarkparsec.shard.calls.tracers.opcode_names import NAMES
from quarkparsec.shard.calls.tracers.tracer import Traced, TracedState
from quarkparsec.types import Recipient, Slot
from quarkparsec.wire.traces import TraceOptions

GAS_OVERFLOW: Final = "gas uint64 overflow"

_LAST_END: Final = 2**64 - WORD_BYTES
"""The highest end of a memory range that still fits into 64 bits when it is rounded up to whole words."""

_FIXED_SIZES: Final = {
    NAMES.index(name): size
    for name, size in (("MLOAD", WORD_BYTES), ("MSTORE", WORD_BYTES), ("MSTORE8", 1))
}
"""The size of the memory range of each opcode that takes only the range's start, from the top of the stack."""

_RANGES: Final = {
    NAMES.index(name): ranges
    for names, *ranges in (
        ("KECCAK256 RETURN REVERT LOG0 LOG1 LOG2 LOG3 LOG4", (1, 2)),
        ("CALLDATACOPY CODECOPY RETURNDATACOPY", (1, 3)),
        ("EXTCODECOPY", (2, 4)),
        ("MCOPY", (1, 3), (2, 3)),
        ("CREATE CREATE2", (2, 3)),
        ("CALL CALLCODE", (4, 5), (6, 7)),
        ("DELEGATECALL STATICCALL", (3, 4), (5, 6)),
    )
    for name in names.split()
}
"""For the other opcodes, the stack positions of the start and the size of each memory range. The top is 1."""


def _opcodes(names: str) -> list[int]:
    return [NAMES.index(name) for name in names.split()]


_STOP, _GAS, _ISZERO, _KECCAK256, _INVALID = _opcodes("STOP GAS ISZERO KECCAK256 INVALID")
_SLOAD, _EXTCODESIZE = _opcodes("SLOAD EXTCODESIZE")
_RETURNS: Final = _opcodes("RETURN REVERT")
_HALTS: Final = _opcodes("STOP RETURN SELFDESTRUCT")
_CODE_READS: Final = _opcodes("EXTCODESIZE EXTCODECOPY EXTCODEHASH")
_COUNTED_SLOTS: Final = dict(
    zip(
        _opcodes("SSTORE TLOAD TSTORE"),
        ("writes", "transientReads", "transientWrites"),
        strict=True,
    )
)
_CONDITIONAL: Final = frozenset((_GAS, *_CODE_READS))
"""The opcodes that ERC-7562 allows only directly before certain others."""
_WITH_OPERANDS: Final = frozenset((*_CODE_READS, *CALLS, *_COUNTED_SLOTS, _SLOAD, _KECCAK256))
_IGNORED_BY_DEFAULT: Final = frozenset(
    (
        *range(NAMES.index("PUSH0"), NAMES.index("SWAP16") + 1),
        *_opcodes("POP ADD SUB MUL DIV EQ LT GT SLT SGT SHL SHR AND OR NOT ISZERO"),
    )
)
"""The opcodes that aren't counted, unless the client gives its own list."""

_OUT_OF_GAS: Final = (faults.OUT_OF_GAS, faults.CODE_STORE_OUT_OF_GAS)
_USAGE_BYTES: Final = 200
_ITEM_BYTES: Final = 150
"""The most bytes that one slot, contract or opcode takes in JSON."""


@dataclass(slots=True)
class _Usage:
    """The opcodes, slots and contracts that one call has used, without its subcalls."""

    opcodes: Counter[int] = field(default_factory=Counter)
    reads: dict[Slot, int] = field(default_factory=dict)
    """The values of the slots that the call read before writing them."""
    slots: dict[str, Counter[Slot]] = field(
        default_factory=lambda: {name: Counter() for name in _COUNTED_SLOTS.values()}
    )
    code_reads: list[Recipient] = field(default_factory=list)
    code_sizes: dict[Recipient, tuple[int, int]] = field(default_factory=dict)
    """For each account whose code the call has run or read: the code's size, and the first opcode that did so."""
    has_steps: bool = False
    is_unfinished: bool = False
    """Whether the call's last instruction neither halted nor failed. If the call ends then, it ran off its code."""
    has_overflow: bool = False
    """Whether the call's last instruction accesses memory whose size doesn't fit into 64 bits."""

    @property
    def size_bytes(self) -> int:
        tables: list[Sized] = [self.opcodes, self.reads, self.code_reads, self.code_sizes]
        return _USAGE_BYTES + _ITEM_BYTES * sum(map(len, (*tables, *self.slots.values())))

    def view(self, *, is_out_of_gas: bool) -> dict[str, Any]:
        reads = {data(slot): [data(_word(word))] for slot, word in self.reads.items()}
        counted = {
            name: {data(slot): count for slot, count in counts.items()}
            for name, counts in self.slots.items()
        }
        return {
            "accessedSlots": {"reads": reads, **counted},
            "extCodeAccessInfo": list(map(data, self.code_reads)),
            "usedOpcodes": {quantity(opcode): count for opcode, count in self.opcodes.items()},
            "contractSize": {
                data(recipient): {"contractSize": size, "opcode": opcode}
                for recipient, (size, opcode) in self.code_sizes.items()
            },
            "outOfGas": is_out_of_gas,
        }


class Erc7562(CallTracer):
    """Renders the tree of calls with the usage of each, and all KECCAK256 preimages of the transaction."""

    sees_steps = True
    _state: TracedState

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(replace(options, only_top_call=False))
        ignored = options.ignored_opcodes
        self._ignored: Final = (_IGNORED_BY_DEFAULT if ignored is None else ignored) | {_GAS}
        self._usages: Final[list[_Usage]] = []
        """The usage of each call on the call stack, outermost first."""
        self._last: tuple[int, int] | None = None
        """The previous opcode and the top of its stack, if that opcode is in _CONDITIONAL."""
        self._hashing = 0, 0
        """The start and the size of the memory that the current KECCAK256 reads."""
        self._preimages: Final[set[bytes]] = set()

    def see_before(self, state: TracedState) -> None:
        self._state = state

    def begin(self, call: CallBegun, world: World) -> None:
        super().begin(call, world)
        self._usages.append(_Usage())

    def end(self, result: CallEnded, world: World) -> None:
        call, usage = self.running, self._usages.pop()
        if usage.is_unfinished:  # the end of the code counts as STOP
            self._count(usage, _STOP, 0)
        if usage.has_overflow and result.error == faults.OUT_OF_GAS:
            result = result._replace(error=GAS_OVERFLOW)
        has_run = result.gas_used and result.error != faults.ADDRESS_COLLISION
        if has_run and not (usage.has_steps or call.is_precompile):
            usage.opcodes[_INVALID] += 1
        self.budget.take(usage.size_bytes)
        # geth reports outOfGas only for subcalls.
        is_out_of_gas = call is not self.first and result.error in _OUT_OF_GAS
        call.details = usage.view(is_out_of_gas=is_out_of_gas)
        super().end(result, world)

    def before(self, frame: Frame, opcode: int, gas: int) -> None:
        usage, stack = self._usages[-1], frame.stack
        usage.has_steps |= frame.pc > 0  # it stays 0 in a contract in Lua
        usage.has_overflow = gas <= frame.gas and _memory_overflows(opcode, stack)
        self._count(usage, opcode, stack[-1] if stack else 0)
        if opcode in _WITH_OPERANDS:
            self._note_operands(usage, frame, opcode)

    def _count(self, usage: _Usage, opcode: int, top: int) -> None:
        """Count `opcode` in `usage` unless it is ignored. If the previous opcode is only allowed before certain
        others, check it against `opcode`. `top` is the top word of the stack.
        """
        # As in geth, the opcode before a RETURN or a REVERT isn't checked.
        if self._last is not None and opcode not in _RETURNS:
            _count_conditional(usage, *self._last, opcode)
        self._last = (opcode, top) if opcode in _CONDITIONAL else None
        if opcode not in self._ignored:
            usage.opcodes[opcode] += 1

    def _note_operands(self, usage: _Usage, frame: Frame, opcode: int) -> None:
        """Record the account, slot or memory range that `opcode` is about to use."""
        stack = frame.stack
        if opcode in _CODE_READS and stack:
            self._note_code_size(usage, opcode, recipient_of(stack[-1]))
        elif opcode in CALLS and len(stack) > 1:
            self._note_code_size(usage, opcode, recipient_of(stack[-2]))
        elif opcode == _SLOAD and stack:
            self._note_read(usage, frame.msg.storage_address, Slot(_word(stack[-1])))
        elif opcode in _COUNTED_SLOTS and stack:
            usage.slots[_COUNTED_SLOTS[opcode]][Slot(_word(stack[-1]))] += 1
        elif opcode == _KECCAK256 and len(stack) > 1:
            self._hashing = stack[-1], stack[-2]

    def after(self, frame: Frame, opcode: int, fault: VMError | None) -> None:
        self._usages[-1].is_unfinished = frame.pc > 0 and fault is None and opcode not in _HALTS
        # Only now is it known that the memory has been paid for.
        if opcode == _KECCAK256 and fault is None:
            start, size = self._hashing
            preimage = bytes(frame.memory[start : start + size]) if size else b""
            if preimage not in self._preimages:
                self.budget.take(2 * size + len('"0x",'))
                self._preimages.add(preimage)

    def root(self, traced: Traced) -> CallNode:
        root = super().root(traced)
        root.details = root.details or _Usage().view(is_out_of_gas=False)
        if self._preimages:
            root.details["keccak"] = list(map(data, sorted(self._preimages)))
        return root

    def _note_code_size(self, usage: _Usage, opcode: int, recipient: Recipient) -> None:
        """Record the size of the code of `recipient`, for the rule OP-041."""
        if recipient not in usage.code_sizes:
            usage.code_sizes[recipient] = len(self._state.code(recipient) or b""), opcode

    def _note_read(self, usage: _Usage, contract: Recipient, slot: Slot) -> None:
        """Record the word in `slot` of `contract`, unless this call has read or written that slot before."""
        if slot not in usage.reads and slot not in usage.slots["writes"]:
            word = self._state.word(contract, slot)
            if word is not None:
                usage.reads[slot] = word


def _count_conditional(usage: _Usage, last: int, top: int, following: int) -> None:
    """Record the opcode `last` in `usage`, unless ERC-7562 permits it directly before `following`.

    GAS is permitted before a call, and EXTCODESIZE before ISZERO. `top` was the top of the stack for `last`.
    """
    if last == _GAS and following not in CALLS:  # OP-012
        usage.opcodes[_GAS] += 1
    elif last in _CODE_READS and (last, following) != (_EXTCODESIZE, _ISZERO):  # OP-051
        usage.code_reads.append(recipient_of(top))


def _word(value: int) -> bytes:
    return value.to_bytes(WORD_BYTES, "big")


def _memory_overflows(opcode: int, stack: Sequence[int]) -> bool:
    """Return whether `opcode`, about to run on `stack`, accesses memory whose size doesn't fit into 64 bits.

    geth detects that before it charges gas, and reports GAS_OVERFLOW. The interpreters here just run out of gas,
    which has the same effect.
    """
    if opcode in _FIXED_SIZES:
        return bool(stack) and stack[-1] + _FIXED_SIZES[opcode] > _LAST_END
    return any(
        len(stack) >= size and stack[-size] and stack[-start] + stack[-size] > _LAST_END
        for start, size in _RANGES.get(opcode, ())
    )
