"""Three gateway processes behind one port behave like a single gateway."""

import http.client
import json
import os
import signal
import socket
import subprocess
import sys
from contextlib import closing, contextmanager
from itertools import cycle

import psutil
import pytest
import requests

from quarkparsec.chain.creation import create_address
from quarkparsec.jsonrpc.limits import SYNC_WAIT_MS_MAX
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.history import new_genesis
from tests.system.processes.json_rpc import Refused
from tests.system.processes.listener import listening
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import ROOT, RunningCluster
from tests.system.processes.wallet import recipient, somebody, spelled
from tests.system.processes.web3_wallets import ALICE, BOB, CAROL, FEES, counter_code, word

pytestmark = pytest.mark.processes

NAMES = ["gateway-0", "gateway-0-1", "gateway-0-2"]
CHAIN_ID = 77_077


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("cluster")
    flags = "--chain-id", str(CHAIN_ID), "--faucet", "--base", "devnet", "--keep-accounts"
    genesis = new_genesis(folder / "chain.json", "--shards", "4", *flags)
    with RunningCluster(folder / "data", "--genesis", genesis, "--gateways", "3") as running:
        yield running


class Client:
    """One connection, and so one process."""

    def __init__(self, cluster):
        self.http = http.client.HTTPConnection("127.0.0.1", cluster.port, timeout=PATIENCE_S)
        self.ask("eth_chainId")

    def ask(self, method, *params):
        call = {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}
        self.http.request("POST", "/", json.dumps(call), {"Content-Type": "application/json"})
        answer = json.load(self.http.getresponse())
        if "error" in answer:
            raise Refused(answer["error"]["code"], answer["error"]["message"])
        return answer["result"]

    def get(self, path):
        self.http.request("GET", path)
        response = self.http.getresponse()
        return response.status, response.read().decode()

    def is_served_by(self, pid):
        own = self.http.sock.getsockname()
        return any(each.raddr == own for each in psutil.Process(pid).net_connections())

    def nonce(self, account, block="pending"):
        return int(self.ask("eth_getTransactionCount", account.address, block), 16)


@contextmanager
def at_each_process(cluster, names=NAMES):
    """A client for each of these processes."""
    opened = []

    def served_by(name):
        opened.append(Client(cluster))
        return next((each for each in opened if each.is_served_by(cluster.pid(name))), None)

    try:
        yield [wait_for(lambda n=name: served_by(n), f"{name} accepts nothing") for name in names]
    finally:
        for each in opened:
            each.http.close()


@pytest.fixture
def clients(cluster):
    wait_for(lambda: present(cluster) == NAMES, "a gateway is away")
    with at_each_process(cluster) as found:
        yield found


def present(cluster):
    processes = cluster.rpc("qp_getCluster")["processes"]
    return [one["name"] for one in processes if one["kind"] == "gateway" and not one["awaySince"]]


def signed(account, nonce, **fields):
    fields = {"gas": 500_000, "nonce": nonce, "chainId": CHAIN_ID, **FEES, **fields}
    return "0x" + bytes(account.sign_transaction(fields).raw_transaction).hex()


def pay(client, to=BOB.address):
    raw = signed(ALICE, client.nonce(ALICE), to=to, value=1)
    return client.ask("eth_sendRawTransactionSync", raw, SYNC_WAIT_MS_MAX)


def test_what_one_process_has_acknowledged_is_read_at_once_at_the_others(clients):
    payee = somebody("reader", 3).address
    for paid in range(1, 31):
        writer, *readers = clients[paid % 3 :] + clients[: paid % 3]
        receipt = pay(writer, payee)
        for reader in readers:
            assert reader.ask("eth_getBalance", payee, "latest") == hex(paid)
            assert reader.ask("eth_getTransactionReceipt", receipt["transactionHash"]) == receipt


def test_a_pending_nonce_counts_what_was_sent_to_any_process(clients):
    first = clients[0].nonce(BOB)
    for nonce, client in zip(range(first, first + 12), cycle(clients)):
        assert client.nonce(BOB) == nonce
        client.ask("eth_sendRawTransaction", signed(BOB, nonce, to=ALICE.address))


def test_a_contract_is_called_through_another_process_before_a_block_has_it(clients):
    first, second, third = clients
    nonce = first.nonce(CAROL)
    contract = spelled(create_address(recipient(CAROL), nonce))
    # The call waits for its nonce, so it is admitted before the creation.
    call = second.ask(
        "eth_sendRawTransaction", signed(CAROL, nonce + 1, to=contract, data=word(42))
    )
    first.ask("eth_sendRawTransaction", signed(CAROL, nonce, data=counter_code()))
    wait_for(lambda: third.ask("eth_getTransactionReceipt", call), "the call has no receipt")
    assert first.ask("eth_call", {"to": contract}, "latest") == "0x" + word(42).hex()


def test_a_filter_reports_each_block_once_whichever_process_is_polled(clients):
    name = clients[0].ask("eth_newBlockFilter")
    polled, paid = [], []
    for index in range(6):
        paid.append(pay(clients[index % 3])["blockHash"])
        polled += clients[(index + 1) % 3].ask("eth_getFilterChanges", name)
    assert [each for each in polled if each in paid] == paid
    assert clients[1].ask("eth_uninstallFilter", name)
    with pytest.raises(Refused, match="filter not found"):
        clients[2].ask("eth_getFilterChanges", name)


def test_a_subscriber_hears_of_what_was_sent_to_any_process(cluster, clients):
    with listening(cluster.url) as listener:
        heads, pending = listener.subscribe(
            ("eth_subscribe", ["newHeads"]), ("eth_subscribe", ["newPendingTransactions"])
        )
        receipts = [pay(client) for client in clients]
        hashes, blocks = (
            {one[key] for one in receipts} for key in ("transactionHash", "blockHash")
        )
        wait_for(lambda: hashes <= set(pending), "a transaction wasn't reported")
        wait_for(lambda: blocks <= {one["hash"] for one in heads}, "a block wasn't reported")


def test_all_processes_have_one_faucet(clients):
    askers = [somebody(f"asker {index}", index).address for index in range(3)]
    for client, asker in zip(clients, askers, strict=True):
        assert client.ask("page_requestFunds", asker)["status"] == "0x1"
    for client in clients:
        for asker in askers:
            with pytest.raises(Refused, match="this address has already been funded") as refused:
                client.ask("page_requestFunds", asker)
            assert refused.value.code == -32005


def test_the_faucet_takes_no_relayed_request_without_the_token(cluster, clients):
    call = {"jsonrpc": "2.0", "id": 1, "method": "page_requestFunds", "params": [BOB.address, "a"]}
    url = f"http://127.0.0.1:{cluster.admin_port}/faucet"
    assert requests.post(url, json=call, timeout=PATIENCE_S).status_code == 401


def test_health_metrics_and_status_show_all_processes(cluster, clients):
    counted = [f'rpc_requests_total{{method="eth_chainId",process="{name}"}}' for name in NAMES]
    up = [f'process_up{{kind="gateway",process="{name}"}} 1.0' for name in NAMES]
    for client in clients:
        wait_for(lambda c=client: c.get("/health") == (200, "ok\n"), "it isn't healthy")
        wait_for(
            lambda c=client: all(line in c.get("/metrics")[1] for line in counted + up),
            "a process is missing from the metrics",
        )
    assert ", ".join(NAMES) in Operator(cluster).run_script("status")[1]


@pytest.mark.parametrize("name", NAMES[:2])
def test_the_port_answers_while_a_process_is_dead_and_the_launcher_restarts_it(
    cluster, clients, name
):
    before = cluster.pid(name)
    with cluster.launcher_paused():
        os.kill(before, signal.SIGKILL)
        wait_for(lambda: psutil.Process(before).status() == psutil.STATUS_ZOMBIE, "it lives")
        for _ in range(6):
            client = Client(cluster)
            with closing(client.http):
                assert pay(client)["status"] == "0x1"
        wait_for(lambda: name not in present(cluster), "the status doesn't miss it")
    wait_for(lambda: cluster.pid(name) not in (0, before), "it wasn't restarted")
    with at_each_process(cluster, [name]) as (client,):
        assert pay(client)["status"] == "0x1"


def test_a_connection_waits_while_all_processes_are_restarted(cluster, clients):
    with cluster.launcher_paused():
        for name in NAMES:
            process = psutil.Process(cluster.pid(name))
            process.kill()
            wait_for(lambda p=process: p.status() == psutil.STATUS_ZOMBIE, "it lives")
        waiting = socket.create_connection(("127.0.0.1", cluster.port), PATIENCE_S)
        waiting.sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
    with waiting:
        assert waiting.recv(100).startswith(b"HTTP/1.1 200")


def test_connections_outlive_the_master(cluster, clients):
    cluster.kill("master-0")
    wait_for(lambda: all(each.get("/health")[0] == 200 for each in clients), "it isn't healthy")
    wait_for(lambda: present(cluster) == NAMES, "a gateway is away")
    for client in clients:
        assert pay(client)["status"] == "0x1"


def test_a_follower_of_one_process_is_a_peer_at_all(cluster, clients, tmp_path):
    flags = "--follow", cluster.url, "--slaves", "1", "--gateways", "2"
    flags += "--genesis", str(cluster.data_dir / "genesis.json")
    with (
        RunningCluster(tmp_path / "data", *flags) as follower,
        at_each_process(follower, NAMES[:2]) as (writer, reader),
    ):
        wait_for(lambda: writer.ask("net_peerCount") == "0x1", "the follower has no source")
        head = int(clients[0].ask("eth_blockNumber"), 16)
        wait_for(lambda: int(writer.ask("eth_blockNumber"), 16) >= head, "it doesn't catch up")
        receipt = pay(writer)
        assert reader.ask("eth_getTransactionReceipt", receipt["transactionHash"]) == receipt
        wait_for(
            lambda: all(each.ask("net_peerCount") == "0x1" for each in clients),
            "a process doesn't count the follower",
        )


def test_nobody_else_can_listen_on_the_port(cluster):
    with pytest.raises(OSError, match="already in use"):
        socket.create_server(("127.0.0.1", cluster.port), reuse_port=True)


def test_a_process_that_is_started_by_hand_says_what_to_do(cluster):
    command = [sys.executable, "-m", "cluster", "gateway", "--name", NAMES[1]]
    command += ["--config", cluster.data_dir / "cluster.json"]
    ended = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_S)
    assert ended.returncode == 1
    assert "gateway-0 has 3 processes, which get their port from" in ended.stdout


def test_a_new_cluster_is_made_for_its_cores_and_keeps_its_layout(tmp_path, monkeypatch):
    monkeypatch.setenv("QUARKPARSEC_CORES", "16")
    cluster, console = (
        RunningCluster(tmp_path / "data", "--shards", "2"),
        tmp_path / "launcher.log",
    )
    layout = [*NAMES, "gateway-0-3", "master-0", "slave-0", "slave-1"]
    with cluster:
        wait_for(lambda: "4 processes behind that port" in console.read_text(), "no banner")
        assert "A new cluster: 2 slaves and 4 gateways, on 16 cores" in console.read_text()
        assert "start a new chain with --shards 8" in console.read_text()
        assert cluster.names() == layout
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", cluster.port))
    assert "keeps its processes" not in console.read_text()
    with RunningCluster(tmp_path / "data", "--cores", "1") as cluster:
        wait_for(lambda: present(cluster) == layout[:4], "a gateway is missing")
    assert "--cores is for a new cluster; this one keeps its processes" in console.read_text()
    assert console.read_text().count("A new cluster") == 1
