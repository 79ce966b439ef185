"""The chain of the recorded conversations in execution-apis, with its state spread over four shards.

Its blocks are Ethereum's, so only the last headers and the state after them are taken. That suffices for everything
that runs code.
"""

import dataclasses
import json
from collections.abc import Awaitable, Callable, Sequence
from functools import cache
from typing import Any, Final

import msgspec

from cluster.gateway.calls import CallDispatcher
from quarkparsec.chain.block import RootBlock, ShardSummary
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.gateway.routing import Placement
from quarkparsec.jsonrpc.node import Accesses, Simulation
from quarkparsec.operator_limits import DEFAULT_LIMITS
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.blocks.rows import ROOT, epoch_key
from quarkparsec.types import Epoch, Gas, Recipient, ShardId, ShardKey, Wei, home_key
from quarkparsec.wire.root_queries import Location, TroubleChanged
from quarkparsec.wire.simulation import SimulatedBlock
from tests.jsonrpc import execution_apis
from tests.jsonrpc.door import Door
from tests.jsonrpc.stub import StubNode
from tests.shard.calls.cluster_in_memory import ClusterInMemory, first_stores, genesis_with

CHAIN_ID: Final = 3503995874084926
SHARD_COUNT: Final = 4


@cache
def recorded_door() -> Door:
    """A JSON-RPC service at the end of the recorded chain."""
    return Door(_Chain())


class _Chain(StubNode):
    """A node that executes calls, and knows the last two blocks."""

    chain_id = CHAIN_ID

    def __init__(self) -> None:
        super().__init__()
        headers = [header for header, _ in execution_apis.blocks()]
        self.roots = [_root_block(header) for header in headers[-2:]]
        router = _Router(self.roots, _genesis(self.roots[-1]))
        for store in router.cluster.stores.values():
            for number, header in enumerate(headers, 1):
                store.write({epoch_key(ROOT, number): keccak(header)}, sync=False)
        self._calls = CallDispatcher(router)  # type: ignore[arg-type]

    async def account(self, recipient: Recipient, epoch: Epoch) -> None:
        """An estimate asks whether its sender has code. No recorded sender has."""

    async def call(self, request: CallMessage, epoch: Epoch, *, is_next: bool = False) -> bytes:
        return await self._calls.call(request, epoch, is_next=is_next)

    async def estimate_gas(self, request: CallMessage, epoch: Epoch) -> Gas:
        return await self._calls.estimate_gas(request, epoch)

    async def list_accesses(self, request: CallMessage, epoch: Epoch) -> Accesses:
        return await self._calls.list_accesses(request, epoch)

    async def simulate(self, wanted: Simulation, epoch: Epoch) -> Sequence[SimulatedBlock]:
        return await self._calls.simulate(wanted, epoch)


class _Router:
    """As `cluster.gateway.router.Router`, for shards in memory. It is its own root chain and its own slaves."""

    shard_count = SHARD_COUNT
    trouble = TroubleChanged("", {})
    limits = DEFAULT_LIMITS

    def __init__(self, blocks: Sequence[RootBlock], genesis: Genesis) -> None:
        self.root = self.slaves = self.topology = self
        self.cluster: Final = ClusterInMemory(genesis, first_stores(genesis))
        self._blocks: Final = {block.number: block for block in blocks}
        self.genesis: Final = genesis

    @property
    def number(self) -> Epoch:
        return max(self._blocks)

    def head(self) -> RootBlock:
        return dataclasses.replace(self._blocks[self.number], shard_count=SHARD_COUNT)

    async def by_number(self, number: Epoch) -> RootBlock | None:
        return self._blocks.get(number)

    async def settled[Response](self, attempt: Callable[[], Awaitable[Response]]) -> Response:
        return await attempt()

    async def keys_of_calls(self, calls: Sequence[CallMessage]) -> list[ShardKey]:
        placement = Placement(self.genesis)
        return [
            placement.key_of_call(
                call.to,
                call.key,
                call.sender,
                call.access_list,
                {
                    recipient: self._locate(recipient)
                    for recipient in placement.recipients_of([call])
                },
            )
            for call in calls
        ]

    def holder(self, _: ShardId) -> str:
        return "slave"

    def is_connected(self, _: str) -> bool:
        return True

    async def request_replica[Response](
        self, _: ShardId, query: Any, kind: type[Response]
    ) -> Response:
        answer = self.cluster.request(query)
        assert isinstance(answer, kind)
        return answer

    def _locate(self, recipient: Recipient) -> Location:
        key = self.genesis.key_of_contract(recipient)
        return Location(home_key(recipient) if key is None else key, key is not None)


def _root_block(header: bytes) -> RootBlock:
    """A root block over one shard, whose block has the same header."""
    summary = ShardSummary(ShardId(0), header, 0, 0, Wei(0), Wei(0), ())
    return RootBlock(Header.decode(header), (summary,), (ShardId(0),), 1, Wei(0), Wei(0))


def _genesis(last: RootBlock) -> Genesis:
    """The state after the last block, as if the chain began with it."""
    (path,) = execution_apis.ROOT.rglob("headstate.json")
    accounts: dict[str, dict[str, Any]] = json.loads(path.read_text())["accounts"]
    alloc = {
        Recipient(bytes.fromhex(name[2:])): {
            "balance": hex(int(account["balance"])),
            "nonce": hex(account["nonce"]),
            "code": account.get("code", "0x"),
            "storage": {
                hex(int(slot, 16)): hex(int(word, 16))
                for slot, word in account.get("storage", {}).items()
            },
        }
        for name, account in accounts.items()
        if account["balance"] != "0" or account["nonce"] or "code" in account
    }
    return msgspec.structs.replace(
        genesis_with(alloc, SHARD_COUNT),
        chain_id=CHAIN_ID,
        gas_limit=last.header.gas_limit,
        coinbase=last.header.coinbase,
    )
