"""How long wallets wait while a chain goes from one machine to three hosts."""

from __future__ import annotations

import asyncio
import shutil
import statistics
import subprocess
import time
from contextlib import suppress
from typing import Final

from benchmarks.distant.command import COMMAND, HOSTS, finish, wait_until_healthy
from benchmarks.distant.namespaces import TIMEOUT_S, Network, address
from benchmarks.local_cluster import scratch_folder
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark
from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.command import funded_wallets
from cluster.commands.loadtest.signing import DynamicFeeTransaction
from cluster.configuration.genesis_file import DEVNET_CHAIN_ID
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable

OLD: Final = HOSTS + 1
"""The number of the single machine."""
POLL_S: Final = 0.02


@benchmark("handover")
@count_option("--payments", 10, "payments before the handover, and after it")
def handover(results: Results, payments: int) -> None:
    """Hand a chain over from one machine to three hosts, while a wallet makes one payment after the other.

    The machines are network namespaces of this one, so this needs root, and also ip and etcd.
    """
    hosts = range(1, HOSTS + 1)
    with (
        scratch_folder() as folder,
        Network(OLD) as network,
        (output := folder / "output").open("wb") as log,
    ):

        def start(host: int, words: str) -> subprocess.Popen[bytes]:
            command = *COMMAND, *words.split(), "--data-dir", address(host)
            return network.run(host, command, cwd=folder, stdout=log, stderr=log)

        start(OLD, f"run --host {address(OLD)}")
        new = f"new-cluster --genesis devnet --follow http://{address(OLD)}:8545"
        finish(start(1, " ".join([new, *map(address, hosts)])), output)
        for host in hosts[1:]:
            shutil.copytree(folder / address(1), folder / address(host))
        for host in hosts:
            start(host, "run-host --etcd")
        gateway = wait_until_healthy(output)
        gateway.run(_pay)  # the follower may not have reached its source yet
        before = [gateway.run(_pay) for _ in range(payments)]
        handing, during = start(OLD, f"handover --yes {gateway.url}"), []
        while handing.poll() is None:
            during.append(gateway.run(_pay))
        finish(handing, output)
        during.append(gateway.run(_pay))
        after = [gateway.run(_pay) for _ in range(payments)]
    waits = {"before the handover": before, "during it": during, "after it": after}
    results.saved["handover"] = waits
    rows = [(when, statistics.median(waits_ms), max(waits_ms)) for when, waits_ms in waits.items()]
    results.show("the wait for a receipt at a new host", ("", "p50, ms", "longest, ms"), rows)


async def _pay(client: RpcClient) -> float:
    """Make one payment, and send it again while it is refused. Returns the milliseconds until its receipt."""
    wallet, began_s = funded_wallets()[0], time.monotonic()
    nonce = int(await client.call("eth_getTransactionCount", data(wallet.recipient), "latest"), 16)
    price = 2 * int(await client.call("eth_gasPrice"), 16)
    payment = DynamicFeeTransaction(
        DEVNET_CHAIN_ID, nonce, price, price, 21_000, wallet.recipient, 1
    )
    signed, is_sent = wallet.sign(payment), False
    while time.monotonic() < began_s + TIMEOUT_S:
        with suppress(Rejected, Unavailable):
            if await client.call("eth_getTransactionReceipt", data(signed.hash)):
                return 1000 * (time.monotonic() - began_s)
            is_sent = is_sent or bool(
                await client.call("eth_sendRawTransaction", data(signed.raw))
            )
        await asyncio.sleep(POLL_S)
    raise Unavailable(f"payment {nonce} got no receipt")
