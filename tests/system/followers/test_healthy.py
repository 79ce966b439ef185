"""A healthy node works: just after snap sync, with a pruned chain, and behind the manual's balancer."""

import asyncio
import re
import threading
from contextlib import ExitStack, contextmanager
from types import SimpleNamespace

import pytest
import requests

from quarkparsec.jsonrpc.methods.admin import ADMIN_METHODS
from quarkparsec.jsonrpc.methods.table import METHODS
from tests.cluster.free_port import free_port
from tests.jsonrpc.every_method import arguments_of, values_about
from tests.patience import PATIENCE_S, wait_for
from tests.system.followers.clusters import BOB, cluster_in, devnet_with, head_of, log_of, pay_at
from tests.system.followers.sources import changing, source
from tests.system.processes.crowd import ACCOUNTS
from tests.system.processes.history import first_kept
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.payers import sign
from tests.system.processes.running_cluster import ROOT
from tests.system.processes.running_nginx import NAME, SUBSCRIBE, run, serving_site
from tests.system.processes.wallet import rich

pytestmark = pytest.mark.processes

PAGE = (ROOT / "docs/how-to/deploying.md").read_text()
COMMAND, SITE = re.findall(
    r"```\w+\n(.*?)```", PAGE.partition("## Balancing several nodes")[2], re.DOTALL
)
FLAGS = re.sub(r"10\.0\.0\.\d", "127.0.0.1", COMMAND).split()[2:]
USERS = [f"127.0.0.{number}" for number in range(2, 42)]

SENDING = {"eth_sendRawTransaction", "eth_sendRawTransactionSync", "qp_sendRawTransaction"}
NEED_A_SUCCESSION = {"qp_showSuccession"}
NEED_A_WEBSOCKET = {"eth_subscribe", "eth_unsubscribe", "qp_subscribe", "qp_unsubscribe"}


def is_healthy(cluster):
    return requests.get(f"{cluster.url}/health", timeout=PATIENCE_S).ok


def refusals(cluster):
    """The methods of the whole table that fail when they are asked about the latest block, with their errors."""
    rpc, found = JsonRpc(cluster.url), {}
    head = rpc.request("eth_getBlockByNumber", "latest", False)
    values = values_about(int(head["number"], 16), head["hash"], rich().address)
    values["transaction hash"] = (head["transactions"] or [values["transaction hash"]])[0]
    values["nonce"] = rpc.request("eth_getTransactionCount", rich().address)
    methods = {
        name: METHODS[name]
        for name in METHODS.keys() - SENDING - NEED_A_WEBSOCKET - NEED_A_SUCCESSION
    }
    asked = []
    for name, method in methods.items():
        own = values | {"filter id": rpc.request("eth_newFilter", {})}
        own["first block"] = head["number"]
        asked.append((name, arguments_of(method, own)))
        if any(each.name == "block" for each in method.arguments):
            asked += [
                (name, arguments_of(method, own | {"block": tag})) for tag in ("latest", "pending")
            ]
    asked += [
        (f"ots_searchTransactions{end}", [rich().address, 0, 100]) for end in ("Before", "After")
    ]
    asked += [
        ("page_getHistory", []),
        ("admin_getBlocks", [0]),
        ("admin_getLoad", []),
        ("admin_status", []),
    ]
    for name, arguments in asked:
        try:
            (Operator(cluster) if name in ADMIN_METHODS else rpc).request(name, *arguments)
        except Refused as refusal:
            found[name] = refusal.code, refusal.message
    return found


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    """A pruned producer, and a follower that was started before its source was up. The source can be cut off."""
    folder, is_up = tmp_path_factory.mktemp("healthy"), threading.Event()
    flags = *devnet_with(folder), *FLAGS
    producer = cluster_in(folder, "producer", *flags, "--keep-blocks", "32")
    passing_on = changing(producer.url)
    with ExitStack() as running:
        url = running.enter_context(source(lambda it: passing_on(it) if is_up.is_set() else ()))
        follower = cluster_in(folder, "follower", *flags, "--follow", url, "--sync", "snap")
        follower.launch()
        running.callback(follower.stop)
        running.enter_context(producer)
        wait_for(lambda: pay_at(producer, 5) or first_kept(producer) > 5, "nothing is pruned")
        wait_for(
            lambda: "Waiting for a source" in log_of(follower), "it doesn't say that it waits"
        )
        is_up.set()
        follower.wait_until_ready()
        wait_for(lambda: is_healthy(follower), "the follower never is healthy")
        # Other tests add blocks, so this is asked first.
        fresh = SimpleNamespace(
            kept=head_of(follower) + 1 - first_kept(follower), refusals=refusals(follower)
        )
        yield SimpleNamespace(producer=producer, follower=follower, is_up=is_up, fresh=fresh)


@contextmanager
def cut_off(pair):
    pair.is_up.clear()
    try:
        wait_for(lambda: not is_healthy(pair.follower), "the follower stays healthy")
        yield
    finally:
        pair.is_up.set()
        wait_for(lambda: is_healthy(pair.follower), "the follower doesn't recover")


def test_every_method_works_right_after_snap_sync(pair):
    assert pair.fresh.kept <= 1
    assert pair.fresh.refusals == {}


def test_every_method_works_on_a_pruned_producer(pair):
    assert refusals(pair.producer) == {}


def test_every_method_works_on_a_follower_with_a_few_blocks(pair):
    rpc, sender = JsonRpc(pair.follower.url), ACCOUNTS[3]
    for nonce, method in enumerate(sorted(SENDING, key=lambda name: name.endswith("Sync"))):
        arguments = [20_000] if method.endswith("Sync") else []
        assert rpc.request(method, sign(sender, BOB, 1, nonce), *arguments)
    assert refusals(pair.follower) == {}


def test_a_follower_without_a_usable_source_is_syncing(pair):
    with cut_off(pair):
        wait_for(lambda: pair.follower.rpc("eth_syncing"), "it says that it is in sync")
    wait_for(lambda: pair.follower.rpc("eth_syncing") is False, "it never is in sync")


@contextmanager
def balancer(folder, first_port, second_port):
    text = SITE.replace("10.0.0.1:8545", f"127.0.0.1:{first_port}")
    with serving_site(folder, text.replace("10.0.0.2:8545", f"127.0.0.1:{second_port}")) as site:
        yield site


def roles_at(site):
    """The role of the node that answers each user."""
    found = {}

    async def ask(address):
        request = {"jsonrpc": "2.0", "id": 1, "method": "qp_getCluster"}
        async with site.user(address) as user, user.post("/", json=request) as response:
            found[address] = (await response.json())["result"]["network"]["role"]

    async def scene():
        await asyncio.gather(*map(ask, USERS))

    run(scene())
    return found


def test_the_balancer_keeps_each_user_at_one_node_while_that_is_healthy(pair, tmp_path):
    with balancer(tmp_path, pair.producer.port, pair.follower.port) as site:
        usual = roles_at(site)
        assert set(usual.values()) == {"producer", "follower"}
        assert roles_at(site) == usual
        with cut_off(pair):
            assert set(roles_at(site).values()) == {"producer"}
        wait_for(lambda: roles_at(site) == usual, "the users don't return", 0.5)


def test_the_balancer_goes_on_sending_if_no_node_is_healthy(pair, tmp_path):
    with balancer(tmp_path, free_port(), pair.follower.port) as site:
        assert set(roles_at(site).values()) == {"follower"}
        with cut_off(pair):
            assert set(roles_at(site).values()) == {"follower"}


def test_websockets_and_pages_pass_the_balancer_but_not_the_metrics(pair, tmp_path):
    async def scene():
        async with site.user(USERS[0]) as user:
            async with user.ws_connect("/", origin=f"https://{NAME}") as opened:
                await opened.send_json(SUBSCRIBE)
                assert "result" in await opened.receive_json()
            for path, status in (("/", 200), ("/health", 200), ("/metrics", 403)):
                async with user.get(path) as response:
                    assert response.status == status

    with balancer(tmp_path, pair.producer.port, pair.follower.port) as site:
        run(scene())
