"""The read path of a development chain: answers the queries that gateways otherwise send to masters and slaves.

The epoch after the head stands for the pending block, whose writes overlay the databases. Calls run in the chain's
own thread, without a sandbox: gas and a timer limit them, and untrusted clients can't reach such a chain.
"""

from collections.abc import Callable, Iterator
from typing import Any, Final

from quarkparsec.development.amendments import flat_rows, read_amendments
from quarkparsec.development.chain import DevChain
from quarkparsec.development.sequencer import Sealed
from quarkparsec.development.state_dump import dump_state
from quarkparsec.errors import Elsewhere, InvalidInput, InvariantBroken
from quarkparsec.limits import SEARCH_PAGE_MS
from quarkparsec.primitives.store import Overlay, Reader, WriteBatch
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls.dispatch import ExecutingQuery, run_query, time_ms_of
from quarkparsec.shard.calls.messages import parameters_of
from quarkparsec.shard.calls.reconnaissance import StartTimer
from quarkparsec.shard.calls.state_reader import KeptRows, StateReader
from quarkparsec.shard.index.searching import search
from quarkparsec.shard.index.steps import finish
from quarkparsec.shard.queries.activity import SumBalances
from quarkparsec.shard.queries.query import KeyQuery, Query
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.shard.queries.table import decode_query, encode_response
from quarkparsec.shard.transaction_status import find_transaction, furthest, settled_status
from quarkparsec.state.view import AmendedReader
from quarkparsec.types import Epoch, Hash32, ShardId, shard_of
from quarkparsec.wire import queries
from quarkparsec.wire.envelope import Message

ShardMessage = queries.QueryRequest | queries.SearchQuery | ExecutingQuery


class Reading:
    """Answers the queries about one development chain. The chain must not change while a method runs."""

    def __init__(
        self, chain: DevChain, start_timer: StartTimer, console: Callable[[bytes], None]
    ) -> None:
        """`console` receives the console.log calls that read-only calls make."""
        self._chain: Final = chain
        self._parameters: Final = parameters_of(chain.genesis, chain.limits)
        self._start_timer: Final = start_timer
        self._console: Final = console

    def answer(self, clock_ms: int, message: ShardMessage) -> Message:
        """Answer `message`, which is addressed to a shard, as a slave would. Raises the same errors."""
        shard_id, chain = ShardId(message.shard_id), self._chain
        if isinstance(message, queries.SearchQuery):
            is_over = self._start_timer(SEARCH_PAGE_MS)
            return finish(search(self._reader(shard_id, None), message, is_over))
        if message.shard_count != chain.head.shard_count:
            raise Elsewhere(f"shard {shard_id} was split")
        if isinstance(message, queries.QueryRequest):
            return queries.Response(self._query(clock_ms, shard_id, decode_query(message.query)))
        pending = self._pending(clock_ms, message.environment.epoch)

        def ask[Result](query: Query[Any, Result], /) -> Result:
            if not isinstance(key := query.place, int):
                raise InvariantBroken("only a gateway knows where an account lives")
            return query.read(
                query.handle(self._shard(shard_of(key, message.shard_count), pending))
            )

        # Amendments and reverts change a block's state, so no row outlasts its query.
        snapshot, epoch = self._reader(shard_id, pending), message.environment.epoch
        reader = StateReader(snapshot, ask, KeptRows(), message.shard_count, epoch)
        timer = self._start_timer(time_ms_of(message, chain.limits))
        return run_query(self._parameters, reader, message, timer, self._console)

    def find(self, request: queries.FindTransaction | queries.FindStatus) -> Message:
        """Search all shards for a transaction, and return it or its status."""
        databases, wanted = self._chain.databases, Hash32(request.hash)
        shards = zip(databases.states, self._chain.pools.of_shard, databases.stores, strict=True)
        places = (
            (state.shard_id, pool, BlockStore(store), wanted) for state, pool, store in shards
        )
        heads = databases.head.number, databases.head.number, databases.topology.version
        if isinstance(request, queries.FindStatus):
            return queries.StatusResponse(
                furthest(settled_status(*place) for place in places), *heads
            )
        found = (find_transaction(*place) for place in places)
        return queries.TransactionResponse(
            next((result for result in found if result is not None), None), *heads
        )

    def dump(self) -> bytes:
        """Return the latest state in the format of `anvil_dumpState`."""
        chain = self._chain
        return dump_state(
            chain.head.header,
            map(Overlay, chain.databases.stores, chain.amended_rows, strict=False),
        )

    def _query(self, clock_ms: int, shard_id: ShardId, query: Query[Any, Any]) -> bytes:
        """Answer a typed `query` for `shard_id`, and return the encoded response."""
        pending, chain = self._pending(clock_ms, query.since), self._chain
        if isinstance(query, SumBalances):  # the sum is compared with a block's supply
            store = _ShardReader(
                chain, shard_id, chain.databases.stores[shard_id], is_amended=False
            )
            return encode_response(
                query, Shard(chain.genesis, shard_id, None, store, chain.head.shard_count)
            )
        if pending is not None and isinstance(query, KeyQuery):
            # The directory doesn't list the pending block's new contracts yet.
            created = (
                address for summary in pending.root.summaries for address in summary.created
            )
            keys = (key for recipient, key in created if recipient == query.recipient)
            shard_id = next((shard_of(key, chain.head.shard_count) for key in keys), shard_id)
        return encode_response(query, self._shard(shard_id, pending))

    def _pending(self, clock_ms: int, epoch: int) -> Sealed | None:
        """Return the pending block if `epoch` is after the head; otherwise None."""
        return (
            self._chain.pending(clock_ms, is_fresh=False)
            if epoch > self._chain.head.number
            else None
        )

    def _shard(self, shard_id: ShardId, pending: Sealed | None) -> Shard:
        chain = self._chain
        return Shard(
            chain.genesis,
            shard_id,
            chain.pools.of_shard[shard_id],
            self._reader(shard_id, pending),
            chain.head.shard_count,
        )

    def _reader(self, shard_id: ShardId, pending: Sealed | None) -> _ShardReader:
        """Return the database of `shard_id`, overlaid with the writes of the `pending` block if one is given."""
        if shard_id >= self._chain.head.shard_count:
            raise InvalidInput(f"there is no shard {shard_id}")
        reader: Reader = self._chain.databases.stores[shard_id]
        if pending is not None and (built := pending.shards.get(shard_id)) is not None:
            reader = Overlay(reader, built.state.batch | rows.block_batch(built))
        return _ShardReader(self._chain, shard_id, reader)


class _ShardReader(AmendedReader):
    """A shard's database for one query, with its amendments. The hashes of root blocks come from the root chain."""

    def __init__(
        self, chain: DevChain, shard_id: ShardId, reader: Reader, *, is_amended: bool = True
    ) -> None:
        self._chain, self._shard_id, self._reader, self._is_amended = (
            chain,
            shard_id,
            reader,
            is_amended,
        )

    def get(self, key: bytes) -> bytes | None:
        if key.startswith(rows.ROOT):
            return self._chain.block_hash(int.from_bytes(key[len(rows.ROOT) :], "big"))
        return self._reader.get(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        return self._reader.scan(start, stop)

    def snapshot(self) -> Reader:
        return self

    def size_bytes(self) -> int:
        return self._chain.databases.stores[self._shard_id].size_bytes()

    def amended_rows(self, epoch: Epoch | None) -> WriteBatch:
        chain, databases = self._chain, self._chain.databases
        if not self._is_amended:
            return {}
        if epoch is None or epoch == chain.head.number:
            return chain.amended_rows[self._shard_id]
        return flat_rows(
            read_amendments(databases.root, epoch), databases.states[self._shard_id].place
        )
