"""The execution supervisor: spawns an executor for each strand, and decides which of them may work.

Ids are given out at once, whatever the other executors do (R5). At most `pool` executors work at a time: those with
the lowest fingerprints that haven't ended, without a gap. So the lowest one always works, everything that it waits
for has ended, and the pool can't block. (A pool that is filled in order of arrival stalls when all its transactions
wait for one outside it.) If executors share something without versions, such as a shard's journal, the pool has size
one: they work in the order of their fingerprints.
"""

from collections import deque
from typing import Any, Final

from quarkparsec.ordering.executor import BlindProgram, Executor
from quarkparsec.ordering.messages import (
    Ended,
    ExecuteTransaction,
    ExecutionSummary,
    ExecutorFinished,
    ExecutorPIDAssigned,
    KVSRead,
    KVSReadRequest,
    KVSWrite,
    SpawnExecutor,
    Strand,
    Writing,
)
from quarkparsec.ordering.program import Program, Success, Values
from quarkparsec.types import Fingerprint

Reply = ExecutorPIDAssigned | KVSReadRequest | KVSWrite | ExecutorFinished | ExecutionSummary


class Supervisor:
    """The executors of one shard and epoch."""

    def __init__(
        self, program: Program | BlindProgram, pool: int = 1, *, is_blind: bool = False
    ) -> None:
        """`is_blind`: the program is a `BlindProgram`, and the timeline has only placeholders."""
        self._program: Final[Any] = program
        self._is_blind: Final = is_blind
        self._pool: Final = pool
        self._executor_ids: dict[Fingerprint, int] = {}
        """The executor of each spawned strand."""
        self._strands: dict[Fingerprint, Strand] = {}
        self._known: dict[Fingerprint, Values] = {}
        """Values for strands that don't work yet."""
        self._successors: dict[Fingerprint | None, tuple[Fingerprint, ...]] = {}
        """Spawned strands, by the one before them, until that one is known."""
        self._last: Fingerprint | None = None
        """The last strand up to which the spawned ones have no gap."""
        self._queue: deque[Fingerprint] = deque()
        """The strands up to the first gap that haven't begun to work."""
        self._working: dict[Fingerprint, Executor] = {}
        self._requests: list[KVSReadRequest] = []
        self._writings: list[Writing] = []
        self._ended: list[Ended] = []

    def step(self, message: Any) -> list[Reply]:
        """Handle one message."""
        replies: list[Reply] = []
        match message:
            case KVSRead():
                self._receive_values(message)
            case ExecuteTransaction():
                self._strands.update(message.executions)
            case SpawnExecutor():
                replies.append(self._spawn(message))
        self._run_ready_executors()
        return self._replies(replies)

    def _spawn(self, message: SpawnExecutor) -> ExecutorPIDAssigned:
        """Assign executor ids, and queue the strands whose predecessors are all known."""
        numbers = self._executor_ids
        for fingerprint in message.fingerprints:
            if fingerprint not in numbers:
                numbers[fingerprint] = len(numbers)
        if message.after == self._last or message.after is not None:
            self._successors.setdefault(message.after, message.fingerprints)
        while successors := self._successors.pop(self._last, ()):
            self._queue.extend(successors)
            self._last = successors[-1]
        return ExecutorPIDAssigned(
            tuple([(fingerprint, numbers[fingerprint]) for fingerprint in message.fingerprints])
        )

    def _receive_values(self, message: KVSRead) -> None:
        known, working = self._known, self._working
        for fingerprint, values in message.readings:
            if fingerprint in working:
                working[fingerprint].receive(values)
            elif fingerprint in known:
                known[fingerprint] = {**known[fingerprint], **values}
            else:
                known[fingerprint] = values

    def _run_ready_executors(self) -> None:
        """Let executors work until all of them wait for something."""
        working = self._working
        self._fill_pool()
        while ready := [
            fingerprint for fingerprint, executor in working.items() if executor.is_ready
        ]:
            for fingerprint in ready:
                if self._run(fingerprint, working[fingerprint]):
                    del working[fingerprint]
            self._fill_pool()

    def _fill_pool(self) -> None:
        """Fill the pool. A strand that needs no values ends at once."""
        queue, working, known = self._queue, self._working, self._known
        strands, run, pool = self._strands, self._run, self._pool
        while queue and len(working) < pool:
            fingerprint = queue[0]
            strand = strands.pop(fingerprint, None)
            if strand is None:
                return
            queue.popleft()
            executor = Executor(strand, known.pop(fingerprint, None))
            if not (executor.is_ready and run(fingerprint, executor)):
                working[fingerprint] = executor

    def _run(self, fingerprint: Fingerprint, executor: Executor) -> bool:
        """Run `executor`, and return whether its strand has ended. If so, all its markers are resolved, whatever
        the outcome (R15).
        """
        ended = (executor.run_blindly if self._is_blind else executor.run)(
            fingerprint, self._program
        )
        if not isinstance(ended, Ended):
            self._requests += ended
            return False
        self._end(executor, ended)
        return True

    def _end(self, executor: Executor, ended: Ended) -> None:
        if executor.strand.label.lazy:
            self._requests += executor.releases(ended.fingerprint)
        is_aborted = set(map(type, ended.endings)) != {Success}
        self._writings.append(Writing(ended.fingerprint, executor.writes, is_aborted))
        self._ended.append(ended)

    def _replies(self, replies: list[Reply]) -> list[Reply]:
        """Append the buffered messages to `replies`. Writes come before reports, so that everything that a
        reported transaction wrote can be read.
        """
        if self._requests:
            replies.extend(self._requests)
            self._requests = []
        if self._writings:
            replies.append(KVSWrite(tuple(self._writings)))
            self._writings = []
        if self._ended:
            ended = tuple(self._ended)
            self._ended = []
            replies.append(ExecutorFinished(ended))
            replies.append(ExecutionSummary(ended))
        return replies
