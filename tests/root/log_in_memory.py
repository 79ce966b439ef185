"""The root log without etcd: a dictionary, and masters that follow it."""

from quarkparsec.primitives.store import MemoryStore, WriteBatch
from quarkparsec.root.failover.master_failover import (
    BeginLog,
    CatchUp,
    JoinLog,
    LogState,
    Step,
    next_step,
)
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.root_log import (
    FIRST,
    LAST,
    Append,
    Position,
    append,
    entry_key,
    part_keys,
    position_batch,
    read_entry,
    read_position,
)
from tests.root.two_shards import GENESIS, SLAVES


class LogInMemory:
    """What etcd would hold."""

    def __init__(self) -> None:
        self.keys: dict[str, bytes] = {}
        self.left_by = ""

    @property
    def state(self) -> LogState:
        return LogState("", self._position(FIRST), self._position(LAST), self.left_by)

    def begin(self, position: Position) -> None:
        self.keys = {FIRST: position.encode(), LAST: position.encode()}
        self.left_by = ""

    def write(self, entry: Append) -> None:
        for puts in (*entry.before, entry.puts):
            self.keys |= puts
        if entry.drops_below is not None:
            self.forget(entry.drops_below)

    def forget(self, below: int) -> None:
        """Delete the entries with lower numbers."""
        kept = (entry_key(below), entry_key(0))
        self.keys = {key: v for key, v in self.keys.items() if key >= kept[0] or key < kept[1]}

    def _position(self, key: str) -> Position | None:
        return Position.decode(self.keys[key]) if key in self.keys else None


class MasterInMemory:
    """A master's database."""

    def __init__(self, *, is_first: bool) -> None:
        self.is_first = is_first
        self.store = MemoryStore()
        self.empty()

    def empty(self) -> None:
        """Lose the disk."""
        self.store = MemoryStore()
        open_root_chain(self.store, GENESIS, SLAVES)

    @property
    def position(self) -> Position | None:
        return read_position(self.store)

    def follow(self, log: LogInMemory) -> Step:
        """Do what is possible without another master. Returns what is left to do."""
        while True:
            step = next_step(self.position, self.store, log.state, is_first=self.is_first)
            if isinstance(step, JoinLog):
                self.store.write(position_batch(step.position), sync=True)
            elif isinstance(step, CatchUp):
                if not self._apply(log, step.position):
                    return step
            else:
                return step

    def begin(self, log: LogInMemory, step: BeginLog) -> None:
        log.begin(step.position)
        self.store.write(position_batch(step.position), sync=True)

    def lead(self, log: LogInMemory, batch: WriteBatch) -> None:
        """Write one batch as the leading master."""
        assert self.position is not None
        entry = append(self.position, self.store, batch)
        log.write(entry)
        self.store.write(batch | position_batch(entry.position), sync=False)

    def copy(self, other: MasterInMemory) -> None:
        """Copy the whole chain from another master."""
        self.store = other.store.snapshot()

    def _apply(self, log: LogInMemory, position: Position) -> bool:
        value = log.keys.get(entry_key(position.number + 1))
        if value is None:
            return False
        parts = [log.keys[key] for key in part_keys(position.number + 1, value)]
        read = read_entry(position, value, parts)
        if read is None:
            return False
        self.store.write(read[1] | position_batch(read[0]), sync=False)
        return True
