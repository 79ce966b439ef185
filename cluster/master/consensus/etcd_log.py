"""The root log in etcd: the transactions that `quarkparsec/root/root_log.py` describes, and a store that makes them.

Every write is bound to the leader key. etcd deletes that key when its master's lease ends, and the next master's key
has another revision. So a master that was replaced is fenced: it can't write, even if it hasn't noticed yet.
"""

import contextlib
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from cluster.limits import ETCD_ATTEMPT_MS
from cluster.master.consensus.etcd_client import (
    Etcd,
    Pair,
    TimedOut,
    delete,
    get,
    get_range,
    has_value,
    put,
    was_created,
)
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.primitives.store import Reader, Store, WriteBatch
from quarkparsec.root.failover.leader_transfer import (
    REACH,
    TRANSFEREE,
    TRANSFEREE_S,
    Reach,
    Transferee,
)
from quarkparsec.root.failover.master_failover import LogState
from quarkparsec.root.root_log import (
    FIRST,
    FORMAT,
    LAST,
    LEADER,
    LEFT,
    Append,
    Position,
    append,
    entry_key,
    part_key,
    part_keys,
    position_batch,
    read_entry,
    read_position,
)
from quarkparsec.types import Hash32
from quarkparsec.versions import FIRST_MARK, check_format

STANDBY_WAIT_MS: Final = 1_000
"""How long a standby watches the log for changes. Then it reads the log anyway, in case a notification was lost."""

LOG_READ_MAX: Final = 3
"""Entries that are read at once. Each may have 1 MB, and before 3.4.17, a reply of etcd has at most 4 MB."""

WRITE_LEASES_MAX: Final = 6
"""For how many leases a write waits while etcd keeps renewing them. Another master would meet the same slow disks."""


class Deposed(Unavailable):
    """This master doesn't lead, or can't prove that it does."""


class Claim(NamedTuple):
    """The fencing token of a leading master, with the timeout for its transactions."""

    revision: int
    """The revision of etcd that created the master's leader key."""
    left_ms: Callable[[], int]
    """Returns how long the master may still wait for etcd, unless its lease is renewed."""


def prefix_of(genesis_hash: Hash32) -> str:
    """Return the prefix of all keys of the chain with this genesis block."""
    return f"/quarkparsec/{genesis_hash.hex()[:16]}/"


class EtcdLog:
    """The log of one chain, used by one thread."""

    def __init__(self, etcd: Etcd, genesis_hash: Hash32) -> None:
        self._etcd: Final = etcd
        self._prefix: Final = prefix_of(genesis_hash)

    @property
    def leader_key(self) -> str:
        """The full name of the leader key."""
        return self._prefix + LEADER

    def state(self) -> LogState:
        """Read the leader and the log's first and last position. Raises Unavailable, Incompatible."""
        keys = LEADER, FIRST, LAST, LEFT, FORMAT, LEADER + REACH, LEADER + TRANSFEREE
        found = self._etcd.read([get(self._prefix + key) for key in keys], self._etcd.patience_ms)
        leader, first, last, left_by, mark, reach, transferee = map(_value, found)
        if last:
            check_format("the root log in etcd", mark or FIRST_MARK)
        return LogState(
            leader.decode(),
            Position.decode(first) if first else None,
            Position.decode(last) if last else None,
            left_by.decode(),
            Reach.decode(reach) if reach else None,
            Transferee.decode(transferee) if transferee else None,
        )

    def ask_to_lead(self, transferee: Transferee, instead_of: Transferee | None) -> None:
        """Request the leadership for `transferee`, if the key still holds `instead_of` (compare-and-swap). Raises
        Unavailable.
        """
        key = self.leader_key + TRANSFEREE
        lease = self._etcd.request("lease/grant", {"TTL": TRANSFEREE_S}, self._etcd.patience_ms)[
            "ID"
        ]
        is_same = has_value(key, instead_of.encode()) if instead_of else was_created(key, 0)
        self._etcd.commit(
            [is_same], [put(key, transferee.encode(), lease)], [], self._etcd.patience_ms
        )

    def wait_for_change(self) -> bool:
        """Wait until the leader or the last position has changed since `state` was called, but not for long."""
        first, stop = self._prefix + LAST, self._prefix + LEADER + "~"
        return self._etcd.wait_for_change(first, stop, STANDBY_WAIT_MS)

    def batches_after(self, position: Position) -> Iterator[tuple[Position, WriteBatch]]:
        """Yield some entries after `position`, each with the position after it. Stop at one that is missing or
        doesn't fit.

        Raises Unavailable, Corrupt.
        """
        first, stop = entry_key(position.number + 1), entry_key(position.number + 1 + LOG_READ_MAX)
        wanted = get_range(self._prefix + first, self._prefix + stop, LOG_READ_MAX)
        (entries,) = self._etcd.read([wanted], self._etcd.patience_ms)
        for entry in entries:
            if entry.key != self._prefix + entry_key(position.number + 1):
                return
            keys = part_keys(position.number + 1, entry.value)
            # One by one, because together they may be more than one reply can hold.
            parts = [
                self._etcd.read([get(self._prefix + key)], self._etcd.patience_ms)[0]
                for key in keys
            ]
            read = read_entry(position, entry.value, [_value(part) for part in parts])
            if read is None:
                return
            yield read
            position = read[0]

    # --- what only the leading master does

    def begin(self, claim: Claim, before: Position | None, position: Position) -> None:
        """Make the log begin and end at `position`. Raises Deposed.

        `before` is where it ended so far, if there was one. That is a condition: if this arrived once more after
        the first entries, it would delete them.
        """
        text = position.encode()
        is_same = was_created(self._prefix + LAST, 0) if before is None else self._has_last(before)
        drops = [self._delete_all("entries/"), self._delete_all("parts/"), self._delete_all(LEFT)]
        changes = [
            *drops,
            self._put(FIRST, text),
            self._put(LAST, text),
            self._put(FORMAT, FIRST_MARK),
        ]
        self._commit(claim, [is_same], changes, written=position)

    def leave(self, claim: Claim, position: Position, name: str) -> None:
        """Record that master `name` continues without the log, which ends at `position`. Raises Deposed."""
        self._commit(claim, [self._has_last(position)], [self._put(LEFT, name.encode())])

    def append(self, claim: Claim, last: Position, entry: Append) -> None:
        """Write an entry after `last`. Raises Deposed if this master doesn't lead, or etcd doesn't answer in time.

        In the latter case, the entry may have been written or may still be. Then it is in the log that the next
        master reads.
        """
        for part in entry.before:
            self._commit(claim, [], [self._put(key, value) for key, value in part.items()])
        changes = [self._put(key, value) for key, value in entry.puts.items()]
        if entry.drops_below is not None:
            for key_of in (entry_key, _first_part):
                first, stop = key_of(0), key_of(max(0, entry.drops_below))
                changes.append(delete(self._prefix + first, self._prefix + stop))
        self._commit(claim, [self._has_last(last)], changes, written=entry.position)
        if entry.drops_below is not None:
            self._compact()

    # --- within

    def _commit(
        self,
        claim: Claim,
        conditions: list[dict[str, Any]],
        changes: list[dict[str, Any]],
        written: Position | None = None,
    ) -> None:
        """Commit `changes` if `claim` and `conditions` hold. Raises Deposed.

        A retried transaction fails its conditions. It counts as done if the log's last position is `written`.
        """
        leads = was_created(self.leader_key, claim.revision)
        transaction = [leads, *conditions], changes, [get(self._prefix + LAST)]
        for leases_left in reversed(range(WRITE_LEASES_MAX)):
            try:
                is_done, read = self._etcd.commit(*transaction, claim.left_ms())
                break
            except Unavailable as error:
                if not (isinstance(error, TimedOut) and leases_left and claim.left_ms()):
                    raise Deposed(f"the root log can't be written: {error}") from error
        if not is_done and (written is None or _value(read[0]) != written.encode()):
            raise Deposed("another master leads")

    def _compact(self) -> None:
        """Compact etcd's history, which otherwise grows for ever. An occasional failure doesn't matter."""
        with contextlib.suppress(Unavailable, Rejected):
            wanted = get(self.leader_key)["request_range"]
            header = self._etcd.request("kv/range", wanted, ETCD_ATTEMPT_MS)["header"]
            self._etcd.request("kv/compaction", {"revision": header["revision"]}, ETCD_ATTEMPT_MS)

    def _put(self, key: str, value: bytes) -> dict[str, Any]:
        return put(self._prefix + key, value)

    def _has_last(self, position: Position) -> dict[str, Any]:
        return has_value(self._prefix + LAST, position.encode())

    def _delete_all(self, beginning: str) -> dict[str, Any]:
        """Return the operation that deletes all keys with the prefix `beginning`."""
        return delete(self._prefix + beginning, self._prefix + beginning + "~")


class LogStore:
    """The root machine's store while its master leads: synced write batches go through the log, then into the
    database.

    The log makes a write batch durable, so the database needn't. It is synced now and then, so that after a power cut
    the log still has everything that it lost.
    """

    def __init__(self, database: Store, log: EtcdLog, claim: Claim) -> None:
        """`database` must have applied the whole log."""
        self._database: Final = database
        self._log: Final = log
        self._claim: Final = claim

    def get(self, key: bytes) -> bytes | None:
        return self._database.get(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        return self._database.scan(start, stop)

    def snapshot(self) -> Reader:
        return self._database.snapshot()

    def size_bytes(self) -> int:
        return self._database.size_bytes()

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        if not sync:  # derived data, which every master makes for itself
            self._database.write(batch, sync=False)
            return
        last = read_position(self._database)
        if last is None:
            raise Deposed(
                "this master's database has no position in etcd's log, so it can't write"
            )
        entry = append(last, self._database, batch)
        self._log.append(self._claim, last, entry)
        must_sync = entry.drops_below is not None
        self._database.write({**batch, **position_batch(entry.position)}, sync=must_sync)


def _first_part(number: int) -> str:
    return part_key(number, 0)


def _value(found: list[Pair]) -> bytes:
    return found[0].value if found else b""
