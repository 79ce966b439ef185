"""Runs unsigned calls in a host alone, without a journal, and undoes each.

That serves *ordinary* calls: those that use only words, codes, logs and precompiled contracts, as in a batch of
transactions. The host's table keeps their words and codes for as long as the state is the same.

A word that the state lacks is guessed: it gets the last true word that the same instruction has read. So a transfer
from an unknown holder finds enough tokens, and goes on to name the payee's slot, too.
"""

from typing import Final, Protocol

from msgspec import Struct, msgpack

from quarkparsec.errors import QuarkparsecError
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm.native import layout as at
from quarkparsec.runners.evm.native.host import (
    CACHEABLE,
    CACHEABLE_CODE,
    END,
    READ_CODE,
    READ_WORD,
    UNCACHEABLE_CODE,
)
from quarkparsec.runners.evm.native.interpreter import (
    HostRunner,
    MachineCode,
    read_slot,
    write_frame,
    write_transaction,
)
from quarkparsec.runners.evm.native.layout import BOX, WORD, Mailbox
from quarkparsec.runners.evm.native.requests import write_code
from quarkparsec.runners.evm.world import World
from quarkparsec.runners.outcome import BatchResult
from quarkparsec.state.missing import GUESSES_MAX
from quarkparsec.types import Recipient, Slot

_BLOCK: Final = slice(BOX.has_clz, Mailbox.SIZE)
_RESULT, _TIMESTAMP, _BASE_FEE = (
    slice(start, start + WORD) for start in (BOX.result, BOX.timestamp, BOX.base_fee)
)
_FRAME, _ANSWER = BOX.frame // 8, BOX.answer // 8


class TrialResult(Struct, frozen=True, gc=False, array_like=True):
    """What the host says about one run."""

    result: BatchResult
    failed_frames: int = 0
    has_read_time: int = 0
    slack: int | None = None
    """How much lower the gas limit could have been without changing anything. None if the call has failed, or may
    notice its limit."""


_decode_result: Final = msgpack.Decoder(TrialResult).decode


class NotOrdinary(QuarkparsecError):
    """The call needs a journal."""


class TrialState(Protocol):
    """The codes and words of one state. Each comes with whether it is true, or only a guess."""

    def code(self, recipient: Recipient) -> tuple[bytes, bool]:
        """Return the EVM code of `recipient`; b"" if it has none. Raises NotOrdinary for any other account."""

    def word(self, recipient: Recipient, slot: Slot) -> tuple[int | None, bool]:
        """Return the word in `slot` of `recipient`; None if the state has no guess either."""


class TrialRunner(HostRunner):
    """A host for unsigned calls. Only one thread may use it."""

    def __init__(self, machine: MachineCode, secret: bytes, memory_bytes_max: int) -> None:
        super().__init__(machine, secret, memory_bytes_max)
        self._results: Final = self._host.results.data
        self._described, self._needs_tidying = b"", False
        self._guesses: Final[dict[int, int]] = {}
        """By instruction, the last true word that it has read."""

    def describe(self, block: BlockContext) -> bytes:
        """Return `block` in the form that `begin` takes. That is worth keeping for all calls in the block."""
        self._describe(block, is_watched=False)
        self._described = bytes(self._arena[_BLOCK])
        return self._described

    def begin(self, state: TrialState, described: bytes, world: World) -> None:
        """Prepare for runs on `state` in the `described` block. `world` has the precompiled contracts and the time
        limit."""
        if self._flusher.version is not state:
            self._host.forget(True)
            self._analyses.release()
            self._flusher.version = state
        if described is not self._described:
            self._arena[_BLOCK] = self._described = described
        self._state, self._world = state, world

    def run(
        self, call: CallMessage, code: bytes, gas: int, price: int, block: BlockContext
    ) -> TrialResult:
        """Run `code` for `call` with `gas`, and undo that. Only the time and the base fee of `block` may differ from
        the described one. Raises NotOrdinary, and the errors of the state and the world."""
        host, arena, data = self._host, self._arena, call.data
        base = at.FRAMES + len(data) + -len(data) % WORD
        address, marks, _, _ = self._analyses.of_contract(code)
        arena[at.FRAMES : at.FRAMES + len(data)] = data
        arena[_TIMESTAMP] = block.timestamp.to_bytes(WORD)
        arena[_BASE_FEE] = block.base_fee.to_bytes(WORD)
        write_transaction(arena, BOX.origin, call.sender, price.to_bytes(WORD), call.to)
        write_frame(
            *(arena, base, gas, address, marks, len(code), False, 0, at.FRAMES, len(data), 0),
            *(False, call.to, call.sender, call.value.to_bytes(WORD)),
        )
        self._numbers[_FRAME] = base
        if (request := host.begin_trial()) != END:
            try:
                self._answer_all(request)
                request = END
            finally:
                if request != END:
                    host.give_up()
                if self._needs_tidying:
                    self._tidy()
        if not (size := self._numbers[_ANSWER]):
            raise NotOrdinary
        return _decode_result(self._results[:size])

    def _tidy(self) -> None:
        """Free memory after a run that has asked for more than words. Any other run can't have taken much."""
        self._needs_tidying = False
        self.release(0)
        if self._flusher.version is None:  # the analyses are gone, to which the table points
            self._host.forget(True)
            self._flusher.version = self._state

    def _answer_all(self, request: int) -> None:
        """Answer the host's requests, starting with `request`, until the call has ended."""
        arena, numbers, state = self._arena, self._numbers, self._state
        resume, guesses = self._host.resume_trial, self._guesses
        while request != END:
            if request == READ_WORD:
                word, is_true = state.word(*read_slot(arena))
                instruction = self._instruction()
                if word is None:
                    word = guesses.get(instruction, 0)
                elif is_true:
                    if len(guesses) > GUESSES_MAX:
                        guesses.clear()
                    guesses[instruction] = word
                arena[_RESULT], numbers[_ANSWER] = word.to_bytes(WORD), is_true and CACHEABLE
            elif request == READ_CODE:
                self._needs_tidying = True
                code, is_true = state.code(read_slot(arena)[0])
                address, marks, _, _ = self._analyses.of_contract(code)
                write_code(arena, BOX.code, address, marks, len(code))
                numbers[_ANSWER] = CACHEABLE_CODE if is_true else UNCACHEABLE_CODE
            else:
                self._needs_tidying = True
                self._requests.answers[request](self._world)
            request = resume()
