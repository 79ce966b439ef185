"""Answers the host's requests from the journal (`host`).

Whatever the host doesn't do is the plain interpreter's own instruction, on a frame whose memory is in the arena.
Creations and other machines run through Python, and may come back to the host with a new frame on top of the others.
"""

from collections.abc import Callable
from struct import Struct
from typing import Any, Final

from quarkparsec.errors import InvalidInput
from quarkparsec.limits import BLOCK_HASH_WINDOW, CALL_DEPTH_MAX
from quarkparsec.runners.evm import interpreter
from quarkparsec.runners.evm.call_data import call_data
from quarkparsec.runners.evm.contract_rule import visible_code
from quarkparsec.runners.evm.frame import Frame, Message
from quarkparsec.runners.evm.instructions import calls
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.instructions.codes import code_hash
from quarkparsec.runners.evm.native import host as requests
from quarkparsec.runners.evm.native import layout as at
from quarkparsec.runners.evm.native.analyses import Analyses
from quarkparsec.runners.evm.native.flushing import Flusher
from quarkparsec.runners.evm.native.host import CACHEABLE, HAS_ORIGINAL, Host
from quarkparsec.runners.evm.native.layout import BOX, FRAME, PADDING, WORD, Mailbox, Registers
from quarkparsec.runners.evm.native.table import ROWS_MAX
from quarkparsec.runners.evm.world import World
from quarkparsec.state.account import RESERVED_BYTE, delegate_of
from quarkparsec.types import Recipient

_MESSAGE: Final = Struct(f"<{FRAME.data}x4q12x20s12x20s32s")
"""The part of a frame from `data` to `value`."""
write_code: Final = Struct("<2Qq").pack_into
_read_slot: Final = Struct(f"<{BOX.key}x20s32s").unpack_from
_read_call: Final = Struct(f"<{BOX.callee}x2q12x20s12x20s32s").unpack_from
_read_popped: Final = [
    Struct(f"<{BOX.operands + WORD}x" + "32s" * n).unpack_from for n in range(8)
]
_RESULT: Final = slice(BOX.result, BOX.result + WORD)
_ANSWER: Final = BOX.answer // 8
_read_gas, _write_gas = Struct("<q").unpack_from, Struct("<q").pack_into
_number: Final = int.from_bytes

SIGNATURE_CHECKS: Final = frozenset([number.to_bytes(20) for number in (0x1, 0x100)])
"""ECRECOVER and P256VERIFY. One takes longer than all the rest of a usual call."""
_SIGNATURE_BYTES_MAX: Final = 160


class Requests:
    """Answers one host's requests from the journal, and writes each answer to its mailbox."""

    def __init__(self, host: Host, flusher: Flusher, analyses: Analyses) -> None:
        self._host: Final = host
        self._flusher: Final = flusher
        self._analyses: Final = analyses
        self._arena: Final[Any] = host.arena
        self._box: Final = Mailbox(host.arena)
        self._numbers: Final = self._box.as_numbers
        self.answers: Final[dict[int, Callable[[World], object]]] = {
            requests.READ_WORD: self._read_word,
            requests.READ_TRANSIENT_WORD: self._read_transient_word,
            requests.READ_CODE: self._read_code,
            requests.READ_WARMTH: self._read_warmth,
            requests.READ_ACCOUNT: self._read_account,
            requests.CHECK_IF_DEAD: self._check_if_dead,
            requests.CHECK_FUNDS: self._check_funds,
            requests.COMPUTE: self._compute,
            requests.CHECK_TIME: World.check_time,
            requests.PAY: self._pay,
            requests.MAKE_CALL: self._make_call,
            requests.RUN_INSTRUCTION: self._run_instruction,
            requests.ROLL_BACK: self._roll_back,
            requests.FREE_CAPACITY: self._free_capacity,
        }
        """The handler for each request. A handler may raise what the plain interpreter's instruction would."""

    def running_frame(self) -> Registers:
        return Registers(self._arena[self._box.frame :])

    def may_read_in_batch(self, world: World) -> bool:
        """Return whether a batch can answer the pending READ_ACCOUNT. It asks for a block hash, or about a contract,
        which neither sends nor gets any of the batch's payments. Raises KeysNeeded."""
        if self._host.status == op.BLOCKHASH:
            return True
        is_own = self._host.status == op.SELFBALANCE
        code = world.journal.code(
            _read_call(self._arena)[2] if is_own else _read_slot(self._arena)[0]
        )
        return bool(code) and code[0] != RESERVED_BYTE

    # --- reading

    def _read_word(self, world: World) -> None:
        journal, (recipient, slot) = world.journal, _read_slot(self._arena)
        self._arena[_RESULT] = journal.storage(recipient, slot).to_bytes(WORD)
        is_noted = journal.notes_all_spread_slots and journal.contracts.spread_slots
        self._numbers[_ANSWER] = 0 if is_noted else CACHEABLE
        if journal.originals:
            self._box.original[:] = journal.original_storage(recipient, slot).to_bytes(WORD)
            self._numbers[_ANSWER] |= HAS_ORIGINAL

    def _read_transient_word(self, world: World) -> None:
        word = world.journal.transient_storage(*_read_slot(self._arena))
        self._arena[_RESULT], self._numbers[_ANSWER] = word.to_bytes(WORD), 0

    def _read_warmth(self, world: World) -> None:
        box = self._box
        self._numbers[_ANSWER] = world.journal.is_warm(bytes(box.key[: box.key_bytes]))

    def _read_code(self, world: World) -> None:
        """Answer READ_CODE: write the address of the account's analysed code to the mailbox, and its kind, which says
        whether the host may cache it and call it."""
        recipient, block = _read_slot(self._arena)[0], world.block
        code = visible_code(world, recipient)
        address, marks, _, _ = self._analyses.of_contract(code)
        write_code(self._arena, BOX.code, address, marks, len(code))
        if not code:
            prints = recipient == calls.CONSOLE and block.console is not None
            kind = requests.UNUSUAL_CODE if prints else requests.UNCACHEABLE_CODE
        elif code[0] != RESERVED_BYTE:
            # Under the contract rule, the code depends on the transaction's shard key.
            kind = requests.CACHEABLE_CODE if block.any_key else requests.UNCACHEABLE_CODE
        elif not world.rules.delegates or (delegate := delegate_of(code)) is None:
            kind = requests.OTHER_MACHINE
        elif block.permissions.sender_roles or not block.permissions.may_send(recipient):
            kind = requests.UNUSUAL_CODE  # a role may change within the transaction
        else:
            kind, self._box.result[PADDING:] = requests.DELEGATION, delegate
        self._numbers[_ANSWER] = kind

    def _read_account(self, world: World) -> None:
        """Answer BALANCE, SELFBALANCE, EXTCODEHASH or BLOCKHASH, which is already paid for. Block hashes and the
        frame's own balance are also cached in the arena."""
        box, opcode = self._box, self._host.status
        if opcode == op.BLOCKHASH:
            number = _number(box.operands[WORD : 2 * WORD])
            place, word = (
                number % BLOCK_HASH_WINDOW,
                _number(world.block.block_hash(number) or b""),
            )
            box.hashes[WORD * place :][:WORD], box.has_hash[place] = word.to_bytes(WORD), 1
        elif opcode == op.SELFBALANCE:
            frame, word = self.running_frame(), world.get_balance(_read_call(self._arena)[2])
            frame.balance[:], frame.has_balance = word.to_bytes(WORD), 1
        else:
            recipient = _read_slot(self._arena)[0]
            word = (
                world.get_balance(recipient)
                if opcode == op.BALANCE
                else code_hash(world, recipient)
            )
        self._arena[_RESULT], box.resume = word.to_bytes(WORD), at.PUSH_RESULT

    # --- the steps of the host's calls

    def _check_if_dead(self, world: World) -> None:
        self._numbers[_ANSWER] = world.journal.is_dead(_read_call(self._arena)[3])

    def _check_funds(self, world: World) -> None:
        _, _, own, _, value = _read_call(self._arena)
        self._numbers[_ANSWER] = world.get_balance(own) >= _number(value)

    def _pay(self, world: World) -> None:
        _, _, own, to, value = _read_call(self._arena)
        world.check_time()
        interpreter.pay(world, own, to, _number(value))

    def _compute(self, world: World) -> None:
        """Run the precompiled contract that the host is calling without value, which changes no state. Write its
        output and remaining gas to the arena, and whether it has succeeded."""
        arena, (base, _, _, to, _) = self._arena, _read_call(self._arena)
        start, size, *_ = _MESSAGE.unpack_from(arena, base)
        precompile, data = world.rules.precompiles[to], call_data(arena, start, size)
        world.check_time()
        gas = _read_gas(arena, base)[0] - precompile.gas(data)
        known = world.signature_checks if to in SIGNATURE_CHECKS and gas >= 0 else None
        try:
            if known is None or size > _SIGNATURE_BYTES_MAX:
                output = precompile.run(data) if gas >= 0 else None
            elif (output := known.get(name := to + data[:])) is None:
                output = known[name] = precompile.run(data)
        except InvalidInput:
            output = None
        self._numbers[_ANSWER] = output is not None
        if output is not None:
            _write_gas(arena, base, gas)
            self._set_return_data(output)

    def _roll_back(self, world: World) -> None:
        """Undo the changes of a failed frame that were already flushed to the journal."""
        world.rollback(self._flusher.checkpoints[self._numbers[_ANSWER]])
        self._flusher.catch_up(world)

    def _free_capacity(self, _: World) -> None:
        """Answer FREE_CAPACITY, whose flush has already emptied the event log: also empty the table if it is more
        than half full."""
        if self._host.table.count > ROWS_MAX // 2:
            self._host.forget(True)

    # --- what the host leaves to Python

    def _make_call(self, world: World) -> None:
        """Make the call whose message the machine has written, as `instructions.calls` does."""
        base, wanted, own, to, value_word = _read_call(self._arena)
        opcode, value, frame = self._host.status, _number(value_word), self._hosted(world)
        try:
            code, precompile = calls.load_code(frame, own, to)
            extra = calls.value_gas(frame, to, may_create=opcode == op.CALL) if value else 0
            gas = calls.pay_for_call(frame, to, wanted, extra)
            callee = Frame(
                world, self._message(base), code, gas + calls.CALL_STIPEND_GAS * bool(value)
            )
            if (run_watched := world.rules.run_watched_call) is not None:
                has_failed = run_watched(opcode, own, to, callee, precompile) is not None
            elif callee.msg.depth > CALL_DEPTH_MAX or (value and world.get_balance(own) < value):
                has_failed = True
            else:
                pays = opcode in (op.CALL, op.STATICCALL)
                has_failed = world.run_call(callee, precompile, pays=pays) is not None
            frame.gas += callee.gas
        finally:
            self._sync_from(frame)
        self._set_return_data(callee.output)
        self._box.resume = at.CALL_FAILED if has_failed else at.CALL_SUCCEEDED

    def _run_instruction(self, world: World) -> None:
        """Run CREATE, CREATE2 or SELFDESTRUCT with the plain interpreter's code, on the running frame. The machine
        has charged the instruction's constant price."""
        frame = self._hosted(world)
        execute, _, pops, _ = world.rules.instructions[self._host.status]
        frame.stack = [*map(_number, _read_popped[pops](self._arena)[::-1])]
        try:
            execute(frame)
        finally:
            self._sync_from(frame)
        frame.registers.has_balance = 0
        self._set_return_data(frame.return_data)
        self._arena[_RESULT], self._box.resume = frame.stack[0].to_bytes(WORD), at.PUSH_RESULT

    def _hosted(self, world: World) -> _HostedFrame:
        return _HostedFrame(
            world, self._message(self._box.frame), self._arena, self.running_frame()
        )

    def _sync_from(self, frame: _HostedFrame) -> None:
        frame.registers.gas = frame.gas
        self._flusher.catch_up(frame.state)

    def _message(self, base: int) -> Message:
        start, size, depth, is_static, own, sender, value = _MESSAGE.unpack_from(self._arena, base)
        data = call_data(self._arena, start, size)
        return Message(sender, Recipient(own), _number(value), data, depth, bool(is_static))

    def _set_return_data(self, output: bytes) -> None:
        if len(output) > at.MEMORY_BYTES_MAX:
            raise MemoryError
        self._box.returned_bytes = len(output)
        self._arena[at.RETURNED : at.RETURNED + len(output)] = output


class _HostedFrame(Frame):
    """A frame of the machine, as the plain interpreter's instructions see it."""

    __slots__ = ("_arena", "registers")

    def __init__(
        self, world: World, message: Message, arena: memoryview, registers: Registers
    ) -> None:
        super().__init__(world, message, b"", registers.gas)
        self._arena: Final = arena
        self.registers: Final = registers

    def extend_memory(self, start: int, size: int) -> None:
        """Charge for and grow the frame's memory in the arena, and point `memory` at it. Every instruction calls this
        before it uses the memory."""
        first, had = self.registers.memory_start, self.registers.memory_bytes
        has = self.pay_for_memory(had, start, size)
        room = at.ARENA_BYTES - 2 * at.FRAME_BYTES - first
        if has > min(Mailbox(self._arena).memory_bytes_max, room):
            raise MemoryError
        if has > had:
            self._arena[first + had : first + has] = bytes(has - had)
            self.registers.memory_bytes = has
        self.memory = self._arena[first : first + has]  # type: ignore[assignment]
