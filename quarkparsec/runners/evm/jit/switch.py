"""From the interpreter into compiled blocks, and back.

The interpreter calls `go_on` at the start of a frame and at each jump. Blocks run as long as there are any. Then the
frame is in a state in which the interpreter can continue at its `pc`.

Executions with a time limit check the clock here, too, because no loop runs without a jump. A check is due when the
frame has used a certain amount of gas since the last one. This costs loops no extra time: a block compares its gas
with a floor anyway, and the floor is zero if there is no time limit.
"""

from __future__ import annotations

from quarkparsec.runners.evm.frame import Frame


def go_on(frame: Frame, entry: int) -> None:
    """Run the frame from an entry, a position where a block can begin."""
    if frame.gas < frame.floor:
        frame.check_time()
    program = frame.program
    blocks = program.blocks
    block = blocks.get(entry) or program.heat(entry)
    if block is not None:
        stack, memory, floor, end = frame.stack, frame.memory, frame.floor, len(program.code)
        while block is not None:
            begin, entry = entry, block(frame, stack, memory, floor)
            if floor and entry == ~begin:
                frame.check_time()
                if frame.floor < floor:  # only the check was due
                    entry, floor = begin, frame.floor
                    continue
            if not 0 <= entry < end:
                entry = ~entry if entry < 0 else entry
                break
            block = blocks.get(entry) or program.heat(entry)
    frame.pc = entry
