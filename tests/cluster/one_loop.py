"""A whole cluster in one event loop, with real sockets and databases."""

import asyncio
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any

import orjson
import pytest

from cluster.bus.identity import Identity, load_identity
from cluster.configuration.cluster_file import (
    ClusterConfig,
    MasterConfig,
    SlaveConfig,
    save_config,
)
from cluster.gateway.admission import Admission
from cluster.gateway.router import Router
from cluster.local.directory.layout import DataDirectory
from cluster.master.process import run_master
from cluster.slave.process import run_slave
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys, recipient_of
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.node import Acknowledged
from quarkparsec.types import Recipient, ShardKey
from quarkparsec.wire.session import Role
from tests.cluster.devnet import DEVNET, ORDINARY
from tests.cluster.free_port import free_port
from tests.patience import PATIENCE_S
from tests.system.attacks.forging import typed

KEYS = derive_keys(TEST_MNEMONIC, 10)
ALICE, CAROL, BOB = KEYS[0], KEYS[1], KEYS[3]
"""On shards 2, 0 and 2."""


PLACED, PLACED_KEY = Recipient(b"\x99" * 20), ShardKey(0x0BADCAFE)
"""A contract on shard 2 whose home is shard 1."""


def contract(code: bytes, key: ShardKey = PLACED_KEY) -> dict[str, str]:
    """A contract in the format of a genesis file."""
    return {"nonce": "0x1", "code": "0x" + code.hex(), "shard_key": hex(key)}


def make_identity(
    folder: Path,
    alloc: Mapping[Recipient, dict[str, str]] | None = None,
    slave_count: int = 2,
    **chain: Any,
) -> Identity:
    """A new data directory of the development chain, on free ports.

    `alloc` adds accounts to the genesis file, and `chain` changes its other fields.
    """
    directory = DataDirectory(folder)
    options = ORDINARY._replace(slaves=slave_count)
    if alloc or chain:
        options = options._replace(genesis=_changed_genesis(folder, alloc or {}, chain))
    config = directory.prepare(options)
    ports = iter([free_port() for _ in range(slave_count + 1)])
    slaves = [SlaveConfig(one.name, one.host, next(ports)) for one in config.slaves]
    moved = ClusterConfig(
        genesis=config.genesis,
        secret=config.secret,
        token=config.token,
        masters=[MasterConfig("master-0", "127.0.0.1", next(ports))],
        slaves=slaves,
        gateways=[],
    )
    save_config(directory.config, moved)
    return load_identity(directory.config)


def _changed_genesis(
    folder: Path, alloc: Mapping[Recipient, dict[str, str]], chain: dict[str, Any]
) -> Path:
    genesis = orjson.loads(DEVNET.read_bytes()) | chain
    genesis["alloc"] |= {"0x" + recipient.hex(): account for recipient, account in alloc.items()}
    folder.mkdir(exist_ok=True)
    path = folder / "wanted.json"
    path.write_bytes(orjson.dumps(genesis))
    return path


@asynccontextmanager
async def running(identity: Identity) -> AsyncIterator[tuple[Router, Admission]]:
    """Run a master and slaves, and connect a gateway's router to them."""
    stop = asyncio.Event()
    processes = [asyncio.create_task(run_master(identity, "master-0", stop))]
    for slave in identity.config.slaves:
        processes.append(asyncio.create_task(run_slave(identity, slave.name, stop)))
    router = Router(identity, identity.credentials(Role.GATEWAY, "gateway"))
    admission = Admission(router)
    links = asyncio.create_task(router.run())
    try:
        with unhurried():
            await until_started(router, [slave.name for slave in identity.config.slaves])
            yield router, admission
    finally:
        await settled()
        links.cancel()
        admission.close()
        stop.set()
        await asyncio.gather(*processes, links, return_exceptions=True)
        await settled()


@contextmanager
def unhurried() -> Iterator[None]:
    """Lift the short deadlines between processes. In one loop, they stand still together and blame each other."""
    with pytest.MonkeyPatch.context() as patch:
        for limit in (
            "cluster.bus.connection.SILENCE_MS",
            "cluster.gateway.router.MENTIONED_CODE_TIMEOUT_MS",
            "cluster.slave.sandbox.SANDBOX_READ_TIMEOUT_MS",
        ):
            patch.setattr(limit, int(1_000 * PATIENCE_S))
        yield


async def settled() -> None:
    """Wait until connections are complete, and lost ones are reported.

    asyncio never closes a socket that it accepts while its server is closing (python/cpython#109564). That doesn't
    matter if the process ends. But slaves connect to each other when they start, and some tests end before that.
    """
    await asyncio.sleep(0.05)


async def until_connected(router: Router, slaves: Sequence[str]) -> None:
    """Wait until a router knows the head and is connected to some slaves."""
    async with asyncio.timeout(PATIENCE_S):
        while not _is_connected(router, slaves):  # noqa: ASYNC110 - a router tells nobody
            await asyncio.sleep(0.01)


async def until_started(router: Router, slaves: Sequence[str]) -> None:
    """Wait until all shards take part in the epochs. A slave may let a router in before it has reached the master."""
    await until_connected(router, slaves)
    async with asyncio.timeout(PATIENCE_S):
        while router.root.trouble.shards:  # noqa: ASYNC110 - a router tells nobody
            await asyncio.sleep(0.01)


def _is_connected(router: Router, slaves: Sequence[str]) -> bool:
    try:
        router.root.head()
    except Unavailable:
        return False
    return all(map(router.slaves.is_connected, slaves))


async def admit(admission: Admission, raw: bytes) -> Acknowledged:
    """Submit a transaction, and raise the error if it is refused."""
    (verdict,) = await admission.submit([raw])
    if isinstance(verdict, Exception):
        raise verdict
    return verdict


def transfer(sender: bytes, to: bytes, nonce: int = 0) -> bytes:
    """A signed transfer of one wei. Both accounts are given by their private keys."""
    return typed(key=sender, to=bytes(recipient_of(to)), nonce=nonce)


def creation(sender: bytes, *names: Recipient, data: bytes = b"\x00") -> bytes:
    """A sender's first transaction, which creates a contract. Its access list names some accounts."""
    accessed = [[bytes(name), []] for name in names]
    return typed(key=sender, to=b"", data=data, gas=200_000, access_list=accessed)
