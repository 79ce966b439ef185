"""A real development chain of four shards, and a real gateway's node, without a port, a thread or a file."""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import orjson

from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import ClusterConfig, MasterConfig, SlaveConfig
from cluster.configuration.genesis_file import DEVNET
from cluster.development.disks import MemoryDisks
from cluster.development.service import ChainService
from cluster.gateway.process import open_node
from cluster.gateway.router import Router
from cluster.local.directory.chosen_chain import for_development
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis, parse_genesis
from quarkparsec.jsonrpc.method import Method
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.jsonrpc.node import Acknowledged
from quarkparsec.operator_limits import Limits
from quarkparsec.types import ShardKey
from quarkparsec.wire import development as wire
from quarkparsec.wire.session import Role
from tests.cluster.steady_loop import SteadyLoop
from tests.jsonrpc import accounts
from tests.jsonrpc.accounts import text
from tests.jsonrpc.door import Door
from tests.jsonrpc.headers import COINBASE, GENESIS_TIME

_HERE = "127.0.0.1"
_SLAVES = [SlaveConfig(f"slave-{number}", _HERE, 9000 + number) for number in range(2)]
_CONFIG = ClusterConfig("", "", "", [MasterConfig("master-0", _HERE, 0)], _SLAVES, [])


class Chain:
    """A chain with the accounts of accounts.py. It mines only when it is told to, and its blocks are a second apart.

    It runs only during a call of a method, or a request at one of its doors.
    """

    def __init__(self, *blocks: Sequence[bytes], **genesis_fields: Any) -> None:
        """`blocks` are the transactions of its first blocks."""
        self._identity = Identity(Path(), _CONFIG, _genesis(genesis_fields), b"")
        self._runner = asyncio.Runner(loop_factory=SteadyLoop)
        self._gateway = AsyncExitStack()
        self.run = self._runner.run
        self.run(self._start())
        for raws in blocks:
            self.mine(*raws)

    def close(self) -> None:
        self.run(self._gateway.aclose())
        self._service.close()
        self._runner.close()

    @contextmanager
    def isolated(self) -> Iterator[Chain]:
        """Revert the blocks and the pools at the end, and replace the node, with its caches and a test's patches."""
        snapshot = self._service.answer("", wire.TakeSnapshot()).value
        try:
            yield self
        finally:
            self.run(self._revert(snapshot))

    def door(self, key: ShardKey | None = None, methods: Mapping[str, Method] = METHODS) -> Door:
        return Door(self.node, key, methods, self.run)

    def send(self, *raws: bytes) -> None:
        """Put transactions into the pools."""
        for verdict in self.run(self.node.submit(raws)) if raws else ():
            assert isinstance(verdict, Acknowledged), verdict

    def mine(self, *raws: bytes, count: int = 1) -> RootBlock:
        """Mine `count` blocks, the first with `raws` and what else is in the pools. Returns the last one."""
        self.send(*raws)
        return self.run(self.mine_in_request(count))

    async def mine_in_request(self, count: int = 1) -> RootBlock:
        """As `mine`, for a patch of the node that mines while a request is under way."""
        await self.node.order(wire.SetNextTime(self.node.head().header.timestamp + 1))
        await self.node.order(wire.Mine(count, 1))
        return self.node.head()

    def spy(self, name: str) -> AsyncMock:
        """Record the calls of one of the node's methods."""
        spy = AsyncMock(wraps=getattr(self.node, name))
        setattr(self.node, name, spy)
        return spy

    def mine_for_waiters(self) -> AsyncMock:
        """Mine a block whenever a request waits for a transaction. The result records the waits."""
        committed = self.node.committed

        async def wait(*arguments: Any) -> Any:
            found, _ = await asyncio.gather(committed(*arguments), self.mine_in_request())
            return found

        self.node.committed = wait
        return self.spy("committed")

    def limit(self, **limits: Any) -> None:
        """Set the gateway's limits."""
        self.node.limits = self._router.limits = Limits(**limits)

    async def _start(self) -> None:
        self._service = ChainService(self._identity, MemoryDisks(), print)
        self._service.answer("", wire.SetMining(at_once=False))
        await self._open_gateway()

    async def _revert(self, snapshot: int) -> None:
        await self._gateway.aclose()
        self._service.subscribers.clear()
        assert self._service.answer("", wire.Rewind(snapshot)).value
        await self._open_gateway()

    async def _open_gateway(self) -> None:
        credentials = self._identity.credentials(Role.GATEWAY, "gateway-0")
        self._router = Router(self._identity, credentials, self._service)
        self.node = await self._gateway.enter_async_context(
            open_node(self._identity, self._router)
        )


def _genesis(fields: Mapping[str, Any]) -> Genesis:
    token = {"code": text(accounts.TOKEN_CODE), "storage": {"0x2": "0x7"}}
    placed = {"shard_key": accounts.KEY}
    alloc = {
        accounts.ALICE.address: {"balance": hex(10**18)},
        accounts.CAROL.address: {"balance": hex(10**18), "nonce": "0x3", **placed},
        **dict.fromkeys(map(text, accounts.TOKENS), token),
        text(accounts.PLACED): {"balance": "0x1", **token, **placed},
        text(accounts.RELAY): {"code": text(accounts.RELAY_CODE)},
        text(accounts.REFUSER): {"code": text(accounts.REFUSER_CODE)},
    }
    chosen = {"alloc": alloc, "coinbase": text(COINBASE), "well_known": {}, **fields}
    file = orjson.dumps(orjson.loads(DEVNET.read_bytes()) | chosen)
    return parse_genesis(for_development(file, GENESIS_TIME))
