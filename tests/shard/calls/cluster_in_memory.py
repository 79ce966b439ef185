"""A cluster whose databases are in memory. It answers calls as a gateway and the sandboxes do."""

from collections.abc import Mapping
from typing import Any, Final

import msgspec
import orjson

from cluster.runtime.engine import load_machine
from cluster.slave import sandbox
from quarkparsec.chain.genesis import Genesis, parse_genesis
from quarkparsec.errors import Rejected
from quarkparsec.primitives.store import MemoryStore, Store
from quarkparsec.runners.call_message import decode_call
from quarkparsec.runners.evm.native.table import SEED_BYTES
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls.block_rows import ROOT_CHAIN, BlockRows, Lasting
from quarkparsec.shard.calls.cluster_state import ClusterState
from quarkparsec.shard.calls.dispatch import CallQuery
from quarkparsec.shard.calls.light_calls import LightCalls
from quarkparsec.shard.calls.messages import (
    Get,
    SandboxResponse,
    Scan,
    Value,
    parameters_of,
)
from quarkparsec.shard.calls.reconnaissance import StartTimer, answer_in_sandbox
from quarkparsec.shard.calls.remote_reader import reader_of, request_for
from quarkparsec.shard.calls.state_reader import KeptRows, StateReader
from quarkparsec.shard.queries.multi_get import multi_get
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.shard.queries.table import decode_query, encode_response, read_response
from quarkparsec.state.tables import decode_epoch
from quarkparsec.types import Address, Epoch, Recipient, ShardId, ShardKey, home_key
from quarkparsec.wire.envelope import to_failure
from quarkparsec.wire.overrides import NO_OVERRIDES, Overrides
from quarkparsec.wire.queries import (
    AccessesResponse,
    BlockEnvironment,
    CallResponse,
    EstimateGas,
    ListAccesses,
    MultiGet,
    QueryRequest,
    ReadOnlyCall,
    Response,
    UnsignedCall,
)
from quarkparsec.wire.simulation import Simulate
from tests.cluster.devnet import DEVNET

GAS: Final = 3_000_000


def genesis_with(
    alloc: Mapping[Recipient, Mapping[str, Any]], shard_count: int, **chain: Any
) -> Genesis:
    """The development chain with other accounts."""
    accounts = {"0x" + recipient.hex(): account for recipient, account in alloc.items()}
    fields = {"alloc": accounts, "shard_count": shard_count} | chain
    return parse_genesis(orjson.dumps(orjson.loads(DEVNET.read_bytes()) | fields))


def first_stores(genesis: Genesis) -> dict[ShardId, Store]:
    """The databases of all shards at genesis."""
    stores: dict[ShardId, Store] = {}
    for shard_id in map(ShardId, range(genesis.shard_count)):
        stores[shard_id] = store = MemoryStore()
        open_shard(store, genesis, shard_id)
    return stores


def message(
    sender: Recipient, to: Recipient | None, frame_key: int, key: int | None = None, **fields: Any
) -> UnsignedCall:
    """A call without fees."""
    plain = UnsignedCall(sender, to or b"", frame_key, GAS, b"", b"", b"", b"", [], [], key)
    return msgspec.structs.replace(plain, **fields)


def comparable(query, answer):
    """An answer without the gas of a call that has succeeded, which no client sees."""
    has_succeeded = isinstance(query, ReadOnlyCall) and getattr(answer, "error", None) == ""
    return msgspec.structs.replace(answer, gas_used=0) if has_succeeded else answer


class ClusterInMemory:
    """All shards after some epoch."""

    def __init__(self, genesis: Genesis, stores: Mapping[ShardId, Store], epoch: int = 0) -> None:
        self._genesis: Final = genesis
        self.stores: Final = stores
        self._epoch: Final = Epoch(epoch)
        self.kept = KeptRows()
        self.asked = 0
        """How many queries calls have sent to other shards."""
        self.start_timer: StartTimer = lambda _: lambda: False
        self.gateway_is_late = lambda: False
        self.fetches = []
        """The rows of each round in which the gateway has fetched any."""
        self.start_gateway()

    def state(self, shard_id: int, *named: Address) -> ClusterState:
        """What a call sees that runs in this shard."""
        snapshot = self.stores[ShardId(shard_id)].snapshot()
        reader = StateReader(snapshot, self.ask, self.kept, len(self.stores), self._epoch)
        return ClusterState(reader, named)

    def handle(
        self,
        shard_id: int,
        call: UnsignedCall,
        kind: type[ReadOnlyCall | EstimateGas] = ReadOnlyCall,
        overrides: Overrides = NO_OVERRIDES,
    ) -> CallResponse:
        """Run a call in a shard."""
        answer = self._execute(shard_id, call, kind, overrides)
        assert isinstance(answer, CallResponse)
        return answer

    def list_accesses(self, shard_id: int, call: UnsignedCall) -> AccessesResponse:
        """Find the access list of a call in a shard."""
        answer = self._execute(shard_id, call, ListAccesses, NO_OVERRIDES)
        assert isinstance(answer, AccessesResponse)
        return answer

    def request(self, query: CallQuery) -> SandboxResponse:
        """Answer a query as the sandbox of its shard does."""
        snapshot = self.stores[ShardId(query.shard_id)].snapshot()
        task = sandbox._task(query, snapshot)
        reader = reader_of(task, self.kept, lambda asked: self._reply(snapshot, asked))
        return answer_in_sandbox(parameters_of(self._genesis), reader, query, self.start_timer)

    def start_gateway(self):
        """Forget all that the gateway has fetched."""
        self._lasting, self._rows, self._light = Lasting(), {}, None

    def in_gateway(self, query):
        """Answer a query as a gateway does: with its response or its failure. Raises TooHeavy."""
        self._light = self._light or LightCalls(
            parameters_of(self._genesis),
            load_machine(),
            bytes(range(SEED_BYTES)),
            lambda: self.gateway_is_late(),
        )
        at = query.environment.epoch, len(self.stores)
        rows = self._rows.setdefault(at, BlockRows(*at, self._lasting))
        setting, call = self._light.setting(rows, query.environment), query
        if not isinstance(query, Simulate):
            call = decode_call(query.call)._replace(overrides=query.overrides)
        while isinstance(answer := self._light.attempt(setting, type(query), call), list):
            self.fetches.append(answer)
            rows.store({row: self._fetch(row, *at) for row in answer})
        return comparable(query, answer)

    def as_in_gateway(self, query):
        """Answer a query as a sandbox does, in the form of `in_gateway`."""
        try:
            return comparable(query, self.request(query))
        except Rejected as error:
            return to_failure(error)

    def _fetch(self, row, epoch, shard_count):
        shard_id, key = row
        if shard_id == ROOT_CHAIN:
            return BlockStore(self.stores[0]).root_hash(decode_epoch(key))
        shard = Shard(self._genesis, shard_id, None, self.stores[shard_id], shard_count)
        return multi_get(shard, MultiGet(shard_id, shard_count, epoch, [key]), None).values[0]

    def _execute(
        self,
        shard_id: int,
        call: UnsignedCall,
        kind: type[ReadOnlyCall | EstimateGas | ListAccesses],
        overrides: Overrides,
    ) -> object:
        environment = BlockEnvironment(self._epoch, 1_700_000_000, b"", bytes(32), b"")
        return self.request(
            kind(shard_id, len(self.stores), call, environment, "client", overrides)
        )

    def key_of(self, to: Recipient) -> ShardKey:
        """The key of a call's frames."""
        key = self._genesis.key_of_contract(to)
        return home_key(to) if key is None else key

    def ask(self, query: Any) -> Any:
        """Ask any shard."""
        return read_response(query, self._answer_query(request_for(query, len(self.stores))).value)

    def _reply(self, snapshot: Any, asked: object) -> object:
        """What a slave answers its sandbox."""
        if isinstance(asked, Get):
            return Value(snapshot.get(asked.key))
        if isinstance(asked, Scan):
            return sandbox._scan(snapshot, asked)
        return self._answer_query(asked)

    def _answer_query(self, asked: object) -> Response:
        assert isinstance(asked, QueryRequest)
        self.asked += 1
        shard_id = ShardId(asked.shard_id)
        shard = Shard(self._genesis, shard_id, None, self.stores[shard_id], asked.shard_count)
        return Response(encode_response(decode_query(asked.query), shard))
