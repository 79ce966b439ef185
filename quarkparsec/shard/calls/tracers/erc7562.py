"""erc7562Tracer: the calls of a transaction, each with the instructions, slots and contracts that it has used.

An ERC-4337 bundler checks with it that the validation of an operation keeps the rules of ERC-7562. The fields and
their meanings are those of geth's tracer of this name. The comments name the rules.

A contract in Lua can read the block without an instruction. So that no bundler takes it for harmless, its call counts
as one INVALID, which is what its code would be on Ethereum.
"""

from __future__ import annotations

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
"""Memory grows by whole words."""

_FIXED_SIZES: Final = {
    NAMES.index(name): size
    for name, size in (("MLOAD", WORD_BYTES), ("MSTORE", WORD_BYTES), ("MSTORE8", 1))
}
"""The instructions whose range begins at the top of the stack, with its size."""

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
"""Where the other instructions have the start and the size of each range: the top of the stack is 1."""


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
"""Instructions that are allowed before certain others only."""
_WITH_OPERANDS: Final = frozenset((*_CODE_READS, *CALLS, *_COUNTED_SLOTS, _SLOAD, _KECCAK256))
_HARMLESS: Final = frozenset(
    (
        *range(NAMES.index("PUSH0"), NAMES.index("SWAP16") + 1),
        *_opcodes("POP ADD SUB MUL DIV EQ LT GT SLT SGT SHL SHR AND OR NOT ISZERO"),
    )
)
"""Instructions that aren't counted, unless the client names others."""

_OUT_OF_GAS: Final = (faults.OUT_OF_GAS, faults.CODE_STORE_OUT_OF_GAS)
_USAGE_BYTES: Final = 200
_ITEM_BYTES: Final = 150
"""What one slot, contract or opcode takes in JSON, at most."""


@dataclass(slots=True)
class _Usage:
    """What one call has used, without the calls that it has made."""

    opcodes: Counter[int] = field(default_factory=Counter)
    reads: dict[Slot, int] = field(default_factory=dict)
    """The words of the slots that it read before it wrote them."""
    slots: dict[str, Counter[Slot]] = field(
        default_factory=lambda: {name: Counter() for name in _COUNTED_SLOTS.values()}
    )
    code_reads: list[Recipient] = field(default_factory=list)
    code_sizes: dict[Recipient, tuple[int, int]] = field(default_factory=dict)
    """For each account whose code it has called or read: its size, and the first such instruction."""
    has_steps: bool = False
    is_unfinished: bool = False
    """Whether its last instruction was an ordinary one, after which it goes on."""
    has_overflow: bool = False
    """Whether its last instruction names memory whose size doesn't fit into 64 bits."""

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
    """Shows the tree of calls, with what each has used, and everything that the transaction has hashed."""

    sees_steps = True
    _state: TracedState

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(replace(options, only_top_call=False))
        ignored = options.ignored_opcodes
        self._ignored: Final = (_HARMLESS if ignored is None else ignored) | {_GAS}
        self._usages: Final[list[_Usage]] = []
        """What each call has used that hasn't ended yet."""
        self._last: tuple[int, int] | None = None
        """The instruction before the present one with the top of its stack, if it is one of _CONDITIONAL."""
        self._hashing = 0, 0
        """The start and the size of what the present KECCAK256 reads."""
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
        self.room.take(usage.size_bytes)
        # geth says that only of inner calls.
        is_out_of_gas = call is not self.first and result.error in _OUT_OF_GAS
        call.details = usage.view(is_out_of_gas=is_out_of_gas)
        super().end(result, world)

    def before(self, frame: Frame, opcode: int, gas: int) -> None:
        usage, stack = self._usages[-1], frame.stack
        usage.has_steps |= frame.pc > 0
        usage.has_overflow = gas <= frame.gas and overflows(opcode, stack)
        self._count(usage, opcode, stack[-1] if stack else 0)
        if opcode in _WITH_OPERANDS:
            self._note_operands(usage, frame, opcode)

    def _count(self, usage: _Usage, opcode: int, top: int) -> None:
        if self._last is not None and opcode not in _RETURNS:
            _judge(usage, *self._last, opcode)
        self._last = (opcode, top) if opcode in _CONDITIONAL else None
        if opcode not in self._ignored:
            usage.opcodes[opcode] += 1

    def _note_operands(self, usage: _Usage, frame: Frame, opcode: int) -> None:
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
                self.room.take(2 * size + len('"0x",'))
                self._preimages.add(preimage)

    def root(self, traced: Traced) -> CallNode:
        root = super().root(traced)
        root.details = root.details or _Usage().view(is_out_of_gas=False)
        if self._preimages:
            root.details["keccak"] = list(map(data, sorted(self._preimages)))
        return root

    def _note_code_size(self, usage: _Usage, opcode: int, recipient: Recipient) -> None:
        """Remember the size of an account's code, for the rule OP-041."""
        if recipient not in usage.code_sizes:
            usage.code_sizes[recipient] = len(self._state.code(recipient) or b""), opcode

    def _note_read(self, usage: _Usage, contract: Recipient, slot: Slot) -> None:
        if slot not in usage.reads and slot not in usage.slots["writes"]:
            word = self._state.word(contract, slot)
            if word is not None:
                usage.reads[slot] = word


def _judge(usage: _Usage, last: int, top: int, following: int) -> None:
    """Count a conditional instruction, which had `top` on its stack, unless the following one allows it."""
    if last == _GAS and following not in CALLS:  # OP-012
        usage.opcodes[_GAS] += 1
    elif last in _CODE_READS and (last, following) != (_EXTCODESIZE, _ISZERO):  # OP-051
        usage.code_reads.append(recipient_of(top))


def _word(value: int) -> bytes:
    return value.to_bytes(WORD_BYTES, "big")


# Memory whose size doesn't fit into 64 bits. geth finds that out before it asks for the price, and has words of its
# own for it. The interpreters here just run out of gas, which has the same effect.


def overflows(opcode: int, stack: Sequence[int]) -> bool:
    """Whether an instruction that is about to run names such memory."""
    if opcode in _FIXED_SIZES:
        return bool(stack) and stack[-1] + _FIXED_SIZES[opcode] > _LAST_END
    return any(
        len(stack) >= size and stack[-size] and stack[-start] + stack[-size] > _LAST_END
        for start, size in _RANGES.get(opcode, ())
    )
