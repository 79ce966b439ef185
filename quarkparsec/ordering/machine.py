"""The engines of one shard and epoch in one thread, and the delivery of their messages.

The type of a message determines its destination. Messages that no engine takes go outside: acknowledgements and
summaries. Messages are delivered here at once and in order, but the engines don't depend on that.
"""

from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, Final

from quarkparsec.errors import invariant
from quarkparsec.ordering.messages import (
    ExecuteTransaction,
    ExecutorFinished,
    ExecutorPIDAssigned,
    KVSAcquireLock,
    KVSLockAcquired,
    KVSRead,
    KVSReadRequest,
    KVSWrite,
    Message,
    ProtocolViolation,
    SealOrder,
    SpawnExecutor,
    TransactionRequest,
    UpdateSeenAll,
)
from quarkparsec.ordering.supervisor import Supervisor
from quarkparsec.ordering.timeline import Timeline
from quarkparsec.ordering.worker import Worker

Step = Callable[[Any], Iterable[Any]]

TO_WORKER: Final = (
    TransactionRequest,
    SealOrder,
    ExecutorPIDAssigned,
    KVSLockAcquired,
    ExecutorFinished,
)
TO_SUPERVISOR: Final = (SpawnExecutor, ExecuteTransaction, KVSRead)
TO_TIMELINE: Final = (KVSAcquireLock, UpdateSeenAll, KVSReadRequest, KVSWrite)


def destinations(worker: Worker, supervisor: Supervisor, timeline: Timeline) -> dict[type, Step]:
    """Return the engine that takes each type of message."""
    return {
        **dict.fromkeys(TO_WORKER, worker.step),
        **dict.fromkeys(TO_SUPERVISOR, supervisor.step),
        **dict.fromkeys(TO_TIMELINE, timeline.step),
    }


class OrderingMachine:
    """Worker, supervisor and timeline, together."""

    def __init__(self, worker: Worker, supervisor: Supervisor, timeline: Timeline) -> None:
        self._steps: Final = destinations(worker, supervisor, timeline)

    def step(self, message: Message) -> list[Message]:
        """Deliver a message and everything that follows from it. Returns the messages for the outside."""
        steps = self._steps
        inbox: deque[Any] = deque([message])
        outside: list[Message] = []
        while inbox:
            current = inbox.popleft()
            step = steps.get(type(current))
            if step is None:
                outside.append(current)
                violated = isinstance(current, ProtocolViolation)
                invariant(not violated, "the engines keep their promises", violation=current)
            else:
                inbox.extend(step(current))
        return outside
