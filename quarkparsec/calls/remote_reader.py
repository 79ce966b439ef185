"""Reads a snapshot of a shard's database from another process, and limits what that costs the process.

*In the sandbox*, `RemoteReader` asks for rows, and `RemoteShards` for accounts of other shards. Each query costs
messages, and takes time that slaves need for their blocks. So values that can't have changed are cached: code under
its hash, accounts and storage words while the shard has the same head, and what other shards had after an epoch.
Calls look into `known_state` first. A shard keeps only the hashes of the last root blocks, so older ones come from
the master.

*In the slave*, `DutyCycle` says how long to pause between answers, so that one sandbox takes no more than a fixed
share of the time. Unused time is saved up, so occasional reads never wait. Very short pauses are skipped, because
switching threads would cost as much as they save. A query to another shard counts, too (`asking_ms`). So a call
can't keep other slaves busy either.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Final

from msgspec import msgpack

from quarkparsec.calls.known_state import KnownState
from quarkparsec.calls.messages import (
    Get,
    GetWords,
    PassedOn,
    SandboxRead,
    SandboxTask,
    Scan,
    Scanned,
    Value,
    Words,
)
from quarkparsec.errors import InvariantBroken, PrunedHistory, answer_of
from quarkparsec.limits import (
    ANSWERED_BYTES_PER_MS,
    ASKED_BYTES_PER_MS,
    ASKING_MS,
    CODE_CACHE_MAX,
    KNOWN_ROWS_MAX,
    PREDICTORS_MAX,
    READING_REST_MS_MIN,
    READING_SAVED_MS_MAX,
    READING_SHARE_PERCENT,
    SCANNED_ROWS_MAX,
    SCANNED_ROWS_MIN,
)
from quarkparsec.queries.accounts import Lend, LendMany, ReadChangedKeys
from quarkparsec.queries.blocks import ReadBlock
from quarkparsec.queries.query import Query, Result
from quarkparsec.queries.table import encode_query, read_response
from quarkparsec.runners.prediction import Predictor
from quarkparsec.shard.blocks.rows import ROOT, epoch_of
from quarkparsec.state.tables import ACCOUNT, CODE, HEAD_KEY, PLACE_KEY, STORAGE
from quarkparsec.structures.cache import Cache
from quarkparsec.types import Epoch, shard_of
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.copies import ReadRootHashes, RootHashes
from quarkparsec.wire.queries import QueryRequest, Response

AskSlave = Callable[[SandboxRead], object]
"""Sends a query to the process that has the database, and returns its answer."""


class KnownRows:
    """The values that a sandbox has cached, during all its tasks."""

    def __init__(self) -> None:
        self.codes: Final[Cache[bytes, bytes]] = Cache(CODE_CACHE_MAX)
        self.rows: Final[Cache[bytes, bytes]] = Cache(KNOWN_ROWS_MAX)
        """By shard, head and key. b"" means that there is no row, because no account or word is stored as b"".

        Also the answers of other shards, by block and query. Large ones are among the codes.
        """
        self.state: Final = KnownState(self.codes)
        """What calls have read. It lasts longer than `rows`, but serves no blocks that run again."""
        self.predictors: Final[Cache[tuple[str, bytes], Predictor]] = Cache(PREDICTORS_MAX)
        """By client, and contract ‖ selector (`batch`)."""


class RemoteReader:
    """A `Reader` of one task's snapshot."""

    def __init__(self, task: SandboxTask, known: KnownRows, ask: AskSlave) -> None:
        self._task: Final = task
        self.known: Final = known
        self._ask: Final = ask
        self._version: Final = task.query.shard_id.to_bytes(4, "big") + task.head
        self._hashes: Final[dict[bytes, bytes]] = {}
        """The block hashes that the master was asked for, by their keys."""

    def get(self, key: bytes) -> bytes | None:
        table = key[:1]
        if table in (ACCOUNT, STORAGE):
            return self._remembered(self.known.rows, self._version + key, key)
        if table == CODE:
            return self._remembered(self.known.codes, key, key)
        if table == ROOT:
            return self._hashes.get(key) or self._get(key) or self._old_hash(key)
        if key == HEAD_KEY:
            return self._task.head
        if key in self._task.rows:
            return self._task.rows[key]
        return self._task.place if key == PLACE_KEY else self._get(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Most scans need few rows, but some need thousands, so each query asks for more than the last one."""
        rows_max = SCANNED_ROWS_MIN
        while True:
            answer = answer_of("the slave", self._ask(Scan(start, stop, rows_max)), Scanned)
            yield from answer.rows
            if answer.are_all:
                return
            start = answer.rows[-1][0] + b"\x00"
            rows_max = min(4 * rows_max, SCANNED_ROWS_MAX)

    def words(self, epoch: Epoch, keys: list[bytes]) -> dict[bytes, int]:
        """The words after an epoch, by recipient ‖ slot. That takes far fewer queries than one for each."""
        words: list[bytes] = []
        while len(words) < len(keys):
            answer = answer_of("the slave", self._ask(GetWords(epoch, keys[len(words) :])), Words)
            words += answer.words
        return {key: int.from_bytes(word, "big") for key, word in zip(keys, words, strict=True)}

    def _remembered(self, cache: Cache[bytes, bytes], name: bytes, key: bytes) -> bytes | None:
        value = cache.get(name)
        if value is None:
            value = self._get(key) or b""
            # A code that one shard lacks may be in the next one.
            if value or cache is self.known.rows:
                cache.put(name, value)
        return value or None

    def _old_hash(self, key: bytes) -> bytes:
        """The hash of a block that the shard no longer has, from the master. Raises Unavailable, PrunedHistory."""
        number = epoch_of(key, ROOT)
        answer = answer_of("the slave", self._ask(ReadRootHashes(number, number)), RootHashes)
        if not answer.hashes:
            raise PrunedHistory(f"the hash of block {number} is no longer kept")
        self._hashes[key] = answer.hashes[0]
        return answer.hashes[0]

    def _get(self, key: bytes) -> bytes | None:
        answer = answer_of("the slave", self._ask(Get(key)), Value)
        return answer.value


class RemoteShards:
    """Asks shards other than the task's."""

    def __init__(
        self, shard_count: int, block_hash: bytes, known: KnownRows, ask: AskSlave
    ) -> None:
        """`block_hash`: that of the task's block. Answers about another one are never used."""
        self._block_hash: Final = block_hash
        self.shard_count: Final = shard_count
        self._known: Final = known
        self._ask: Final = ask

    def request(self, query: Query[Any, Result]) -> Result:
        """The answer of the shard with the query's key. Raises Elsewhere, Unavailable."""
        known = self.known(query)
        if known is not None:
            return known
        answer = answer_of("the slave", self._ask(request_for(query, self.shard_count)), Response)
        # The cache counts entries, and these may have megabytes.
        if not isinstance(query, ReadBlock | LendMany | ReadChangedKeys):
            self._cache_of(query).put(self._name_of(query), answer.value)
        return read_response(query, answer.value)

    def known(self, query: Query[Any, Result]) -> Result | None:
        """The answer if it is cached."""
        value = self._cache_of(query).get(self._name_of(query))
        return None if value is None else read_response(query, value)

    def remember(self, query: Lend, copy: EntryCopy) -> None:
        """Cache an answer that was a part of a larger one."""
        self._cache_of(query).put(self._name_of(query), msgpack.encode(copy))

    def _cache_of(self, query: Query[Any, Any]) -> Cache[bytes, bytes]:
        is_large = not isinstance(query, Lend) or query.with_code
        return self._known.codes if is_large else self._known.rows

    def _name_of(self, query: Query[Any, Any]) -> bytes:
        return self._block_hash + encode_query(query)


def request_for(query: Query[Any, Any], shard_count: int) -> QueryRequest:
    """A query as a message to the shard with its key."""
    key = query.place
    if not isinstance(key, int):
        raise InvariantBroken("only a gateway knows where an account lives")
    return QueryRequest(shard_of(key, shard_count), shard_count, encode_query(query))


def asking_ms(query: PassedOn, answer: object) -> float:
    """What a query that was passed on has cost the slaves."""
    asked_bytes = len(query.query) if isinstance(query, QueryRequest) else 0
    answered_bytes = len(answer.value) if isinstance(answer, Response) else 0
    return max(
        ASKING_MS, asked_bytes / ASKED_BYTES_PER_MS + answered_bytes / ANSWERED_BYTES_PER_MS
    )


class DutyCycle:
    """The share of a slave's time that some work may use: by default, reading for one sandbox."""

    def __init__(self, now_ms: float, share_percent: int = READING_SHARE_PERCENT) -> None:
        self._share: Final = share_percent / 100
        self._saved_ms = 0.0
        self._since_ms = now_ms

    def rest_ms(self, worked_ms: float, now_ms: float) -> float:
        """How long to pause now, after `worked_ms` of work since the last call."""
        earned_ms = (now_ms - self._since_ms) * self._share
        self._saved_ms = min(self._saved_ms + earned_ms, READING_SAVED_MS_MAX) - worked_ms
        self._since_ms = now_ms
        rest_ms = -self._saved_ms / self._share
        return rest_ms if rest_ms >= READING_REST_MS_MIN else 0
