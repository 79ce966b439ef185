"""Pays at the hosts of the guide, and waits for what they say."""

import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from typing import Any

from web3 import HTTPProvider, Web3
from web3.exceptions import Web3Exception

from tests.patience import wait_for
from tests.system.hosts.guide import Guide
from tests.system.hosts.running_hosts import url, view, wait_until_whole
from tests.system.processes.web3_wallets import ALICE, CAROL, FEES, send

PAYMENTS_MAX = 2_000


def web3(host: int) -> Any:
    return Web3(HTTPProvider(url(host)))


def pay(host: int) -> Any:
    """Pay from the account that the guide gives money to. Returns the receipt."""
    return send(web3(host), CAROL, to=ALICE.address, value=1, **FEES)


def try_to_pay(host: int) -> Any:
    """The receipt of a payment; None while the cluster recovers from a loss."""
    with suppress(Web3Exception, OSError):
        return pay(host)
    return None


def wait_until_paid(host: int) -> None:
    wait_for(lambda: try_to_pay(host), f"host {host} gives no receipt")


@contextmanager
def payments(host: int) -> Iterator[list[Any]]:
    """Pay again and again meanwhile. Yields the receipts."""
    receipts: list[Any] = []
    stop = threading.Event()

    def keep_paying() -> None:
        for _ in range(PAYMENTS_MAX):
            if stop.wait(0.1):
                return
            receipts.extend(filter(None, [try_to_pay(host)]))

    with ThreadPoolExecutor(1) as thread:
        paying = thread.submit(keep_paying)
        try:
            wait_for(lambda: receipts, "no payment succeeds")
            yield receipts
        finally:
            stop.set()
        paying.result()


def wait_to_hear(guide: Guide, host: int, words: str) -> None:
    wait_for(lambda: words in guide.said(host), f"host {host} doesn't say '{words}'")


def wait_until_repaired(guide: Guide, slaves: int, hosts: Sequence[int]) -> None:
    """Wait until these hosts have seen every process, and every replica works."""

    def is_repaired() -> bool:
        found = view(hosts[0]) or {"shards": [], "processes": []}
        states = {replica["state"] for shard in found["shards"] for replica in shard["replicas"]}
        is_away = any(each["awaySince"] for each in found["processes"])
        return states == {"leading", "following"} and not is_away

    for host in hosts:
        wait_to_hear(guide, host, "JSON-RPC")
    wait_until_whole(slaves, hosts)
    wait_for(is_repaired, "a process or a replica is still missing")
