"""If `status` gets no answer, its advice fits the reason. It doesn't depend on an answer about the load."""

import asyncio
import json
import re
import socket
from functools import partial
from pathlib import Path

import pytest
from click.testing import CliRunner
from rich.console import Console

from cluster.access.rpc_client import LoginRefused, RpcClient, Unauthorized
from cluster.commands import entry
from cluster.commands.operating import status
from cluster.commands.operating.diagnosis import Topic
from cluster.commands.operating.runbook import RunbookEntry
from cluster.configuration.cluster_file import save_config
from cluster.configuration.genesis_file import DEVNET
from cluster.disk.data_lock import DataLock
from cluster.local.directory.ports import PortReservations
from cluster.local.directory.shape import RpcPorts, new_config
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.views.load import load_view
from tests.cluster.free_port import free_port
from tests.jsonrpc.door import Door
from tests.jsonrpc.stub import StubNode
from tests.root.load.scenes import COUNTER, Scene, calls


@pytest.mark.parametrize(
    ("error", "advice"),
    [
        (
            Unavailable("cannot connect"),
            "start it with quarkparsec run, or with quarkparsec run-host on each of several hosts",
        ),
        (Rejected("the method qp_getCluster does not exist"), "qp must be among its namespaces"),
        (Unauthorized("no token"), "put a token with qp:* into --url"),
        (LoginRefused("status 401"), "name the JSON-RPC port instead"),
    ],
)
def test_only_a_cluster_that_is_away_should_be_started(error, advice, monkeypatch):
    async def fail(*_):
        raise error

    monkeypatch.setattr(RpcClient, "call", fail)
    result = CliRunner().invoke(status.main, ["--url", "http://127.0.0.1:1"])
    assert result.exit_code == 2
    assert str(error) in result.output
    assert result.output.strip().endswith(advice)


def test_a_stopped_cluster_is_a_problem_in_the_json():
    result = CliRunner().invoke(
        status.main, ["--json", "--url", f"http://127.0.0.1:{free_port()}"]
    )
    assert result.exit_code == 2
    report = json.loads(result.stdout)
    assert report["runbook"] == [RunbookEntry.GATEWAY_DOWN]
    (problem,) = report["problems"]
    assert problem.startswith("no gateway answers")
    assert "no gateway answers" in result.stderr


@pytest.mark.parametrize("error", [None, Rejected("no such method"), Unavailable("it is gone")])
def test_the_load_is_shown_if_it_is_told_and_is_no_problem(error, monkeypatch):
    door = Door(StubNode())
    view = door.request("qp_getCluster")
    load = load_view(Scene().run(5, {0: [calls(0.5, slot=COUNTER)]}).report()).view()

    async def answer(_, method):
        if method == "qp_getLoad" and error:
            raise error
        return {"qp_getCluster": view, "qp_getLoad": load}.get(method)

    monkeypatch.setattr(RpcClient, "call", answer)
    monkeypatch.setattr(status, "problem_topics", lambda *_: [])
    shown, as_json = (
        CliRunner().invoke(status.main, ["--url", "http://127.0.0.1:1", *flags])
        for flags in ((), ("--json",))
    )
    assert (shown.exit_code, as_json.exit_code) == (0, 0)
    assert ("More slaves wouldn't help" in shown.output) == (error is None)
    assert json.loads(as_json.output)["load"] == (None if error else load)


@pytest.mark.parametrize("fill", [0.1, 0.95])
def test_blocks_that_are_full_of_payments_get_a_command_that_can_be_copied(fill, monkeypatch):
    view = Door(StubNode()).request("qp_getCluster")
    load = load_view(Scene().run(10, {}, payments=50, fill=fill).report()).view()

    async def answer(_, method):
        return {"qp_getCluster": view, "qp_getLoad": load}.get(method)

    monkeypatch.setattr(RpcClient, "call", answer)
    monkeypatch.setattr(status, "_gateways", lambda _: ["http://127.0.0.1:1"])
    monkeypatch.setattr(status, "problem_topics", lambda *_: [])
    shown = (
        CliRunner().invoke(status.main, ["--data-dir", "my chain"], env={"COLUMNS": "80"}).output
    )
    command = re.search(r"^`quarkparsec change-rules --gas-limit \d+`", shown, re.MULTILINE)
    is_named = shown.endswith("\nCommands for this cluster need --data-dir 'my chain'\n")
    assert [bool(command), is_named, "More slaves" in shown] == [fill > 0.5] * 3


@pytest.mark.parametrize(
    ("folder", "problem", "is_named"),
    [
        ("my chain", "Run `quarkparsec rewind`.", True),
        ("my chain", "A disk is full.", False),
        ("data", "Run `quarkparsec rewind`.", False),
    ],
)
def test_advice_to_run_a_command_names_an_unusual_data_directory(
    folder, problem, is_named, monkeypatch
):
    view = Door(StubNode()).request("qp_getCluster")

    async def answer(_, method):
        return view if method == "qp_getCluster" else None

    monkeypatch.setattr(RpcClient, "call", answer)
    monkeypatch.setattr(status, "_gateways", lambda _: ["http://127.0.0.1:1"])
    monkeypatch.setattr(
        status, "problem_topics", lambda *_: [Topic(RunbookEntry.DISK_FULL, [problem])]
    )
    result = CliRunner().invoke(status.main, ["--data-dir", folder])
    assert (result.exit_code, problem in result.output) == (1, True)
    assert ("need --data-dir" in result.output) == is_named
    assert result.output.endswith("--data-dir 'my chain'\n") == is_named


@pytest.mark.parametrize("is_reached", [True, False])
def test_watching_names_the_data_directory_too(is_reached, monkeypatch):
    view = Door(StubNode()).request("qp_getCluster")

    async def answer(_, method):
        if not is_reached:
            raise Unavailable("cannot connect")
        return view if method == "qp_getCluster" else None

    monkeypatch.setattr(RpcClient, "call", answer)
    monkeypatch.setattr(
        status,
        "problem_topics",
        lambda *_: [Topic(RunbookEntry.DISK_FULL, ["Run `quarkparsec rewind`."])],
    )
    console = Console(width=80)
    with console.capture() as shown:
        console.print(asyncio.run(status._draw(None, ["http://127.0.0.1:1"], Path("my [b]chain"))))
    assert " ".join(shown.get().split()).endswith("this cluster need --data-dir 'my [b]chain'")


@pytest.mark.parametrize("flags", [(), ("--json",)])
def test_watching_in_a_pipe_prints_one_report_after_the_other(flags, monkeypatch):
    views = [
        KeyboardInterrupt(),
        Unavailable("it is gone"),
        Door(StubNode()).request("qp_getCluster"),
    ]

    async def read(*_):
        if isinstance(view := views.pop(), BaseException):
            raise view
        return view | {"cutOff": [], "index": None, "load": None}

    monkeypatch.setattr(status, "_read", read)
    monkeypatch.setattr(status, "REFRESH_S", 0)
    monkeypatch.setattr(
        status, "problem_topics", lambda *_: [Topic(RunbookEntry.DISK_FULL, ["A disk is full."])]
    )
    shown = (
        CliRunner().invoke(status.main, ["--url", "http://127.0.0.1:1", "--watch", *flags]).output
    )
    assert re.findall("A disk is full|it is gone", shown) == ["A disk is full", "it is gone"]
    if flags:
        problems = [json.loads(line)["problems"] for line in shown.splitlines()]
        assert problems == [["A disk is full."], ["it is gone"]]
        entries = [json.loads(line)["runbook"] for line in shown.splitlines()]
        assert entries == [[RunbookEntry.DISK_FULL], [RunbookEntry.GATEWAY_DOWN]]
    else:
        assert "A disk is full.\n  See docs/runbook/disks.md#a-disk-fills-up\n" in shown


@pytest.fixture
def stopped(tmp_path):
    """A data directory whose cluster is stopped, while another program listens at its port."""
    with socket.create_server(("127.0.0.1", 0)) as other, PortReservations() as ports:
        taken = RpcPorts(other.getsockname()[1], free_port())
        config = new_config(parse_genesis(DEVNET.read_bytes()), 1, 1, taken, ports)
        save_config(tmp_path / "cluster.json", config)
        (tmp_path / "master-0").mkdir()
        yield tmp_path


def test_another_cluster_at_the_port_of_a_stopped_one_is_not_shown(stopped, monkeypatch):
    view = Door(StubNode()).request("qp_getCluster")

    async def answer(_, method):
        return view if method == "qp_getCluster" else None

    monkeypatch.setattr(RpcClient, "call", answer)
    monkeypatch.setattr(status, "problem_topics", lambda *_: [])
    run = partial(CliRunner().invoke, status.main, ["--data-dir", str(stopped)])
    refused = run()
    assert (refused.exit_code, "another one answers" in refused.output) == (2, True)
    with DataLock(stopped) as lock:
        lock.share()
        assert run().exit_code == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        f"send --devnet-account 0 --to 0x{'11' * 20} --value 1",
        "loadtest",
        f"verify --account 0x{'11' * 20}",
        "reshard --shards 8",
        "pause",
    ],
)
def test_nor_does_another_command_use_that_cluster(line, stopped):
    result = CliRunner().invoke(entry.main, [*line.split(), "--data-dir", str(stopped)])
    assert (result.exit_code, "another one answers" in result.output) == (2, True), result.output
