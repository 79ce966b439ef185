"""Writes the Python source of a block.

The words that a block puts on the stack are kept as expressions. They are written to the frame's stack only where
the block ends, or an instruction of the table needs them. So PUSH, DUP, SWAP, POP and JUMPDEST usually cost nothing.

Of what the contract's author wrote, only ints get into the source, and they are formatted here.
"""

from __future__ import annotations

from collections.abc import Container
from typing import Final, NamedTuple, Protocol

from quarkparsec.limits import BLOCK_INSTRUCTIONS_MAX, STACK_WORDS_MAX
from quarkparsec.runners.evm.jit.operations import (
    COMPARISONS,
    ENVIRONMENT,
    EXPRESSIONS,
    ONE_WORD,
    THREE_WORDS,
    TWO_WORDS,
    Instruction,
    fold,
)

BLOCK_SOURCE_MAX: Final = 12_000
"""A block also ends once its source has this many characters, because few instructions can have a very long one."""

STOP: Final = 0x00
IS_ZERO: Final = 0x15
KECCAK256: Final = 0x20
POP: Final = 0x50
MLOAD: Final = 0x51
MSTORE: Final = 0x52
MSTORE8: Final = 0x53
JUMP: Final = 0x56
JUMP_IF: Final = 0x57
PROGRAM_COUNTER: Final = 0x58
MEMORY_SIZE: Final = 0x59
GAS: Final = 0x5A
JUMPDEST: Final = 0x5B
PUSH0: Final = 0x5F
PUSH32: Final = 0x7F
DUP1: Final = 0x80
DUP16: Final = 0x8F
SWAP1: Final = 0x90
SWAP16: Final = 0x9F
RETURN: Final = 0xF3
REVERT: Final = 0xFD
SELFDESTRUCT: Final = 0xFF

UNDEFINED: Final = (0, 0, STACK_WORDS_MAX)
"""The table's entry for undefined opcodes: no price, any stack."""

PLAIN: Final = frozenset(
    {*EXPRESSIONS, *range(PUSH0, SWAP16 + 1)}
    | {IS_ZERO, KECCAK256, POP, MLOAD, MSTORE, MSTORE8, PROGRAM_COUNTER, MEMORY_SIZE, JUMPDEST}
)
"""These only use stack and memory, so a segment continues after them."""

HASH_WORD_GAS: Final = 6

_EXPRESSION_LENGTH_MAX: Final = 200
"""Longer expressions are assigned to a name, because Python's parser limits nesting."""

_WORDS_MAX: Final = 16
"""If there are more, they are put on the frame's stack before the next segment, because every exit of the block has
to write them."""


class KnownCode(Protocol):
    """A code, and what its runs have shown (`program`). Only `is_destination` decides what a block does."""

    @property
    def code(self) -> bytes: ...

    @property
    def blocks(self) -> Container[int]: ...

    def is_destination(self, position: int) -> bool: ...

    def was_entered(self, position: int) -> bool: ...

    def was_passed(self, position: int) -> bool: ...


class Word(NamedTuple):
    """A word on the stack: an expression, or a constant."""

    text: str
    number: int | None = None
    is_name: bool = False
    is_condition: bool = False
    """Whether the word is 1 if the expression is true, and else 0."""

    @property
    def is_atom(self) -> bool:
        """Whether repeating the text costs nothing."""
        return self.is_name or self.number is not None

    @property
    def value(self) -> str:
        return f"1 if {self.text} else 0" if self.is_condition else self.text

    @property
    def operand(self) -> str:
        """The text, in parentheses if it needs them inside an expression."""
        return self.text if self.is_atom else f"({self.value})"


class Segment(NamedTuple):
    """Instructions that are all plain, except for the last one."""

    instructions: list[tuple[int, int]]
    """(position, opcode)."""
    gas: int
    """Their constant gas."""
    lowest: int
    """How many words must be on the stack at the beginning."""
    highest: int
    """How many more words there are at most."""
    end: int
    """The position after the segment."""


class UsualRun(NamedTuple):
    """How many instructions run from an entry."""

    length: int
    """At most as many as a block has."""
    behind_jumps: int
    """Those that were read after the first jump. Other entries may read them again."""


def constant(number: int) -> Word:
    return Word(hex(number), number)


def size_of(opcode: int) -> int:
    """The bytes of an instruction and its data."""
    return opcode - PUSH0 + 1 if PUSH0 < opcode <= PUSH32 else 1


def _is_plain(opcode: int, instructions: tuple[Instruction, ...]) -> bool:
    """An opcode with a translation may still be undefined in an older fork."""
    return opcode in PLAIN and instructions[opcode][1:] != UNDEFINED


def segment_at(code: bytes, instructions: tuple[Instruction, ...], begin: int) -> Segment:
    """The segment that begins at `begin`. The end of the code counts as STOP."""
    found: list[tuple[int, int]] = []
    gas, height, lowest, highest, position = 0, 0, 0, 0, begin
    while len(found) < BLOCK_INSTRUCTIONS_MAX:
        opcode = code[position] if position < len(code) else STOP
        _, price, pops, most = instructions[opcode]
        gas += price
        lowest = max(lowest, pops - height)
        height += STACK_WORDS_MAX - most
        highest = max(highest, height)
        found.append((position, opcode))
        position += size_of(opcode)
        if not _is_plain(opcode, instructions):
            break
    return Segment(found, gas, lowest, highest, position)


def usual_run(known: KnownCode, instructions: tuple[Instruction, ...], entry: int) -> UsualRun:
    """What runs from an entry, up to a jump that may lead anywhere or has gone both ways."""
    count, behind_jumps, has_jumped, seen = 0, 0, False, set[int]()
    position: int | None = entry
    while position is not None and position not in seen and count < BLOCK_INSTRUCTIONS_MAX:
        seen.add(position)
        segment = segment_at(known.code, instructions, position)
        count += len(segment.instructions)
        behind_jumps += len(segment.instructions) if has_jumped else 0
        has_jumped |= segment.instructions[-1][1] in (JUMP, JUMP_IF)
        position = _usually_next(known, segment)
    return UsualRun(min(count, BLOCK_INSTRUCTIONS_MAX), behind_jumps)


def _usually_next(known: KnownCode, segment: Segment) -> int | None:
    """Where every run so far went on after a segment, or None."""
    *before, (position, opcode) = segment.instructions
    if opcode not in (JUMP, JUMP_IF):
        return None if opcode in (STOP, RETURN, REVERT, SELFDESTRUCT) else segment.end
    if not before or not PUSH0 <= before[-1][1] <= PUSH32:
        return None
    target = int.from_bytes(known.code[before[-1][0] + 1 : position], "big")
    has_passed = opcode == JUMP_IF and known.was_passed(segment.end)
    if known.was_entered(target) == has_passed:
        return None
    return segment.end if has_passed else target


class BlockWriter:
    """Follows the code from `begin`, and writes what it does."""

    def __init__(
        self, known: KnownCode, instructions: tuple[Instruction, ...], begin: int
    ) -> None:
        self._known: Final = known
        self._code: Final = known.code
        self._instructions: Final = instructions
        self._begin: Final = begin
        self._lines: Final[list[str]] = []
        self._characters = 0
        self._words: list[Word] = []
        """The words on top of the frame's stack."""
        self._surely: int = 0
        """The frame's stack certainly has this many words,"""
        self._room: int = 0
        """and room for this many more."""
        self._memory_bytes = 0
        """The memory certainly has this size."""
        self._names = 0
        self.written = 0
        """How many instructions the block has."""
        self._is_straight = True
        self.straight_on: int | None = None
        """Where the code continues after the block, if it was too long and every run so far got there."""

    def write(self) -> str:
        """The source of a function `block`."""
        position: int | None = self._begin
        seen: set[int] = set()
        while position is not None:
            if position in seen:
                self._leave(position)
                break
            if self.written >= BLOCK_INSTRUCTIONS_MAX or self._characters >= BLOCK_SOURCE_MAX:
                self._leave(position)
                self.straight_on = position if self._is_straight else None
                break
            seen.add(position)
            position = self._segment(position)
        head = ["def block(frame,stack,memory,floor):", " gas=frame.gas"]
        names = ["message=frame.msg", "world=frame.state"]
        body = "\n".join(self._lines)
        head += [f" {name}" for name in names if name.partition("=")[0] + "." in body]
        return "\n".join([*head, " while True:", body])

    def _segment(self, begin: int) -> int | None:
        """Write a segment. Returns where the next one begins, or None if the block ends."""
        if len(self._words) > _WORDS_MAX:
            self._flush()
        segment = segment_at(self._code, self._instructions, begin)
        self.written += len(segment.instructions)
        self._ask_for(segment, begin)
        *before, (position, opcode) = segment.instructions
        for at, plain in before:
            self._plain(at, plain)
        if _is_plain(opcode, self._instructions):  # too long
            self._plain(position, opcode)
            return segment.end
        return self._last(position, opcode)

    def _ask_for(self, segment: Segment, begin: int) -> None:
        """Return to the interpreter if gas or words are missing, the stack is full, or the time must be checked."""
        own = len(self._words)
        doubts = []
        if begin == self._begin:
            doubts.append(f"gas-{segment.gas}<floor")
        elif segment.gas:
            doubts.append(f"gas<{segment.gas}")
        if segment.lowest - own > self._surely:
            self._surely = segment.lowest - own
            doubts.append(f"len(stack)<{self._surely}")
        if segment.highest + own > self._room:
            self._room = segment.highest + own
            doubts.append(f"len(stack)>{STACK_WORDS_MAX - self._room}")
        if doubts:
            self._write(
                f"if {' or '.join(doubts)}:{self._flushing()}frame.gas=gas;return {~begin}"
            )
        if segment.gas:
            self._write(f"gas-={segment.gas}")

    # --- the stack

    def _write(self, line: str) -> None:
        self._lines.append("  " + line)
        self._characters += len(line)

    def _name(self, expression: str) -> Word:
        self._names += 1
        name = f"w{self._names}"
        self._write(f"{name}={expression}")
        return Word(name, is_name=True)

    def _atom(self, word: Word) -> Word:
        return word if word.is_atom else self._name(word.value)

    def _push(self, word: Word) -> None:
        self._words.append(self._atom(word) if len(word.text) > _EXPRESSION_LENGTH_MAX else word)

    def _pop(self) -> Word:
        if self._words:
            return self._words.pop()
        self._surely -= 1
        self._room += 1
        return self._name("stack.pop()")

    def _duplicate(self, depth: int) -> None:
        """A word of the frame's stack is used in its place: popping all above it is slower than interpreting."""
        words = self._words
        if depth > len(words):
            words.append(self._name(f"stack[{len(words) - depth}]"))
        else:
            words[-depth] = self._atom(words[-depth])
            words.append(words[-depth])

    def _swap(self, depth: int) -> None:
        words = self._words
        place = f"stack[{len(words) - depth}]"
        if depth <= len(words):
            words[-1], words[-depth] = words[-depth], words[-1]
        elif words:
            top, words[-1] = words[-1], self._name(place)
            self._write(f"{place}={top.value}")
        else:
            self._write(f"stack[-1],{place}={place},stack[-1]")

    def _flushing(self) -> str:
        """The source that puts the words on the frame's stack."""
        if not self._words:
            return ""
        return f"stack+=({','.join([word.value for word in self._words])},);"

    def _flush(self) -> None:
        if self._words:
            self._write(self._flushing())
            self._surely += len(self._words)
            self._room -= len(self._words)
            self._words = []

    # --- plain instructions

    def _plain(self, position: int, opcode: int) -> None:
        if opcode in EXPRESSIONS:
            self._expression(opcode)
        elif opcode == PUSH0:
            self._push(constant(0))
        elif PUSH0 < opcode <= PUSH32:
            size = opcode - PUSH0
            data = self._code[position + 1 : position + 1 + size]
            self._push(constant(int.from_bytes(data, "big") << 8 * (size - len(data))))
        elif DUP1 <= opcode <= DUP16:
            self._duplicate(opcode - DUP1 + 1)
        elif SWAP1 <= opcode <= SWAP16:
            self._swap(opcode - SWAP1 + 2)
        else:
            self._memory(position, opcode)

    def _expression(self, opcode: int) -> None:
        if opcode in ENVIRONMENT:
            self._push(Word(ENVIRONMENT[opcode]))
        elif opcode in ONE_WORD:
            self._push(self._apply(ONE_WORD[opcode], a=self._pop()))
        elif opcode in COMPARISONS:
            compared = self._apply(COMPARISONS[opcode], a=self._pop(), b=self._pop())
            self._push(compared._replace(is_condition=True))
        elif opcode in THREE_WORDS:
            a, b, c = self._pop(), self._pop(), self._pop()
            self._push(self._apply(THREE_WORDS[opcode], a=a, b=b, c=c))
        else:
            a, b = self._pop(), self._pop()
            number = None
            if a.number is not None and b.number is not None:
                number = fold(opcode, a.number, b.number)
            result = (
                self._apply(TWO_WORDS[opcode], a=a, b=b) if number is None else constant(number)
            )
            self._push(result)

    def _apply(self, expression: str, **words: Word) -> Word:
        operands = {
            name: (word if expression.count(f"{{{name}}}") == 1 else self._atom(word)).operand
            for name, word in words.items()
        }
        return Word(expression.format_map(operands))

    def _memory(self, position: int, opcode: int) -> None:
        """Memory instructions, and the remaining plain ones."""
        if opcode == IS_ZERO:
            word = self._pop()
            text = f"not({word.text})" if word.is_condition else f"{word.operand}==0"
            self._push(Word(text, is_condition=True))
        elif opcode == POP:
            self._pop()
        elif opcode == PROGRAM_COUNTER:
            self._push(constant(position))
        elif opcode == KECCAK256:
            self._hash()
        elif opcode == MEMORY_SIZE:
            self._push(self._name("len(memory)"))
        elif opcode == MLOAD:
            start, end = self._window(32)
            self._push(self._name(f"NUMBER(memory[{start}:{end}])"))
        elif opcode == MSTORE:
            start, end = self._window(32)
            self._write(f"memory[{start}:{end}]=({self._pop().value}).to_bytes(32)")
        elif opcode == MSTORE8:
            start, _ = self._window(1)
            self._write(f"memory[{start}]={self._pop().operand}&255")

    def _hash(self) -> None:
        start, size = self._atom(self._pop()), self._atom(self._pop())
        self._write(f"gas-={HASH_WORD_GAS}*({size.text}+31>>5)")
        self._write("if gas<0:raise OUT_OF_GAS")
        end = self._grow(start, size)
        self._push(self._name(f"world.hash(memory[{start.text}:{end}])"))

    def _window(self, size: int) -> tuple[str, str]:
        """Grow the memory for `size` bytes at the topmost word. Returns the start and end of the range."""
        start = self._atom(self._pop())
        return start.text, self._grow(start, constant(size))

    def _grow(self, start: Word, size: Word) -> str:
        """Grow the memory for a range, unless the block has already done so. Returns the end of the range."""
        end = f"{start.text}+{size.text}"
        if start.number is not None and size.number:
            end = str(start.number + size.number)
            if start.number + size.number <= self._memory_bytes:
                return end
            self._memory_bytes = start.number + size.number
        grow = f"frame.gas=gas;frame.extend_memory({start.text},{size.text});gas=frame.gas"
        self._write(f"if {end}>len(memory):{grow}")
        return end

    # --- the last instruction of a segment

    def _last(self, position: int, opcode: int) -> int | None:
        """Write the last instruction of a segment. Returns where the next one begins, or None if the block ends."""
        if opcode == JUMP:
            return self._jump(position, self._pop())
        if opcode == JUMP_IF:
            return self._jump_if(position, self._pop(), self._pop())
        if opcode == GAS:
            self._push(self._name("gas"))
            return position + 1
        if opcode == STOP:
            self._write(f"frame.gas=gas;return {len(self._code)}")
            return None
        if opcode in (RETURN, REVERT):
            start, size = self._atom(self._pop()).text, self._atom(self._pop()).text
            self._write(f"frame.gas=gas;frame.extend_memory({start},{size})")
            self._write(f"frame.output=frame.memory_read_bytes({start},{size})")
            self._write(f"return {len(self._code)}" if opcode == RETURN else "raise REVERT")
            return None
        return self._call(position, opcode)

    def _call(self, position: int, opcode: int) -> int | None:
        """Call the instruction in the interpreter's table. Only the words that it pops go to the frame's stack."""
        _, price, pops, most = self._instructions[opcode]
        below = max(len(self._words) - pops, 0)
        # The instruction may change what an expression reads, such as a balance.
        kept = [self._atom(word) for word in self._words[:below]]
        del self._words[:below]
        self._flush()
        if opcode == SELFDESTRUCT or (price, pops, most) == UNDEFINED:
            self._write(f"frame.gas=gas;I{opcode}(frame)")
            return None
        self._write(f"frame.gas=gas;I{opcode}(frame);gas=frame.gas")
        rise = STACK_WORDS_MAX - most
        self._surely += rise
        self._room -= rise
        self._words = kept + [self._pop() for _ in range(pops + rise)]
        return position + 1

    def _jump(self, position: int, destination: Word) -> int | None:
        if destination.number is None:
            self._write(self._landing(self._atom(destination)))
            return None
        if not self._known.is_destination(destination.number):
            self._write(f"frame.program.land({destination.number})")
            return None
        return self._follow(position, destination.number)

    def _jump_if(self, position: int, destination: Word, condition: Word) -> int | None:
        known, target, after = self._known, destination.number, position + 1
        if target is None or not known.is_destination(target):
            away = self._landing(self._atom(destination))
            self._is_straight = False
        elif known.was_entered(target) and not known.was_passed(after):
            self._write(f"if not({condition.text}):{self._leaving(after)}")
            return self._follow(position, target)
        else:
            away = self._leaving(target)
            self._is_straight &= not known.was_entered(target)
        self._write(f"if {condition.text}:{away}")
        return after

    def _follow(self, position: int, target: int) -> int | None:
        """Go on at the target of a jump, unless that closes a loop that has a block.

        Otherwise each block would follow the loop a little further. A jump back may also call a function. Then the
        place to return to is among the words, and following it saves a jump that has to be looked up.
        """
        known = self._known
        if target > position or target not in known.blocks:
            return target
        if any(word.number and known.was_entered(word.number) for word in self._words):
            return target
        self._leave(target)
        return None

    def _landing(self, destination: Word) -> str:
        return f"{self._flushing()}frame.gas=gas;return frame.program.land({destination.text})"

    def _leaving(self, position: int) -> str:
        if position == self._begin:
            return f"{self._flushing()}continue"
        return f"{self._flushing()}frame.gas=gas;return {position}"

    def _leave(self, position: int) -> None:
        self._write(self._leaving(position))
