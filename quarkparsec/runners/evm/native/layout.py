"""Where things are in an arena, and what host and machine tell each other.

    arena   │ mailbox │ cache │ write buffer │ return data │ frame │ frame │ …
    frame   │ registers │ message │ stack │ memory

Only the running frame's memory can grow, so a callee begins where the memory of its caller ends, and reads its input
there. Only the running frame has return data, too: a call discards that of its caller.

Codes are not in the arena. A frame has the address of its code, which the machine only reads. So a code may have any
size, and a call copies nothing.

A *register* has 64 bits. Those that point into the arena count from its start. A *word* has 32 bytes in
big-endian order, except on the stack, where it has the processor's order.
"""

from __future__ import annotations

from typing import Final

from quarkparsec.chain.log import TOPICS_MAX
from quarkparsec.limits import BLOCK_HASH_WINDOW, STACK_WORDS_MAX

WORD: Final = 32
REGISTER: Final = 8


def _registers(start: int, count: int) -> range:
    return range(start, start + REGISTER * count, REGISTER)


def _words(start: int, count: int) -> range:
    return range(start, start + WORD * count, WORD)


# --- the mailbox

FRAME, RESUME, RETURNED_BYTES, HAS_CLZ = _registers(0, 4)
"""The running frame, how it goes on, the size of its return data, and the one instruction in which forks differ."""

ROW, IS_BUFFERING, CALLEE, WANTED_GAS = _registers(32, 4)
"""For the host: the row in which to cache its answer, whether it must flush the write buffer, and the frame and the
gas of a call."""

ACCOUNT, RESULT, ARGUMENTS = _words(64, 3)
"""For an instruction of the host: the frame's address, the word to push, and up to seven words that were popped."""

OTHER_CODE, OTHER_CODE_BYTES = _registers(RESULT, 2)
"""In place of a result: the address in the process and the size of the code from which EXTCODECOPY copies."""

ORIGIN, GAS_PRICE, COINBASE, TIMESTAMP, NUMBER, PREVRANDAO = _words(ARGUMENTS + 7 * WORD, 6)
GAS_LIMIT, CHAIN_ID, BASE_FEE, BLOB_BASE_FEE = _words(PREVRANDAO + WORD, 4)

TARGET: Final = BLOB_BASE_FEE + WORD
"""The account of the outermost frame. It is warm from the start, like ORIGIN and COINBASE."""

GENERATION, TRANSACTION = _registers(TARGET + WORD, 2)
"""Counters. Rows of another generation are empty."""

ENDS: Final = TRANSACTION + REGISTER
WARMED_END, STORED_END, LOGGED_END, REFUND, LOG_DATA_END, CALLED_END = _registers(ENDS, 6)
"""How far the write buffer is filled, and by how much the refund has changed since it was flushed."""

HAS_HASH: Final = ENDS + 6 * REGISTER
HASHES: Final = HAS_HASH + BLOCK_HASH_WINDOW
"""The block hashes that the host has told, by the block's number modulo 256, and a flag for each."""

# --- the cache: each slot or account has one row in which it can be, by a hash of its key

ROW_ADDRESS, ROW_SLOT, ROW_WORD, ROW_ORIGINAL = _words(0, 4)
"""ROW_ORIGINAL is the word from before the transaction, while the row is warm."""

ROW_CODE, ROW_MARKS, ROW_CODE_BYTES = _registers(ROW_WORD, 3)
"""What an account has in place of a word: the values for the registers of a frame."""

ROW_CALLED_IN: Final = ROW_SLOT
"""What an account has in place of a slot: the last transaction in which the machine has called it by itself."""

ROW_GENERATION, ROW_WARM_IN, ROW_LASTS = _registers(ROW_ORIGINAL + WORD, 3)
"""The last transaction that has accessed it, and whether later ones may use it, too."""

ROW_BYTES: Final = 5 * WORD

SLOT_ROW_BITS: Final = 13
ACCOUNT_ROW_BITS: Final = 9

SLOT_ROWS: Final = HASHES + BLOCK_HASH_WINDOW * WORD
ACCOUNT_ROWS: Final = SLOT_ROWS + (ROW_BYTES << SLOT_ROW_BITS)

# --- the write buffer: what the machine has done since the host has last told the journal

WARMED: Final = ACCOUNT_ROWS + (ROW_BYTES << ACCOUNT_ROW_BITS)
"""A register for each row that has become warm. All rows fit, because the host flushes before it fills one."""

CALLED: Final = WARMED + REGISTER * (2**SLOT_ROW_BITS + 2**ACCOUNT_ROW_BITS)
"""A register for each row whose account the machine has called for the first time in the transaction."""

RECORDS_MAX: Final = 256
"""The machine pauses when it has buffered this many stores or logs."""

STORED: Final = CALLED + (REGISTER << ACCOUNT_ROW_BITS)
STORE_BYTES: Final = REGISTER + WORD
"""The row, and its new word."""

LOGGED: Final = STORED + RECORDS_MAX * STORE_BYTES
LOG_TOPIC_COUNT, LOG_START, LOG_SIZE, LOG_ADDRESS = _registers(0, 4)
LOG_TOPICS: Final = LOG_ADDRESS + WORD
LOG_BYTES: Final = LOG_TOPICS + TOPICS_MAX * WORD

LOG_DATA: Final = LOGGED + RECORDS_MAX * LOG_BYTES
"""Copies of the logs' data. If that of a log doesn't fit, it stays in the frame's memory, and the machine pauses."""

RETURNED: Final = LOG_DATA + 2**16

MEMORY_BYTES_MAX: Final = 2**25
"""The memory of one frame, and so its output. It would cost over 2,000 M gas."""

FRAMES: Final = RETURNED + MEMORY_BYTES_MAX

KEPT_BYTES: Final = 2**20
"""The bytes of the frames and of the return data that stay in memory between transactions."""

ARENA_BYTES: Final = 384 * 2**20
"""Only what is touched takes memory. The most that 100 M gas can use is 1,025 frames with 33 KB of stack
each, and 232 MB for their memories."""

# --- a frame

GAS, CODE_BYTES, PARENT, DATA, DATA_BYTES, DEPTH, IS_STATIC, FLOOR = _registers(0, 8)
"""PARENT is 0 if Python is the caller. With less gas than FLOOR, the machine pauses."""

ADDRESS, CALLER, VALUE = _words(64, 3)

PC, HEIGHT, MEMORY, MEMORY_BYTES, OUTPUT, OUTPUT_BYTES, HAS_BALANCE = _registers(VALUE + WORD, 7)
"""HEIGHT counts bytes. OUTPUT is where the frame wants the output of its current call."""

BALANCE: Final = VALUE + 3 * WORD
"""The frame's own, while HAS_BALANCE is set."""

CODE, MARKS = _registers(BALANCE + WORD, 2)
"""Addresses in the process: of the code, behind which there is a zero, and of a bit for each of its bytes that says
whether it is the data of a PUSH, to which no jump may lead."""

LACKS_CHECKPOINT: Final = MARKS + REGISTER
ENDS_BEFORE: Final = BALANCE + 2 * WORD
"""The first four ENDS when the machine began the frame by itself. The next flush makes a checkpoint there."""

STACK: Final = ENDS_BEFORE + WORD

FRAME_BYTES: Final = STACK + STACK_WORDS_MAX * WORD
"""A frame without its memory. There is always room for one more, so a call needn't check."""

# --- how the running frame goes on

GO_ON, PUSH_RESULT, COPY_CODE, BEGIN, CALL_FAILED, CALL_SUCCEEDED = range(6)

# --- why the machine has returned. A number below 256 is an opcode for the host

HALTED, REVERTED, PAUSED, NO_ROOM = range(256, 260)
OUT_OF_GAS, BAD_STACK, BAD_JUMP, OUT_OF_BOUNDS, WRITE_PROTECTION, UNDEFINED = range(260, 266)
