"""A host that also runs many calls in a row, without updating the journal in between. It is written in the kernel
subset.

Such a call has no value, and its sender isn't charged yet (`runners.batch`). So the host *gives up* a call that
asks for more than words, codes, precompiled contracts, block hashes and the balances of contracts: it undoes that
call, and the batch ends before it.
"""

from typing import Final

from quarkparsec.kernels.buffers import Buffer
from quarkparsec.kernels.subset import Bytes, Record, entry, sized
from quarkparsec.runners.evm import faults
from quarkparsec.runners.evm.native import layout as at
from quarkparsec.runners.evm.native.events import BUFFER_BYTES
from quarkparsec.runners.evm.native.host import (
    CHECK_TIME,
    COMPUTE,
    END,
    NO_REQUEST,
    READ_ACCOUNT,
    READ_CODE,
    READ_WORD,
    Host,
)
from quarkparsec.runners.evm.native.layout import WORD, Mailbox, Registers

CALLS_BYTES_MAX: Final = 2**22
"""The maximum size of a batch's packed calls with their data. Data costs gas, so `runners.batch` stays far below
this."""

_NO_VALUE: Final = bytes(WORD)
_REVERTED: Final = faults.EXECUTION_REVERTED.encode()
_OUT_OF_GAS: Final = faults.OUT_OF_GAS.encode()


class Call(Record):
    """A call of a batch. Its data follows."""

    gas: int
    code: int
    marks: int
    code_bytes: int
    data_bytes: int
    sender: memoryview = sized(WORD)
    to: memoryview = sized(WORD)
    gas_price: memoryview = sized(WORD)


CALL_BYTES: Final = Call.SIZE


class BatchHost(Host):
    """A host, and the batch that it is running."""

    results: Buffer = sized(BUFFER_BYTES)
    """A `BatchResult` for each call that has ended."""
    _calls: Buffer = sized(CALLS_BYTES_MAX + 2**8)
    _position: int
    _base: int
    """The outermost frame of the current call."""
    _reports_accesses: bool

    @entry
    def begin_batch(self, calls: Bytes, reports_accesses: bool) -> int:
        """Start a batch with the packed `calls`, and run it until the host needs Python. Return that request, or END
        once the results are complete."""
        self._calls.size, self._position, self._reports_accesses = 0, 0, reports_accesses
        self._calls.add(calls)
        self.results.begin_list()
        self._begin_call()
        return self._run_batch(NO_REQUEST)

    @entry
    def resume_batch(self) -> int:
        """Read Python's answer to the last request from the mailbox, and continue the batch. Return the next request,
        or END."""
        return self._run_batch(self._take_answer())

    @entry
    def give_up(self) -> int:
        """Undo the current call, and end the batch."""
        self.events.undo(Registers(self.arena[self._base :]), self.table)
        return END

    def _run_batch(self, request: int) -> int:
        """Run the batch's calls one after another, until a request that Python must answer, or the end. Abort the
        batch at a call that makes any other request, or whose effects a `BatchResult` can't express."""
        while True:
            request = self._run_until_request(request)
            if request in (READ_WORD, READ_CODE, READ_ACCOUNT, COMPUTE, CHECK_TIME):
                return request
            if not self._can_report(request, self._reports_accesses):
                return self.give_up()
            self._report()
            if self._position == self._calls.size:
                return END
            self._begin_call()
            request = NO_REQUEST

    def _can_report(self, request: int, reports_accesses: bool) -> bool:
        """Return whether the call has ended at `request`, in a way that a `BatchResult` can express."""
        has_ended = request == END and self.status in (at.HALTED, at.REVERTED, at.OUT_OF_GAS)
        return has_ended and self.events.can_summarize(self.table, reports_accesses)

    def _begin_call(self) -> None:
        box, call = Mailbox(self.arena), Call(self._calls.data[self._position :])
        start, size = self._position + CALL_BYTES, call.data_bytes
        self._position, self._base = start + size, at.FRAMES + size + -size % WORD
        self.arena[at.FRAMES :][:size] = self._calls.data[start:][:size]
        box.origin[:], box.target[:], box.gas_price[:] = call.sender, call.to, call.gas_price
        box.frame, box.resume = self._base, at.BEGIN
        frame = self._frame()
        frame.gas, frame.lacks_checkpoint = call.gas, False
        frame.code, frame.marks, frame.code_bytes = call.code, call.marks, call.code_bytes
        frame.parent, frame.depth, frame.is_static = 0, 0, 0
        frame.data, frame.data_bytes = at.FRAMES, size
        frame.address[:], frame.caller[:], frame.value[:] = call.to, call.sender, _NO_VALUE
        self._begin_transaction(True)

    def _pack_error(self) -> None:
        if self.status == at.HALTED:
            self.results.pack_none()
        else:
            self.results.pack_text(_REVERTED if self.status == at.REVERTED else _OUT_OF_GAS)

    def _report(self) -> None:
        """Append the `BatchResult` of the call that has just ended to `results`."""
        results, has_output = self.results, self.status != at.OUT_OF_GAS
        results.count += 1
        results.pack_array(8)
        self._pack_error()
        results.pack_number(self._frame().gas if has_output else 0)
        results.pack(self.arena[at.RETURNED :][: Mailbox(self.arena).returned_bytes * has_output])
        self.events.summarize(results, self.table, self._reports_accesses)
