"""What nearly empty epochs cost a real cluster.

A shard without work takes no part in an epoch. So every shard gets transfers, a little more often than epochs come.

The master has a gateway inside. To tell their times apart, the cluster has two more gateways: one serves the clients,
and one only follows the chain, as the master's own then does.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Final, NamedTuple

import msgspec

from benchmarks.cpu_time import cpu_meter
from benchmarks.local_cluster import (
    HOST,
    LocalCluster,
    connect,
    free_port,
    running_cluster,
    scratch_folder,
    write_genesis,
)
from cluster.commands.loadtest.fees import CAP_OVER_BASE_FEE, TIP, Fees
from cluster.commands.loadtest.placement import receivers
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.workload import TRANSFER_GAS, VALUE, Action, CommonFields, unsigned
from cluster.commands.sending.asking import wait_for_receipt
from cluster.config import Endpoint, GatewayConfig, save_config
from cluster.local.layout import DataDirectory, Options
from cluster.rpc_client import RpcClient
from quarkparsec.codec.quantities import data
from quarkparsec.types import ShardId

SLAVES: Final = ("slave-0", "slave-1")
"""The first has the even shards."""

SERVING: Final = "gateway-1"
FOLLOWING: Final = "gateway-2"

PACE_MS: Final = 200
"""Two cores can keep this pace with 16 shards."""

SENDING_S: Final = 0.9 * PACE_MS / 1_000
RECEIPT_TIMEOUT_S: Final = 60.0


class EpochSample(NamedTuple):
    """Seconds of CPU time per epoch."""

    master: float
    gateway: float
    shard: float
    epochs: int

    def distance_to(self, other: EpochSample) -> EpochSample:
        """The difference to another sample. For two samples of the same load, this is the noise."""
        return EpochSample(
            abs(self.master - other.master),
            abs(self.gateway - other.gateway),
            abs(self.shard - other.shard),
            self.epochs,
        )


@contextmanager
def watched_cluster(shards: int) -> Iterator[LocalCluster]:
    """Run such a cluster. Its URL is that of the serving gateway."""
    with scratch_folder() as folder:
        directory, port = DataDirectory(folder / "data"), free_port()
        genesis = write_genesis(folder, shards)
        config = directory.prepare(Options(genesis, None, len(SLAVES), port, port + 1, None))
        serving = _gateway(SERVING)
        gateways = [*config.gateways, serving, _gateway(FOLLOWING)]
        save_config(directory.config, msgspec.structs.replace(config, gateways=gateways))
        flags = ["--quiet", "--min-epoch-ms", str(PACE_MS)]
        with running_cluster(
            shards, None, *flags, data_dir=directory.path, url=serving.url
        ) as local:
            yield local


def sample_epochs(
    local: LocalCluster, shards: int, steps: Sequence[int], rounds: int
) -> EpochSample:
    """In each round, every shard s pays the shard s + step, for each of the steps."""
    return asyncio.run(_sample(local, _sign(local, shards, steps, rounds + 1), shards))


async def _sample(
    local: LocalCluster, rounds: Sequence[Sequence[Signed]], shards: int
) -> EpochSample:
    async with connect(local.url) as client:
        first = await _send(client, rounds[:1])  # opens the connections, and sets the pace
        spent_s = cpu_meter(local.processes)
        epochs = await _send(client, rounds[1:]) - first
        spent = {name: seconds / epochs for name, seconds in spent_s().items()}
    shard = sum(spent[name] for name in SLAVES) / shards
    return EpochSample(spent["master-0"] - spent[FOLLOWING], spent[FOLLOWING], shard, epochs)


async def _send(client: RpcClient, rounds: Sequence[Sequence[Signed]]) -> int:
    """Send the rounds of transfers. Returns the number of the head once the last one has a receipt."""
    began = time.monotonic()
    for number, signed in enumerate(rounds):
        await asyncio.sleep(max(0.0, began + number * SENDING_S - time.monotonic()))
        await client.all(("eth_sendRawTransaction", [data(each.raw)]) for each in signed)
    await wait_for_receipt(client, rounds[-1][-1].hash, SENDING_S / 5, RECEIPT_TIMEOUT_S)
    return int(await client.call("eth_blockNumber"), 16)


def _sign(
    local: LocalCluster, shards: int, steps: Sequence[int], rounds: int
) -> list[list[Signed]]:
    """Every payment of a round has its own payee, so the work on the state doesn't depend on the steps."""
    common = CommonFields(int(local.call("eth_chainId"), 16), Fees(TIP, CAP_OVER_BASE_FEE * TIP))
    source = random.Random(1)  # noqa: S311 - whom to pay is no secret
    signed: list[list[Signed]] = [[] for _ in range(rounds)]
    for shard, wallet in enumerate(local.payers):
        nonce = int(local.call("eth_getTransactionCount", data(wallet.recipient), "pending"), 16)
        payees = [
            receivers(source, ShardId((shard + step) % shards), shards, 1)[0] for step in steps
        ]
        for index, payee in enumerate(payees * rounds):
            payment = unsigned(Action(payee, TRANSFER_GAS, VALUE), nonce + index, common)
            signed[index // len(steps)].append(wallet.sign(payment))
    return signed


def _gateway(name: str) -> GatewayConfig:
    port = free_port()
    return GatewayConfig(name, HOST, port, Endpoint(HOST, port + 1))
