"""How long a client waits when processes are lost.

A round kills some processes and at once sends a transaction to a shard that they led. The time ends with its receipt.
The launcher is paused meanwhile, so that it doesn't start them again: they are lost, as if their machine were.
"""

import asyncio
import contextlib
import os
import signal
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Final, NamedTuple

import aiohttp

from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.results import console
from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.report import Latency, measure_latency
from cluster.commands.loadtest.signing import DynamicFeeTransaction, Signed
from cluster.configuration.cluster_file import load_config
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable

GWEI: Final = 10**9
POLL_S: Final = 0.005
CALL_TIMEOUT_S: Final = 10.0
TIMEOUT_S: Final = 60.0
"""The time to wait for a receipt, and for all processes to recover after a round."""

View = dict[str, Any]


class Loss(NamedTuple):
    """The processes to kill, and the shard whose recovery is timed."""

    names: Sequence[str]
    shard_id: int


def shard_leader(view: View, number: int) -> Loss:
    """Choose the slave that leads a shard. The round's `number` selects the shard."""
    shard_id = number % len(view["shards"])
    return Loss([view["shards"][shard_id]["slave"]], shard_id)


def leading_master(view: View, number: int) -> Loss:
    """Choose the leading master."""
    return Loss([view["master"]], number % len(view["shards"]))


def whole_host(view: View, _: int) -> Loss:
    """Choose the leading master with the slave, the etcd member and the gateway of its host."""
    host = view["master"].removeprefix("master-")
    names = [f"{kind}-{host}" for kind in ("slave", "master", "etcd", "gateway")]
    led = [number for number, shard in enumerate(view["shards"]) if shard["slave"] == names[0]]
    return Loss(names, led[0])


LOSSES: Final[dict[str, Callable[[View, int], Loss]]] = {
    "a shard's leader": shard_leader,
    "the leading master": leading_master,
    "a host with both": whole_host,
}


def measure_recovery(shards: int, rounds: int) -> dict[str, Latency | None]:
    """Return the time from a loss to the next receipt, for each kind of loss."""
    with running_cluster(shards, None, "--replicas", "3", wait_for_idle=False) as local:
        return asyncio.run(_lose_all(local, rounds))


async def _lose_all(local: LocalCluster, rounds: int) -> dict[str, Latency | None]:
    timeout = aiohttp.ClientTimeout(total=CALL_TIMEOUT_S)
    results = {}
    async with aiohttp.ClientSession(timeout=timeout) as session:
        client = _Client(local, session)
        for kind, choose in LOSSES.items():
            times_ms = []
            for number in range(rounds):
                view = await client.wait_until_healthy()
                times_ms.append(await client.lose(choose(view, number)))
                console.print(f"{kind}: {times_ms[-1]:,.0f} ms", style="dim")
            results[kind] = measure_latency(times_ms)
    return results


class _Client:
    """A wallet that knows all gateways."""

    def __init__(self, local: LocalCluster, session: aiohttp.ClientSession) -> None:
        config = load_config(local.data_dir / "cluster.json")
        self._local: Final = local
        self._gateways: Final = {
            gateway.name: RpcClient(session, f"http://{gateway.host}:{gateway.port}")
            for gateway in config.gateways
        }

    async def wait_until_healthy(self) -> View:
        """Wait until the cluster is healthy, and return its `qp_getCluster`. Raises Unavailable."""
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            with contextlib.suppress(Rejected, Unavailable):
                view: View = await next(iter(self._gateways.values())).call("qp_getCluster")
                if is_healthy(view):
                    return view
            await asyncio.sleep(0.1)
        raise Unavailable(f"the cluster hasn't recovered after {TIMEOUT_S:g} s")

    async def lose(self, loss: Loss) -> float:
        """Kill processes, and pay. Returns the time until the receipt in milliseconds."""
        gateway = next(client for name, client in self._gateways.items() if name not in loss.names)
        payment = await self._sign(gateway, loss.shard_id)
        processes = self._local.processes
        with self._without_launcher():
            began_s = time.perf_counter()
            for name in loss.names:
                os.kill(processes[name], signal.SIGKILL)
            await _pay(gateway, payment)
            return (time.perf_counter() - began_s) * 1_000

    async def _sign(self, gateway: RpcClient, shard_id: int) -> Signed:
        """Sign a payment within the shard `shard_id`."""
        chain_id = int(await gateway.call("eth_chainId"), 16)
        payer = self._local.payers[shard_id]
        nonce = int(
            await gateway.call("eth_getTransactionCount", data(payer.recipient), "latest"), 16
        )
        to = payer.recipient
        return payer.sign(DynamicFeeTransaction(chain_id, nonce, GWEI, 100 * GWEI, 21_000, to, 1))

    @contextmanager
    def _without_launcher(self) -> Iterator[None]:
        os.kill(self._local.pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(self._local.pid, signal.SIGCONT)


async def _pay(gateway: RpcClient, payment: Signed) -> None:
    """Send a transaction, again if it fails, and wait for its receipt. Raises Unavailable."""
    deadline = time.monotonic() + TIMEOUT_S
    is_sent = False
    while time.monotonic() < deadline:
        try:
            if not is_sent:
                await gateway.call("eth_sendRawTransaction", data(payment.raw))
                is_sent = True
            if await gateway.call("eth_getTransactionReceipt", data(payment.hash)):
                return
        except Rejected as refusal:
            if "already known" not in str(refusal):
                raise
            is_sent = True
        except Unavailable:
            pass
        await asyncio.sleep(POLL_S)
    raise Unavailable(f"no receipt after {TIMEOUT_S:g} s")


def is_healthy(view: View) -> bool:
    """Return whether all processes are connected, every replica works, and each shard's first replica leads."""
    return not view["trouble"] and not any(
        [
            *(process["awaySince"] for process in view["processes"]),
            *(shard["trouble"] for shard in view["shards"]),
            *(shard["slave"] != shard["replicas"][0]["name"] for shard in view["shards"]),
            *(
                replica["state"] not in ("leading", "following")
                for shard in view["shards"]
                for replica in shard["replicas"]
            ),
        ]
    )
