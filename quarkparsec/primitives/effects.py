"""Sans-I/O state machines: the effects that they request, and the events that report the results.

A machine (`quarkparsec.shard.machine`, `quarkparsec.root.machine`) takes one event per step and returns effects. Its
driver must carry them out:

1. Persist: apply a machine's write batches IN THE ORDER GIVEN. Send `Persisted(token)` back only AFTER the batch has
   been applied and, with `sync`, would survive a power cut. A synced write must make all earlier writes durable, too,
   as `quarkparsec.primitives.store` demands.
2. Send: send the message at once. Order doesn't matter, and messages may be lost. The machine itself waits for
   `Persisted` before it sends a message that promises durable data.
3. Run: call the job outside the event loop, with a stopwatch that starts with it, and send `JobDone(job_id, result)`
   back. Each machine's jobs run ONE AT A TIME, in the order given. A job reads its input and changes nothing else. An
   exception in a job is fatal for the machine, like an exception in a step.
4. WakeAt: send `Tick()` at that time. A newer WakeAt replaces the last one. Extra ticks are harmless.

All other effects are announcements; their classes say what they mean. When a shard is split, it asks its driver for
more (`quarkparsec.shard.events`: SplitDatabase, SplitPool). These must be done in order, after the writes that came
before them.

After an exception in a step, the machine's state is undefined: stop it, and start it again from its store.
"""

from collections.abc import Callable
from typing import Any, Final, NamedTuple, Protocol

from quarkparsec.primitives.store import WriteBatch


class Stopwatch(NamedTuple):
    """The clocks with which a job measures its own time. The job itself decides when to stop."""

    elapsed_ms: Callable[[], float]
    """Time since the job began. Cheap to call."""
    worked_ms: Callable[[], float]
    """CPU time of the job. It doesn't advance while another thread has the core."""


STOPPED: Final = Stopwatch(lambda: 0.0, lambda: 0.0)
"""A stopwatch that stands still, for code that runs outside a job."""

Job = Callable[[Stopwatch], Any]


class Send[Message](NamedTuple):
    """Send a message. It names the shard that it is from or for."""

    message: Message


class Persist(NamedTuple):
    """Apply a write batch. With `sync`, it must survive a power cut."""

    batch: WriteBatch
    sync: bool
    token: int


class Run(NamedTuple):
    """Call `job(stopwatch)` outside the event loop, unless it is short."""

    job_id: int
    job: Job
    is_short: bool = False
    """Whether the job takes about a millisecond, whatever clients have sent. Waking a thread would cost as much."""


class WakeAt(NamedTuple):
    """Send a tick at this time."""

    at_ms: int


class Persisted(NamedTuple):
    """The write batch of `Persist(token)` has been written, and synced if that was asked for."""

    token: int


class JobDone(NamedTuple):
    """The job of `Run(job_id)` has returned."""

    job_id: int
    result: Any


class Tick(NamedTuple):
    """Time has passed."""


class Machine(Protocol):
    """A pure state machine."""

    def start(self, now_ms: int) -> list[Any]:
        """Start, and return effects."""

    def step(self, now_ms: int, event: Any) -> list[Any]:
        """Handle an event, and return effects."""


class Effects[Announced]:
    """Collects the effects of one step. Writes and jobs are numbered from 1."""

    def __init__(self) -> None:
        self._numbers = 0
        self._gathered: list[Any] = []

    def send(self, message: Any) -> None:
        """Request that `message` is sent."""
        self._gathered.append(Send(message))

    def persist(self, batch: WriteBatch, *, sync: bool) -> int:
        """Request that `batch` is written. Returns the token that `Persisted` will have."""
        self._numbers += 1
        self._gathered.append(Persist(batch, sync, self._numbers))
        return self._numbers

    def run(self, job: Job, *, is_short: bool = False) -> int:
        """Request that `job` is run. Returns the id that `JobDone` will have."""
        self._numbers += 1
        self._gathered.append(Run(self._numbers, job, is_short))
        return self._numbers

    def wake_at(self, at_ms: int) -> None:
        """Request a `Tick` at the time `at_ms`, in place of any earlier request."""
        self._gathered.append(WakeAt(at_ms))

    def announce(self, what: Announced) -> None:
        """Announce an event to the driver."""
        self._gathered.append(what)

    def take(self) -> list[Any]:
        """Return the effects in order, and start again with none."""
        taken, self._gathered = self._gathered, []
        return taken
