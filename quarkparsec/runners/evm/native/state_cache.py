"""The host's side of the cache and the write buffer in an arena (`layout`).

The journal remains the only truth, and has the only undo log. The cache has copies of its words and codes, and knows
which of them are warm. The write buffer has what the machine has done with them. Two rules keep them in step:

1. The buffer is *flushed* into the journal whenever the machine returns, before anything else happens.
2. The cache is *dropped* whenever the journal may have changed otherwise: after a frame has been rolled back, around
   creations and other machines, and if the journal has another version than when the last transaction ended.

Dropping costs nothing, and a miss little more than the instruction would without a cache. `scripts/bench gas` has
loops that provoke both.
"""

from __future__ import annotations

from struct import Struct
from typing import Any, Final

from quarkparsec.chain.log import TOPICS_MAX, Log
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm.native import layout as at
from quarkparsec.runners.evm.native.analyses import Analysis
from quarkparsec.runners.evm.native.arena import Arena
from quarkparsec.runners.evm.native.layout import REGISTER, WORD
from quarkparsec.runners.evm.world import Checkpoint, World
from quarkparsec.state.journal import Journal
from quarkparsec.types import RECIPIENT_BYTES, Recipient, Slot

# Indexes into `Arena.registers`. A frame's are counted from its start.
_FRAME, _ROW, _IS_BUFFERING, _GENERATION, _TRANSACTION = (
    each // REGISTER for each in (at.FRAME, at.ROW, at.IS_BUFFERING, at.GENERATION, at.TRANSACTION)
)
_PARENT, _DEPTH, _LACKS_CHECKPOINT = (
    each // REGISTER for each in (at.PARENT, at.DEPTH, at.LACKS_CHECKPOINT)
)

_CALLED, _CALLED_END = at.CALLED // REGISTER, at.CALLED_END // REGISTER

_Ends = tuple[int, ...]
"""Where the warmed rows, the stores and the logs end in the write buffer, and the refund up to there."""

_START: Final = at.WARMED, at.STORED, at.LOGGED, 0
_EMPTY: Final = Struct("<6q").pack(*_START, at.LOG_DATA, at.CALLED)
_ALL_ENDS: Final = slice(at.ENDS, at.ENDS + len(_EMPTY))
_read_ends: Final = Struct("<4q").unpack_from
_read_stores: Final = Struct("<q32s").iter_unpack
_read_logs: Final = Struct("<3q12x20s" + "32s" * TOPICS_MAX).iter_unpack
_write_slot_row: Final = Struct("<12x20s32s32s32s3q").pack_into
_write_account_row: Final = Struct("<12x20s32x2Qq40x3q").pack_into
_number: Final = int.from_bytes


class StateCache:
    """The cache and the write buffer of one arena."""

    def __init__(self, arena: Arena) -> None:
        self.checkpoints: Final[dict[int, Checkpoint]] = {}
        """By depth, for the frames that run in the machine and have a caller there."""
        self._memory: Final[Any] = arena.bytes
        self._registers: Final = arena.registers
        self._keys: Final[dict[int, Any]] = {}
        """By row, what the journal calls its account or slot."""
        self._analyses: Final[dict[int, Analysis]] = {}
        """By row. The machine has their addresses."""
        self._evicted: Final[list[Analysis]] = []
        """The analyses that have lost their rows in this transaction. Their frames may still run."""
        self._valid_for: tuple[object, BlockContext] | None = None
        """The journal's version and the block when the last transaction ended."""

    def begin(self, world: World) -> None:
        """Make all rows cold. They stay if they are valid, and if only what the machine knows of is warm."""
        journal, valid_for = world.journal, self._valid_for
        is_valid = valid_for and valid_for[0] is journal.version and valid_for[1] is world.block
        is_watched = world.rules.run_watched_call is not None  # a watcher sees only the misses
        if not is_valid or journal.accessed or world.has_access_list or is_watched:
            self._analyses.clear()
            self.drop()
        self._valid_for = None
        self._evicted.clear()
        self._registers[_TRANSACTION] += 1
        self._registers[_IS_BUFFERING] = 0
        self._memory[_ALL_ENDS] = _EMPTY

    def end(self, world: World) -> None:
        """The machine has ended in order, so the next transaction may use the rows."""
        self._valid_for = world.journal.version, world.block

    def drop(self) -> None:
        """Empty all rows."""
        self._registers[_GENERATION] += 1

    # --- after a miss

    def put_word(self, journal: Journal, account: Recipient, slot: Slot, word: bytes) -> None:
        """Fill the row of a slot that has just been accessed."""
        registers, key = self._registers, account + slot
        row, original, lasts = registers[_ROW], word, True
        if journal.contracts.spread_slots:
            lasts = not journal.notes_all_spread_slots
            if journal.originals:
                original = journal.original_storage(account, slot).to_bytes(WORD)
        elif key in journal.originals:
            original = journal.originals[key].to_bytes(WORD)
        stamps = registers[_GENERATION], registers[_TRANSACTION], lasts
        _write_slot_row(self._memory, row, account, slot, word, original, *stamps)
        self._keys[row] = key

    def put_code(self, world: World, recipient: Recipient, analysis: Analysis) -> None:
        """Fill the row of an account whose own code has just been called."""
        registers = self._registers
        row, (code_address, marks_address, code, _) = registers[_ROW], analysis
        # Under the contract rule, the code depends on the transaction's shard key.
        stamps = registers[_GENERATION], registers[_TRANSACTION], world.block.any_key
        _write_account_row(
            self._memory, row, recipient, code_address, marks_address, len(code), *stamps
        )
        if (evicted := self._analyses.get(row, analysis)) is not analysis:
            self._evicted.append(evicted)
        self._keys[row], self._analyses[row] = recipient, analysis

    # --- the write buffer

    def flush(self, world: World) -> None:
        """Tell the journal what the machine has done, with a checkpoint where each running frame has begun."""
        memory, registers, frames = self._memory, self._registers, []
        index = registers[_FRAME] // REGISTER
        while registers[index + _LACKS_CHECKPOINT]:
            frames.append(index)
            registers[index + _LACKS_CHECKPOINT] = 0
            index = registers[index + _PARENT] // REGISTER
        done: _Ends = _START
        for index in reversed(frames):
            ends = _read_ends(memory, index * REGISTER + at.ENDS_BEFORE)
            if ends != done:
                self._apply(world, done, ends)
            self.checkpoints[registers[index + _DEPTH]], done = world.checkpoint(), ends
        if (ends := _read_ends(memory, at.ENDS)) != done:
            self._apply(world, done, ends)
        if (called_end := registers[_CALLED_END]) != at.CALLED:
            rows = registers[_CALLED : called_end // REGISTER]
            world.callees.update(map(self._keys.__getitem__, rows))
        registers[_IS_BUFFERING], memory[_ALL_ENDS] = 0, _EMPTY

    def _apply(self, world: World, starts: _Ends, ends: _Ends) -> None:
        memory, keys, journal = self._memory, self._keys, world.journal
        warmed, stored, logged, refund = starts
        warmed_end, stored_end, logged_end, refund_end = ends
        if warmed != warmed_end:
            rows = self._registers[warmed // REGISTER : warmed_end // REGISTER]
            journal.make_all_warm([*map(keys.__getitem__, rows)])
        if stored != stored_end:
            for row, word in _read_stores(memory[stored:stored_end]):
                key = keys[row]
                journal.set_storage(key[:RECIPIENT_BYTES], key[RECIPIENT_BYTES:], _number(word))
        if logged != logged_end:
            for count, start, size, account, *topics in _read_logs(memory[logged:logged_end]):
                data = memory[start : start + size].tobytes()
                world.logs.append(Log(account, tuple(topics[:count]), data))
        world.refund += refund_end - refund
