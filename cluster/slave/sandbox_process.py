"""The processes in which calls run (`python -m cluster.slave.sandbox_process`), started by cluster/slave/sandbox.py.

The first one is the *fork server*. It has the EVM loaded, which takes most of a second, and forks a process for each
sandbox. So a new sandbox is ready within milliseconds, and shares the memory of the loaded code. A slave forks its
first fork server from itself. It sends orders of one length over a stream socket:

    begin N, with a socket      acknowledge the socket with one byte, and start sandbox N, which talks over it
    lower N                     give sandbox N the lowest priority for the rest of its life
    end N                       kill sandbox N

A sandbox answers one task after the other. On Linux, its memory is limited: it exits if it needs more, and the
slave notices.
"""

import contextlib
import gc
import os
import resource
import signal
import socket
import sys
import time
import traceback
from collections.abc import Callable
from functools import partial
from typing import Any, Final, NoReturn

import msgspec

from cluster.limits import FORK_ORDER_BYTES, SANDBOX_MEMORY_BYTES_MAX
from cluster.runtime.engine import start_engine
from cluster.runtime.signals import end_with
from quarkparsec.errors import QuarkparsecError, Unavailable, answer_of
from quarkparsec.limits import (
    FRAME_BYTES_MAX,
)
from quarkparsec.runners.evm.native.trial_host import TrialHost
from quarkparsec.shard.calls.messages import (
    WAITED_TOO_LONG,
    ChainParameters,
    SandboxDone,
    SandboxRead,
    SandboxReady,
    SandboxResponse,
    SandboxTask,
    ToSandbox,
    wait_ms_of,
)
from quarkparsec.shard.calls.reconnaissance import StartTimer, answer_in_sandbox
from quarkparsec.shard.calls.remote_reader import reader_of
from quarkparsec.shard.calls.state_reader import KeptRows
from quarkparsec.wire.envelope import Failure, raise_failure, to_failure
from quarkparsec.wire.frames import FrameBuffer, frame

RECEIVED_BYTES_MAX: Final = 65_536
"""Bytes that are read from a socket at once."""

NICENESS: Final = 5
"""While all cores are busy, a sandbox gets a third as much time as each normal process."""
NICENESS_LOWERED: Final = 19

GARBAGE_THRESHOLDS: Final = (700, 10, 10)
"""How often Python searches for reference cycles: far more often than in a slave, because memory is limited."""

_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final[msgspec.msgpack.Decoder[ToSandbox]] = msgspec.msgpack.Decoder(ToSandbox)


class SandboxProcess:
    """The process of one sandbox."""

    def __init__(self, end: socket.socket) -> None:
        self._socket: Final = end
        self._frames: Final = FrameBuffer(FRAME_BYTES_MAX)

    def work(self) -> None:
        """Answer tasks until the slave is gone or the memory runs out."""
        with contextlib.suppress(ConnectionError, MemoryError):
            chain = answer_of("the slave", self._receive(), ChainParameters)
            kept = KeptRows()
            self._send(SandboxReady(os.getpid()))
            while isinstance(task := self._receive(), SandboxTask):
                began_s = time.process_time()
                response = self._handle(chain, kept, task)
                computed_ms = (time.process_time() - began_s) * 1000
                self._send(SandboxDone(response, computed_ms, tuple(kept.walked)))
                kept.walked.clear()

    def _handle(
        self, chain: ChainParameters, kept: KeptRows, task: SandboxTask
    ) -> SandboxResponse:
        try:
            timers = _timers(wait_ms_of(task.query, chain.limits))
            return answer_in_sandbox(chain, reader_of(task, kept, self._ask), task.query, timers)
        except QuarkparsecError as error:
            return to_failure(error)

    def _ask(self, query: SandboxRead) -> object:
        """Send `query` to the slave, and return its answer. Raises the slave's error."""
        self._send(query)
        answer = self._receive()
        return raise_failure(answer) if isinstance(answer, Failure) else answer

    def _send(self, message: Any) -> None:
        self._socket.sendall(frame(_encoder.encode(message)))

    def _receive(self) -> ToSandbox:
        while (payload := self._frames.next_frame()) is None:
            received = self._socket.recv(RECEIVED_BYTES_MAX)
            if not received:
                raise ConnectionResetError
            self._frames.feed(received)
        return _decoder.decode(payload)


def _timers(wait_ms: int) -> StartTimer:
    """Return a factory of CPU timers for the call that starts now. They raise Unavailable after `wait_ms` of wall
    time.
    """
    waited_s = time.monotonic() + wait_ms / 1000

    def is_over(earliest_s: float, worked_s: float) -> bool:
        now_s = time.monotonic()
        if now_s > waited_s:
            raise Unavailable(WAITED_TOO_LONG)
        # Reading the CPU time takes a system call, and it never passes faster than the clock.
        return now_s > earliest_s and time.process_time() > worked_s

    def start(time_ms: float) -> Callable[[], bool]:
        time_s = time_ms / 1000
        return partial(is_over, time.monotonic() + time_s, time.process_time() + time_s)

    return start


class ForkServer:
    """The process that starts and kills sandboxes."""

    def __init__(self, control: socket.socket) -> None:
        self._control: Final = control
        self._pids: Final[dict[int, int]] = {}

    def work(self) -> None:
        """Carry out orders until the slave is gone."""
        while True:
            try:
                order, sockets, _, _ = socket.recv_fds(self._control, FORK_ORDER_BYTES, 1)
                if sockets:
                    self._control.sendall(b"A")
            except ConnectionError:  # the slave has ended before it read an acknowledgement
                return
            if not order:
                return
            verb, number = order.split()
            if sockets:
                self._begin(int(number), socket.socket(fileno=sockets[0]))
            elif int(number) not in self._pids:  # a sandbox of an earlier fork server
                continue
            elif verb == b"lower":
                os.setpriority(os.PRIO_PROCESS, self._pids[int(number)], NICENESS_LOWERED)
            else:
                self._end(self._pids.pop(int(number)))

    def _begin(self, number: int, end: socket.socket) -> None:
        fork_server = os.getpid()
        pid = os.fork()
        if pid:
            self._pids[number] = pid
            end.close()
            return
        end_with(fork_server)
        self._control.close()
        os.nice(NICENESS)
        if sys.platform == "linux":  # macOS counts memory that is only reserved, and would refuse
            resource.setrlimit(
                resource.RLIMIT_DATA, (SANDBOX_MEMORY_BYTES_MAX + TrialHost.SIZE,) * 2
            )
        SandboxProcess(end).work()
        sys.exit()  # not back into the fork server's loop

    def _end(self, pid: int) -> None:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)


def main(control: int) -> None:
    """Be the fork server of the slave that speaks over the socket `control`, until the slave's end of it closes."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is for the slave
    start_engine()
    gc.freeze()  # memory is shared until somebody writes to it, and so would a collection
    gc.set_threshold(*GARBAGE_THRESHOLDS)
    ForkServer(socket.socket(fileno=control)).work()


def main_of_copy(control: int) -> NoReturn:
    """Run `main` in a copy of the slave. Neither this process nor a sandbox ever returns to the slave's code."""
    try:
        main(control)
    finally:
        error = sys.exception()
        has_failed = error is not None and not isinstance(error, SystemExit)
        if has_failed:
            with contextlib.suppress(OSError, MemoryError):
                traceback.print_exc()
        os._exit(has_failed)


if __name__ == "__main__":
    main(int(sys.argv[1]))
