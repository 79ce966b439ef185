"""Where a single master's gateway runs, and how an operator gets more gateway processes."""

import json
import re
import shlex
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager

import psutil
import pytest
import requests

from cluster.runtime.signals import tied_environment
from tests.cluster.free_port import free_port
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.call_places import places_after_a_call, until_gateway_runs_calls
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import ROOT, RunningCluster

pytestmark = pytest.mark.processes

SATURATED = """
import sys, time
if sys.orig_argv[3:5] == ["cluster", "gateway"]:
    time.thread_time = time.monotonic
"""
"""Lets every gateway measure a busy event loop, however little CPU time the machine has for it."""


def listener_of(port):
    """The id of the process that listens on a port."""
    (pid,) = {
        each.pid
        for each in psutil.net_connections()
        if each.status == psutil.CONN_LISTEN and tuple(each.laddr) == ("127.0.0.1", port)
    }
    return pid


def connected(url):
    """The processes that are connected, by the gateway at `url`."""
    try:
        view = JsonRpc(url).request("qp_getCluster")
    except NoAnswer, Refused:
        return set()
    return {each["name"] for each in view["processes"] if not each["awaySince"]}


@contextmanager
def running(folder, *arguments):
    """Run Python with `arguments` in `folder`, and yield its process id."""
    environment = tied_environment() | {"PYTHONPATH": str(ROOT)}
    with (folder.parent / "by-hand.log").open("ab") as log:
        process = subprocess.Popen(
            [sys.executable, *arguments], cwd=folder, env=environment, stdout=log, stderr=log
        )
    try:
        yield process.pid
    finally:
        process.send_signal(signal.SIGTERM)
        assert process.wait(PATIENCE_S) == 0


def by_hand(cluster, *arguments):
    return running(cluster.data_dir, "-m", "cluster", *arguments, "--config", "cluster.json")


def edit_gateway(cluster, **fields):
    path = cluster.data_dir / "cluster.json"
    config = json.loads(path.read_text())
    config["gateways"][0] |= fields
    path.write_text(json.dumps(config))


def test_the_launcher_separates_the_gateway_and_a_start_by_hand_still_works(tmp_path):
    names = {"master-0", "slave-0", "gateway-0"}
    with RunningCluster(tmp_path / "data", "--slaves", "1", "--gateways", "1") as cluster:
        ports, gateway = (cluster.port, cluster.admin_port), cluster.pid("gateway-0")
        assert set(cluster.names()) == names
        assert Operator(cluster).request("admin_status")
        assert [*map(listener_of, ports)] == [gateway, gateway]
        metrics = requests.get(f"{cluster.url}/metrics", timeout=PATIENCE_S).text
        assert set(re.findall(r'process_up\{.*process="(.*)"', metrics)) == names
        until_gateway_runs_calls(cluster.url)
        cluster.kill("master-0")
        wait_for(lambda: requests.get(f"{cluster.url}/health", timeout=PATIENCE_S).ok, "unhealthy")
        assert cluster.pid("gateway-0") == gateway
    with by_hand(cluster, "master") as master, by_hand(cluster, "slave", "--name", "slave-0"):
        wait_for(lambda: connected(cluster.url) == names, "a process is missing")
        assert [*map(listener_of, ports)] == [master, master]
        assert places_after_a_call(cluster.url) == {"gateway": 0, "sandbox": 1}


def test_with_own_process_the_master_keeps_the_admin_port(tmp_path):
    with RunningCluster(tmp_path / "data", "--slaves", "1", "--gateways", "1") as cluster:
        cluster.stop()
        edit_gateway(cluster, own_process=True)
        cluster.start()
        wait_for(lambda: "gateway-0" in connected(cluster.url), "the master has no gateway")
        assert listener_of(cluster.port) == cluster.pid("gateway-0")
        assert listener_of(cluster.admin_port) == cluster.pid("master-0")


def test_the_advice_for_a_saturated_gateway_adds_a_process(tmp_path):
    (tmp_path / "sitecustomize.py").write_text(SATURATED)
    # A launcher gives its processes a path of its own, so a wrapper adds ours.
    python = tmp_path / "python"
    python.write_text(f'#!/bin/sh\nPYTHONPATH={tmp_path}:$PYTHONPATH exec {sys.executable} "$@"\n')
    python.chmod(0o700)
    program = f"import sys; sys.executable = {str(python)!r}; from cluster.commands.entry import main; main()"
    cluster = RunningCluster(tmp_path / "data")
    cluster.data_dir.mkdir()

    def quarkparsec(*arguments):
        return running(cluster.data_dir, "-c", program, *arguments, "--data-dir", ".")

    def advised(pattern):
        def find():
            return re.search(pattern, " ".join(Operator(cluster).run_script("status")[1].split()))

        wait_for(lambda: connected(cluster.url), "the cluster doesn't start")
        return wait_for(find, f"status doesn't say {pattern}", poll_s=1)[1]

    def until_connected(name, url=cluster.url):
        wait_for(lambda: name in connected(url), f"{name} doesn't run")

    ports = "--port", str(cluster.port), "--admin-port", str(cluster.admin_port)
    with quarkparsec("run", *ports, "--slaves", "1", "--gateways", "1"):
        command = advised("more gateways.* would: gateway-0 had .* `quarkparsec (run .*?)`")
    with quarkparsec(*shlex.split(command)):
        until_connected("gateway-0-1")
    with quarkparsec("run-host"):
        setting = advised("set `(.*?)` for gateway-0 in every host's .* `quarkparsec run-host`")
    edit_gateway(cluster, **json.loads(f"{{{setting}}}"))
    with quarkparsec("run-host"):
        until_connected("gateway-0-2")

    edit_gateway(cluster, processes=1)
    with ExitStack() as processes:
        processes.enter_context(by_hand(cluster, "slave", "--name", "slave-0"))
        processes.enter_context(by_hand(cluster, "master", "--separate-gateway"))
        start = f"import os; os.execv({str(python)!r}, ['python', '-P', '-m', 'cluster', *os.sys.argv[1:]])"
        arguments = "gateway", "--separate-gateway", "--config", "cluster.json"
        processes.enter_context(running(cluster.data_dir, "-c", start, *arguments))
        command, port = advised("`python (-m cluster gateway .*?)`"), free_port()
        arguments = shlex.split(command.replace("PORT", str(port)))
        processes.enter_context(running(cluster.data_dir, *arguments))
        until_connected("slave-0", f"http://127.0.0.1:{port}")
