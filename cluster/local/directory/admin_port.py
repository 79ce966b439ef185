"""The admin ports of a running cluster, for commands on its machine: the data directory says where they are, and
holds the secret that they ask for. Every gateway has one, and any of them will do."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp

from cluster.access.rpc_client import RpcClient
from cluster.configuration.cluster_file import CONFIG_FILE, load_config
from cluster.gateway.port.admin import watch_token_secrets
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.own_urls import admin_url
from quarkparsec.jsonrpc.answers.admin import AdminStatus, ShardUsage


@asynccontextmanager
async def admin_client(data_dir: Path) -> AsyncIterator[RpcClient]:
    """Yield a client for the admin ports of the cluster in `data_dir`. Raises InvalidInput, or Unavailable if the
    directory has no cluster, or another one has taken its ports."""
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    directory.check_no_other_cluster_answers()
    config = load_config(data_dir / CONFIG_FILE)
    secrets = watch_token_secrets(data_dir / config.token)
    url, *others = [admin_url(data_dir, config, gateway) for gateway in config.gateways]
    async with aiohttp.ClientSession() as session:
        yield RpcClient(session, url, lambda: secrets()[0], others)


def ask_admin(data_dir: Path, method: str, *params: object) -> Any:
    """Call `method` on the admin port of the cluster in `data_dir`, and return the result. Raises InvalidInput,
    Rejected, Unavailable."""

    async def ask() -> Any:
        async with admin_client(data_dir) as admin:
            return await admin.call(method, *params)

    return asyncio.run(ask())


def ask_status(data_dir: Path) -> AdminStatus:
    """Ask the cluster in `data_dir` for its status. Raises InvalidInput, Rejected, Unavailable."""
    return AdminStatus.read(ask_admin(data_dir, "admin_status"))


async def read_status(admin: RpcClient) -> AdminStatus:
    """Ask the `admin` port for the cluster's status. Raises Rejected, Unavailable."""
    return AdminStatus.read(await admin.call("admin_status"))


async def read_loads(admin: RpcClient) -> list[ShardUsage]:
    """Ask the `admin` port for the load of each shard. Raises Rejected, Unavailable."""
    return [*map(ShardUsage.read, await admin.call("admin_getLoad"))]
