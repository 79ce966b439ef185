"""Runs scenes with a gateway's node in a new cluster, and sends payments through it."""

from collections.abc import Awaitable, Callable
from pathlib import Path

from cluster.gateway.cluster_node import ClusterNode
from quarkparsec.types import Hash32
from tests.cluster.one_loop import ALICE, BOB, make_identity, running, transfer
from tests.cluster.steady_loop import run_steadily


def ask(folder: Path, scene: Callable[[ClusterNode], Awaitable[None]]) -> None:
    """Run a scene with the node of a new cluster."""

    async def run() -> None:
        identity = make_identity(folder)
        async with running(identity) as (router, admission):
            await scene(ClusterNode(identity, router, admission, "test"))

    run_steadily(run())


HOME, OTHER = "192.0.2.1", "192.0.2.2"
ENDLESS_MS = 10**9


async def send(node: ClusterNode, nonce: int = 0) -> Hash32:
    """Send a payment of Alice's, and return its hash."""
    (sent,) = await node.submit([transfer(ALICE, BOB, nonce)])
    assert not isinstance(sent, Exception)
    return sent.transaction_hash
