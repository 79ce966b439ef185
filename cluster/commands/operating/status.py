"""`quarkparsec status`: asks every gateway, and shows what they say together."""

from __future__ import annotations

import asyncio
import contextlib
import re
import shlex
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import aiohttp
import click
import orjson
from rich.console import Console, RenderableType
from rich.live import Live

from cluster.access.rpc_client import RpcClient
from cluster.command_line.command import Command
from cluster.command_line.options import DATA_DIR, Url, data_dir_option
from cluster.commands.operating.diagnosis import diagnose, warnings, weigh
from cluster.commands.operating.overview import overview
from cluster.configuration.cluster_file import load_config
from cluster.disk.faults import refusal_of, shortage
from cluster.limits import MASTER_RESTART_MS
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.own_urls import public_url
from cluster.runtime import exit_status
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.jsonrpc.policy import is_loopback
from quarkparsec.network.urls import shown_url

PATIENCE_S: Final = MASTER_RESTART_MS / 1000 + 3
"""A gateway first waits for a master that was lost, and then says that there is none."""

INDEX_PATIENCE_S: Final = 2.0
"""A slave that is stuck must not keep the rest from being shown."""

LOAD_PATIENCE_S: Final = 2.0
"""A gateway waits less than this for the master's report on the load."""

OTHERS_PATIENCE_S: Final = 1.0
"""The time for the other gateways, once one has shown a chain that goes on. A lost host never answers."""

REFRESH_S: Final = 1.0

_IF_SILENT: Final = "If the cluster should run on this machine, start it with quarkparsec run"
_IF_REMOTE: Final = (
    "Check this machine's network. If the cluster is down, start it with quarkparsec run, "
    "or with quarkparsec run-host on each of several hosts"
)
_IF_HANGING: Final = "If it runs, check whether the disk of its data directory hangs"
_IF_REFUSED: Final = "If the cluster runs with --http.api, qp must be among its namespaces"
_IF_UNAUTHORIZED: Final = "Name the cluster by --data-dir, or put a token with qp:* into --url"

_COMMAND: Final = re.compile(r"`quarkparsec [^`]+")
"""A quoted command, without its closing quote."""


@click.command(cls=Command, examples=["status", "status --data-dir my-chain --watch"])
@data_dir_option
@click.option(
    "--url",
    type=Url(),
    help="JSON-RPC URL of a gateway.",
    show_default="those in the data directory",
)
@click.option("--watch", is_flag=True, help="Show it again every second until Ctrl-C.")
@click.option("--json", "is_json", is_flag=True, help="Print it as JSON.")
def main(data_dir: Path, url: str | None, watch: bool, is_json: bool) -> None:
    """Show the state of a running cluster, and what to do if something is wrong.

    For each shard: its leader, the replicas that follow, and those that lag or are away. Then all processes, and the
    progress of the history index while it is being built. All gateways are asked, so one that is cut off is named.

    If there were calls in the last minute, it shows the busiest contracts, and says whether more slaves would help.
    If full blocks hold the chain back, it gives the command that raises the gas limit.

    Exits with status 1 if something is wrong. Warnings of what will be, such as an old backup, don't count.
    """
    urls = [url] if url else _gateways(data_dir)
    if watch:
        with contextlib.suppress(KeyboardInterrupt):
            asyncio.run(_watch(urls, None if url else data_dir))
        return
    view = asyncio.run(_read_once(urls, None if url else data_dir))
    problems = diagnose(view, time.time())
    if is_json:
        found = {"problems": problems, "warnings": warnings(view, time.time())}
        click.echo(orjson.dumps(view | found, option=orjson.OPT_INDENT_2))
    else:
        Console(highlight=False).print(overview(view, problems, time.time()))
        if not url and data_dir != DATA_DIR and any("quarkparsec " in it for it in problems):
            # Typed as shown, their commands would go to another cluster.
            click.echo(f"Commands for this cluster need --data-dir {shlex.quote(str(data_dir))}")
    if problems:
        sys.exit(exit_status.FAILED)


def _gateways(data_dir: Path) -> list[str]:
    """The URLs of the cluster's gateways. Raises Unavailable if the directory has no cluster."""
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    config = load_config(directory.config)
    return [public_url(directory.path, config, one) for one in config.gateways]


async def _read_once(urls: Sequence[str], data_dir: Path | None) -> dict[str, Any]:
    async with aiohttp.ClientSession() as session:
        return await _read(session, urls, data_dir)


async def _watch(urls: Sequence[str], data_dir: Path | None) -> None:
    async with aiohttp.ClientSession() as session:
        with Live(console=Console(highlight=False), screen=True, auto_refresh=False) as live:
            while True:
                live.update(await _draw(session, urls, data_dir), refresh=True)
                await asyncio.sleep(REFRESH_S)
                with contextlib.suppress(QuarkparsecError):  # their tokens would expire
                    urls = _gateways(data_dir) if data_dir else urls


async def _draw(
    session: aiohttp.ClientSession, urls: Sequence[str], data_dir: Path | None
) -> RenderableType:
    try:
        view = await _read(session, urls, data_dir)
    except Unavailable as error:
        return f"[red]{error}[/red]"
    return overview(view, diagnose(view, time.time()), time.time())


async def _read_index(gateway: RpcClient, view: Mapping[str, Any]) -> Any:
    """The progress of the index; None unless all shards tell it at once."""
    if all(shard["available"] for shard in view["shards"]):
        with contextlib.suppress(QuarkparsecError, TimeoutError):
            async with asyncio.timeout(INDEX_PATIENCE_S):
                return await gateway.call("qp_getIndexStatus")
    return None


async def _read_load(gateway: RpcClient, data_dir: Path | None) -> Any:
    """The load of the last minute; None if the gateway is of an earlier release, refuses this user, or is late."""
    with contextlib.suppress(QuarkparsecError, TimeoutError):
        async with asyncio.timeout(LOAD_PATIENCE_S):
            load = await gateway.call("qp_getLoad")
        if load and data_dir not in (None, DATA_DIR):
            # Without the flag, a pasted command would change the rules of another chain.
            flag = f"--data-dir {shlex.quote(str(data_dir))}"
            load["advice"] = _COMMAND.sub(lambda command: f"{command[0]} {flag}", load["advice"])
        return load
    return None


def _if_silent(urls: Sequence[str], data_dir: Path | None) -> str:
    """What to do if no gateway answers."""
    if data_dir and data_dir.exists() and shortage(data_dir):
        return f"The disk of {data_dir} is full: make room, and start the cluster again unless it still runs"
    if data_dir and (refusal := refusal_of(data_dir)):
        return f"The disk of {data_dir} refuses writes: {refusal}. Mend that first"
    is_local = all(is_loopback(urlsplit(url).hostname or "") for url in urls)
    return _IF_SILENT if is_local else _IF_REMOTE


async def _read(
    session: aiohttp.ClientSession, urls: Sequence[str], data_dir: Path | None = None
) -> dict[str, Any]:
    """The cluster as its gateways see it. Raises Unavailable if none answers."""
    views: dict[str, Any] = {}
    reason = f"it didn't answer within {PATIENCE_S:g} s"
    advice = _if_silent(urls, data_dir)

    async def ask(url: str, patience: asyncio.Timeout) -> None:
        nonlocal reason, advice
        try:
            views[url] = await RpcClient(session, url).call("qp_getCluster")
        except Rejected as error:
            reason = str(error)
            advice = _IF_UNAUTHORIZED if reason.startswith("Unauthorized") else _IF_REFUSED
        except QuarkparsecError as error:
            reason = str(error)
        else:
            if not views[url]["trouble"] and not patience.expired():
                soon_s = asyncio.get_running_loop().time() + OTHERS_PATIENCE_S
                patience.reschedule(min(soon_s, patience.when() or soon_s))

    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(PATIENCE_S) as patience:
            await asyncio.gather(*(ask(url, patience) for url in urls))
    if not views:
        advice += f". {_IF_HANGING}" if patience.expired() else ""
        raise Unavailable(
            f"no gateway answers at {', '.join(map(shown_url, urls))}: {reason}. {advice}"
        )
    url, view = weigh({url: views[url] for url in urls if url in views})
    gateway = RpcClient(session, url)
    index, load = await asyncio.gather(_read_index(gateway, view), _read_load(gateway, data_dir))
    return view | {"index": index, "load": load}
