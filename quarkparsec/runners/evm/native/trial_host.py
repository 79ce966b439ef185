"""A host that also runs one unsigned call and undoes it (`trials`). It is written in the kernel subset.

It finds the call's lowest gas limit in the same run. A frame's *slack* is how much less gas it could have had, and
still have done the same. That is the least of: its gas at the end, its gas above the sentry at each SSTORE, and at
each call its gas above the least of which 63/64 cover what the callee has needed.
"""

from typing import Final

from quarkparsec.kernels.subset import Array, array, entry
from quarkparsec.limits import CALL_DEPTH_MAX
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.instructions import storage
from quarkparsec.runners.evm.native import layout as at
from quarkparsec.runners.evm.native.batches import BatchHost
from quarkparsec.runners.evm.native.host import (
    CHECK_TIME,
    COMPUTE,
    NO_REQUEST,
    READ_CODE,
    READ_WORD,
)
from quarkparsec.runners.evm.native.layout import Mailbox
from quarkparsec.runners.evm.native.table import ROWS_MAX

_UNLIMITED: Final = 2**62


class TrialHost(BatchHost):
    """A host, and the slack of the call that it is running."""

    _slacks: Array[int] = array(CALL_DEPTH_MAX + 2)
    """By depth, the frame's slack so far."""
    _before: Array[int] = array(CALL_DEPTH_MAX + 2)
    _given: Array[int] = array(CALL_DEPTH_MAX + 2)
    """By the caller's depth: its gas just before its current call, and what the callee has got."""

    @entry
    def begin_trial(self) -> int:
        """Start the call whose outermost frame the mailbox names, and run it as `resume_trial` does."""
        box = Mailbox(self.arena)
        if self.table.count > ROWS_MAX // 2:
            self.table.empty()
        self._base, self._slacks[0], self._reports_accesses = box.frame, _UNLIMITED, True
        box.resume, box.ends_in_host, box.has_read_gas, box.has_read_time = at.BEGIN, 1, 0, 0
        self._begin_transaction(True)
        return self._run_trial(NO_REQUEST)

    @entry
    def resume_trial(self) -> int:
        """Continue the call, and return the next request. At END, the call is undone. The mailbox's `answer` then is
        the size of its `TrialResult` in `results`, or 0 if the call isn't ordinary."""
        if self._request == COMPUTE:
            self._note_callee(self._frame().depth, self._callee().gas)
        return self._run_trial(self._take_answer())

    def _run_trial(self, request: int) -> int:
        while request == NO_REQUEST:
            self.status, self._accesses = self.step(self.arena), 0
            request = self._measure_and_serve()
        self._request = request
        if request in (READ_WORD, READ_CODE, COMPUTE, CHECK_TIME):
            return request
        box, results = Mailbox(self.arena), self.results
        results.size = 0
        if self._can_report(request, False):
            # With another limit, code that reads its gas or survives a failed call may do something else.
            is_blind = not (box.has_read_gas or self.events.failed_frames)
            slack = min(self._slacks[0], self._frame().gas)
            results.pack_array(4)
            self._report()
            results.pack_number(self.events.failed_frames)
            results.pack_number(box.has_read_time)
            if is_blind and self.status == at.HALTED:
                results.pack_number(slack)
            else:
                results.pack_none()
        box.answer = results.size
        return self.give_up()

    def _measure_and_serve(self) -> int:
        frame = self._frame()
        depth = frame.depth
        if self.status == op.SSTORE:
            self._slacks[depth] = min(self._slacks[depth], frame.gas - storage.SENTRY_GAS - 1)
        if self.status != at.HALTED or not frame.parent:
            return self._serve()
        self._note_callee(depth - 1, min(self._slacks[depth], frame.gas))
        Mailbox(self.arena).frame = frame.parent
        return self._end_call(frame.gas, at.CALL_SUCCEEDED)

    def _note_callee(self, depth: int, slack: int) -> None:
        """Record that the callee of the frame at `depth` has ended with `slack`."""
        needed = self._given[depth] - slack
        least = needed + max(needed - 1, 0) // 63
        self._slacks[depth] = min(self._slacks[depth], self._before[depth] - least)

    def _offered_gas(self, gas: int) -> int:
        depth, given = self._frame().depth, min(Mailbox(self.arena).wanted_gas, gas - gas // 64)
        self._before[depth], self._given[depth], self._slacks[depth + 1] = gas, given, _UNLIMITED
        return given
