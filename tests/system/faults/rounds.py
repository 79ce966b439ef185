"""Faults one after the other, while clients read and write: what was lost, and how long each recovery took."""

import math
import sys
import time
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from eth_account.signers.local import LocalAccount

from quarkparsec.root.schedule import CONFIRMATION_MS
from tests.patience import wait_for
from tests.system.faults.killing import check_books, pending_fees, wait_for_progress
from tests.system.processes.crowd import ACCOUNTS, Crowd, Node
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ask, pay

CLIENTS, HASTY = 3, 1
PROBERS: Final = [ACCOUNTS[number] for number in (9, 4, 3, 8)]
"""Accounts of the development chain that no client uses, one on each of the first four shards."""


class Rounds:
    """Rounds of faults in one cluster."""

    def __init__(self, cluster: Node, urls: Sequence[str]) -> None:
        """`urls`: those of all gateways, in the order of their numbers."""
        self.taken_s: Final[dict[str, list[float]]] = {}
        """How long each recovery took, by fault."""
        self._urls: Final = urls
        self.crowd: Final = Crowd(cluster, urls, CLIENTS, hasty=HASTY)
        self.crowd.start()

    def measure(self, fault: str, lost: Collection[str] = ()) -> None:
        """Measure the time until every shard has committed a new payment. Call this when the fault begins.

        `lost` names processes that can't answer now.
        """
        url = next(url for number, url in enumerate(self._urls) if f"gateway-{number}" not in lost)
        with ThreadPoolExecutor(len(PROBERS)) as threads:
            began_s = time.monotonic()
            for payment in [threads.submit(_probe, url, prober) for prober in PROBERS]:
                payment.result()
            self.taken_s.setdefault(fault, []).append(time.monotonic() - began_s)

    def go_on(self) -> None:
        """Wait until every client has got receipts again."""
        wait_for_progress(self.crowd)

    def check(self, data_dir: Path, stop: Callable[[], None]) -> int:
        """Check everything that clients saw, stop the cluster, and replay its chain. Then print the figures.

        Returns the latest block at a time when all replicas worked, well before the stop.
        """
        crowd = self.crowd
        crowd.stop()
        crowd.check_receipts()
        crowd.check_nonces()
        crowd.check_money(pending_fees(data_dir))
        crowd.check_order()
        reached = wait_until_settled(self._urls[0])
        stop()
        check_books(data_dir, whole=True)
        sys.stdout.write(
            f"\n{len(crowd.receipts)} transactions were acknowledged, and none was lost\n"
        )
        for fault, taken_s in self.taken_s.items():
            ordered = sorted(taken_s)
            middle, slow = (ordered[math.ceil(part * len(ordered)) - 1] for part in (0.5, 0.99))
            times = f"{len(ordered):4} times, {middle:6.2f} s p50, {slow:6.2f} s p99"
            sys.stdout.write(f"{fault:50} {times}\n")
        return reached


def wait_until_settled(url: str) -> int:
    """Wait until every replica works, and the chain is at rest. Returns a block from when all worked."""
    wait_for(lambda: _is_healed(url), "some replicas don't work again")
    reached = _head(url)
    wait_for(lambda: _is_at_rest(url), "blocks keep coming")
    return reached


def _head(url: str) -> int:
    return int(ask(JsonRpc(url), "eth_blockNumber"), 16)


def _is_healed(url: str) -> bool:
    """Whether every replica works, so that the audit checks all of them."""
    shards = JsonRpc(url).request("qp_getCluster")["shards"]
    states = {replica["state"] for shard in shards for replica in shard["replicas"]}
    return states == {"leading", "following"}


def _is_at_rest(url: str) -> bool:
    """Whether the quick blocks after the last transaction are over. During those, replicas stop at different ones."""
    before = ask(JsonRpc(url), "eth_getBlockByNumber", "latest", False)
    time.sleep(2 * CONFIRMATION_MS / 1_000)
    # After a burst of transactions, they only begin after a pause.
    return _head(url) == int(before["number"], 16) and not before["transactions"]


def _probe(url: str, prober: LocalAccount) -> None:
    pay(JsonRpc(url), prober, prober.address, 1)
