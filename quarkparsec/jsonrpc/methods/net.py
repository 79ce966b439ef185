"""net_*: the network. A cluster's peers are other clusters."""

from typing import Final

from quarkparsec.codec.quantities import quantity
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.node import Node


async def version(node: Node) -> str:
    """The network id, which is the chain id in decimal."""
    return str(node.chain_id)


async def listening(_node: Node) -> bool:
    """Always true."""
    return True


async def peer_count(node: Node) -> str:
    """The number of other clusters: the sources that answer, and the followers of this gateway."""
    view = node.cluster_view()
    return quantity(
        view.follower_count + sum(not source.trouble for source in view.network.sources)
    )


METHODS: Final = (
    Method("net_version", version, (), Cost.MEMORY),
    Method("net_listening", listening, (), Cost.MEMORY),
    Method("net_peerCount", peer_count, (), Cost.MEMORY),
)
