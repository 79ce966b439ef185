"""`quarkparsec status`: queries all gateways at once, and shows the best-informed view with a diagnosis."""

import asyncio
import contextlib
import shlex
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import aiohttp
import click
import orjson
from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.text import Text

from cluster.access.rpc_client import LoginRefused, RpcClient, Unauthorized
from cluster.command_line.command import Command
from cluster.command_line.options import DATA_DIR, Url, data_dir_option
from cluster.commands.operating.diagnosis import (
    Findings,
    Topic,
    choose_best_view,
    problem_topics,
    texts_of,
    warning_topics,
)
from cluster.commands.operating.overview import overview
from cluster.commands.operating.runbook import RunbookEntry
from cluster.configuration.cluster_file import load_config
from cluster.disk.faults import find_read_only_error, shortage
from cluster.limits import MASTER_RESTART_MS
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.own_urls import public_url
from cluster.runtime import exit_status
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.jsonrpc.answers.cluster import ClusterState
from quarkparsec.jsonrpc.policy import is_loopback
from quarkparsec.network.urls import shown_url

TIMEOUT_S: Final = MASTER_RESTART_MS / 1000 + 3
"""The timeout for `qp_getCluster`. A gateway first waits for a disconnected master, and only then reports it."""

INDEX_TIMEOUT_S: Final = 2.0
"""The timeout for `qp_getIndexStatus`, so that a stuck slave doesn't hold up the rest of the output."""

LOAD_TIMEOUT_S: Final = 2.0
"""The timeout for `qp_getLoad`. A gateway waits less than this for the master's report."""

OTHERS_TIMEOUT_S: Final = 1.0
"""The timeout for the other gateways, once one has reported a running chain. A failed host never answers."""

REFRESH_S: Final = 1.0

_START: Final = (
    "start it with quarkparsec run, or with quarkparsec run-host on each of several hosts"
)
_IF_LOCAL: Final = f"If the cluster should run on this machine, {_START}"
_IF_REMOTE: Final = f"Check this machine's network. If the cluster is down, {_START}"
_IF_HANGING: Final = "If it runs, check whether the disk of its data directory hangs"
_IF_LOGIN_REFUSED: Final = "If that is the admin port, name the JSON-RPC port instead"
_IF_REFUSED: Final = "If the cluster runs with --http.api, qp must be among its namespaces"
_IF_UNAUTHORIZED: Final = "Select the cluster with --data-dir, or put a token with qp:* into --url"


@click.command(cls=Command, examples=["status", "status --data-dir my-chain --watch"])
@data_dir_option
@click.option(
    "--url",
    type=Url(),
    help="JSON-RPC URL of a gateway.",
    show_default="those in the data directory",
)
@click.option(
    "--watch",
    is_flag=True,
    help="Show it again every second until Ctrl-C. With --json, one line each time.",
)
@click.option("--json", "is_json", is_flag=True, help="Print it as JSON.")
def main(data_dir: Path, url: str | None, watch: bool, is_json: bool) -> None:
    """Show the state of a running cluster, and what to do if something is wrong.

    For each shard: its leader, the replicas that follow, and those that lag or are unreachable. Then all processes,
    and the progress of the history index while it is being built. All gateways are asked, so one that is cut off is
    named.

    If there were calls in the last minute, it shows the busiest addresses, and says whether more slaves
    would help. If full blocks hold the chain back, it gives the command that raises the gas limit. If gateways
    do, it says how to add one.

    Each problem names its entry in the runbook, docs/runbook/README.md.
    Exits with status 1 if something is wrong. Warnings, such as about an old backup, don't count.
    """
    urls, directory = ([url], None) if url else (_gateways(data_dir), data_dir)
    if watch:
        with contextlib.suppress(KeyboardInterrupt):
            asyncio.run(_watch(urls, directory, is_json=is_json))
        return
    try:
        view = asyncio.run(_read_once(urls, directory))
    except Unavailable as error:
        if is_json:
            click.echo(orjson.dumps(_without_gateway(error), option=orjson.OPT_INDENT_2))
        raise
    if is_json:
        report = _with_diagnosis(view)
        problems = report["problems"]
        click.echo(orjson.dumps(report, option=orjson.OPT_INDENT_2))
    else:
        screen, problems, note = _report(Findings.read(view), directory)
        Console(highlight=False).print(screen)
        if note:
            click.echo(note)
    if problems:
        sys.exit(exit_status.FAILED)


def _gateways(data_dir: Path) -> list[str]:
    """Return the URLs of the gateways of the cluster in `data_dir`. Raises Unavailable if it has no cluster."""
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    config = load_config(directory.config)
    return [public_url(directory.path, config, gateway) for gateway in config.gateways]


async def _read_once(urls: Sequence[str], data_dir: Path | None) -> dict[str, Any]:
    async with aiohttp.ClientSession() as session:
        return await _read(session, urls, data_dir)


def _with_diagnosis(view: dict[str, Any]) -> dict[str, Any]:
    """Return the JSON `view` of the cluster with its problems, its warnings and their entries in the runbook."""
    findings, now_s = Findings.read(view), time.time()
    problems, warnings = problem_topics(findings, now_s), warning_topics(findings, now_s)
    return view | {
        "problems": texts_of(problems),
        "warnings": texts_of(warnings),
        "runbook": list(dict.fromkeys(topic.entry for topic in problems + warnings)),
    }


async def _watch(urls: Sequence[str], data_dir: Path | None, *, is_json: bool) -> None:
    """Report every second: on one screen of a terminal, and otherwise one report after the other."""
    console = Console(highlight=False)
    live = Live(console=console, screen=True, auto_refresh=False)
    async with aiohttp.ClientSession() as session:
        with live if console.is_terminal and not is_json else contextlib.nullcontext():
            while True:
                if is_json:
                    click.echo(orjson.dumps(await _json_report(session, urls, data_dir)))
                elif live.is_started:
                    live.update(await _draw(session, urls, data_dir), refresh=True)
                else:
                    console.print(await _draw(session, urls, data_dir), "")
                await asyncio.sleep(REFRESH_S)
                with contextlib.suppress(QuarkparsecError):  # their tokens would expire
                    urls = _gateways(data_dir) if data_dir else urls


async def _json_report(
    session: aiohttp.ClientSession, urls: Sequence[str], data_dir: Path | None
) -> dict[str, Any]:
    """Query the gateways at `urls`, and return one line's JSON for `--watch`. If none answers, that is the
    problem."""
    try:
        return _with_diagnosis(await _read(session, urls, data_dir))
    except Unavailable as error:
        return _without_gateway(error)


def _without_gateway(error: Unavailable) -> dict[str, Any]:
    """Return the JSON for a cluster of which no gateway answers, with `error` as its only problem."""
    return {"problems": [str(error)], "warnings": [], "runbook": [RunbookEntry.GATEWAY_DOWN]}


async def _draw(
    session: aiohttp.ClientSession, urls: Sequence[str], data_dir: Path | None
) -> RenderableType:
    """Query the gateways at `urls`, and render one screen for `--watch`, or the error if none answers."""
    try:
        findings = Findings.read(await _read(session, urls, data_dir))
    except Unavailable as error:
        return Text(str(error), "red")
    screen, _, note = _report(findings, data_dir)
    return Group(screen, Text(note or ""))


def _report(
    findings: Findings, data_dir: Path | None
) -> tuple[RenderableType, list[Topic], str | None]:
    """Return the overview of `findings`, their problems, and the reminder of `--data-dir` if one is needed."""
    now_s = time.time()
    problems, warnings = problem_topics(findings, now_s), warning_topics(findings, now_s)
    texts = [*texts_of(problems + warnings), findings.load.advice if findings.load else ""]
    return overview(findings, problems, warnings, now_s), problems, _data_dir_note(texts, data_dir)


def _data_dir_note(texts: Sequence[str], data_dir: Path | None) -> str | None:
    """Return a reminder to add `--data-dir`, if one of `texts` has a command and `data_dir` isn't the default.

    Typed as shown, the command would go to another cluster. Returns None if no reminder is needed.
    """
    if data_dir in (None, DATA_DIR) or not any("quarkparsec " in text for text in texts):
        return None
    return f"Commands for this cluster need --data-dir {shlex.quote(str(data_dir))}"


async def _read_index(gateway: RpcClient, state: ClusterState) -> Any:
    """Return the answer to `qp_getIndexStatus`; None if a shard is unavailable, or the call fails or times out."""
    if all(shard.available for shard in state.shards):
        with contextlib.suppress(QuarkparsecError, TimeoutError):
            async with asyncio.timeout(INDEX_TIMEOUT_S):
                return await gateway.call("qp_getIndexStatus")
    return None


async def _read_load(gateway: RpcClient) -> Any:
    """Return the answer to `qp_getLoad`; None if the call is refused, fails or times out."""
    with contextlib.suppress(QuarkparsecError, TimeoutError):
        async with asyncio.timeout(LOAD_TIMEOUT_S):
            return await gateway.call("qp_getLoad")
    return None


def _advice_if_unreachable(urls: Sequence[str], data_dir: Path | None) -> str:
    """Return the advice for the case that no gateway at `urls` answers."""
    if data_dir and data_dir.exists() and shortage(data_dir):
        return f"The disk of {data_dir} is full: free up space, and start the cluster again unless it still runs"
    if data_dir and (refusal := find_read_only_error(data_dir)):
        return f"The disk of {data_dir} refuses writes: {refusal}. Fix that first"
    is_local = all(is_loopback(urlsplit(url).hostname or "") for url in urls)
    return _IF_LOCAL if is_local else _IF_REMOTE


async def _read(
    session: aiohttp.ClientSession, urls: Sequence[str], data_dir: Path | None = None
) -> dict[str, Any]:
    """Query the gateways at `urls`, and return the JSON of `Findings`. Raises Unavailable if none answers."""
    views: dict[str, Any] = {}
    states: dict[str, ClusterState] = {}
    reason = f"it didn't answer within {TIMEOUT_S:g} s"
    advice = _advice_if_unreachable(urls, data_dir)

    async def query(url: str, deadline: asyncio.Timeout) -> None:
        nonlocal reason, advice
        try:
            views[url] = await RpcClient(session, url).call("qp_getCluster")
            states[url] = ClusterState.read(views[url])
        except Rejected as error:
            reason = str(error)
            advice = _IF_UNAUTHORIZED if isinstance(error, Unauthorized) else _IF_REFUSED
        except QuarkparsecError as error:
            reason = str(error)
            if isinstance(error, LoginRefused):
                advice = _IF_LOGIN_REFUSED
        else:
            if not states[url].trouble and not deadline.expired():
                soon_s = asyncio.get_running_loop().time() + OTHERS_TIMEOUT_S
                deadline.reschedule(min(soon_s, deadline.when() or soon_s))

    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(TIMEOUT_S) as deadline:
            await asyncio.gather(*(query(url, deadline) for url in urls))
    if not states:
        advice += f". {_IF_HANGING}" if deadline.expired() else ""
        advice += f". {note}" if (note := _data_dir_note([advice], data_dir)) else ""
        raise Unavailable(
            f"no gateway answers at {', '.join(map(shown_url, urls))}: {reason}. {advice}"
        )
    if data_dir:
        DataDirectory(data_dir).check_no_other_cluster_answers()
    url, cut_off = choose_best_view({url: states[url] for url in urls if url in states})
    gateway = RpcClient(session, url)
    index, load = await asyncio.gather(_read_index(gateway, states[url]), _read_load(gateway))
    return {
        **views[url],
        "cutOff": [other.view() for other in cut_off],
        "index": index,
        "load": load,
    }
