"""The faults of one run. Their rates are drawn for each seed, so one fault doesn't always hide another's bugs."""

from dataclasses import dataclass
from random import Random


@dataclass(frozen=True)
class Faults:
    """Rates are probabilities; times are in virtual milliseconds."""

    loss: float = 0.0
    """A message is lost."""
    repetition: float = 0.0
    """A message is delivered twice."""
    delay_ms_max: int = 2
    """The longest normal delay. Messages can overtake each other."""
    late: float = 0.0
    """A message takes seconds, and arrives in another epoch or after its receiver has restarted."""
    crash: float = 0.0
    """A process crashes. Drawn at each of its steps."""
    power_cut: float = 0.0
    """A crash also loses unsynced writes."""
    pause: float = 0.0
    """A process pauses for longer than the master waits. Drawn at each of its steps."""
    partition: float = 0.0
    """A link fails in one direction for a while. Drawn for each message."""
    disk_ms_max: int = 5
    """The longest time that a write or a job takes."""
    slow_disk_ms_max: int = 5
    """The longest time of a write or a job in shard 0. The other shards have sealed their blocks and wait for it."""
    links_tell: bool = True
    """The master is told when a shard's process dies."""

    @property
    def is_calm(self) -> bool:
        """Whether every process runs and gets every message in time. Messages may be reordered or repeated."""
        return not (self.loss or self.late or self.crash or self.pause or self.partition)


def draw_faults(random: Random) -> Faults:
    """Draw the faults of one run."""
    return Faults(
        loss=random.choice((0.0, 0.0, 0.02, 0.2)),
        repetition=random.choice((0.0, 0.05, 0.3)),
        delay_ms_max=random.choice((1, 20, 300)),
        late=random.choice((0.0, 0.02, 0.1)),
        crash=random.choice((0.0, 0.002, 0.01, 0.03)),
        power_cut=random.choice((0.0, 0.5, 1.0)),
        pause=random.choice((0.0, 0.0, 0.002)),
        partition=random.choice((0.0, 0.0, 0.005)),
        disk_ms_max=random.choice((0, 5, 100)),
        slow_disk_ms_max=random.choice((5, 5, 1_000)),
        links_tell=random.random() < 0.5,
    )
