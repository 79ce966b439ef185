"""What the public port answers to GET: a page that says what this is, and whether the cluster works.

`/health` is for load balancers and container managers: 200 if the chain commits new blocks and every shard takes
part, and otherwise 503 with the reason. A follower must also have a source, and keep up with it. No client may be
able to make it fail. So a transaction that starves is only a warning, unless no blocks come either.
"""

from typing import Final, NamedTuple

from quarkparsec.codec.quantities import data
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.node import ClusterView, Node


class Page(NamedTuple):
    """An HTTP status and a text."""

    status: int
    text: str


_WELCOME: Final = """\
{version}

This is a JSON-RPC server for Ethereum wallets and tools. Its chain id is {chain_id}.
Add this URL to your wallet as a network, or ask for the latest block:

    curl {url} -H 'Content-Type: application/json' \\
      -d '{{"jsonrpc": "2.0", "id": 1, "method": "eth_blockNumber"}}'

{url}health says whether the cluster works.
"""


def page(node: Node, path: str, host: str, scheme: str = "http") -> Page:
    """Return the page at `path`. `host` is the request's Host header."""
    if path == "/health":
        trouble = _why_unhealthy(node)
        return Page(503, f"{trouble}\n") if trouble else Page(200, f"ok\n{_warnings(node)}")
    if path == "/":
        url = f"{scheme}://{host}/"
        return Page(
            200, _WELCOME.format(version=node.client_version, chain_id=node.chain_id, url=url)
        )
    return Page(404, "not found: try / or /health; JSON-RPC is a POST to / or /key/<shard key>\n")


def _warnings(node: Node) -> str:
    """Return warning lines about a distrusted clock and a starving transaction. The node still works, so a balancer
    must keep it.
    """
    view = node.cluster_view()
    found = view.clock_warning, _starvation(view, is_stalled=False)
    return "".join([f"warning: {words}\n" for words in found if words])


def _starvation(view: ClusterView, *, is_stalled: bool) -> str | None:
    """Describe the first starving transaction of a shard that `is_stalled`, or of one that isn't. Return None if
    there is none.
    """
    starved = (
        f"shard {shard.shard_id}: transaction {data(starving.transaction_hash)} could run, "
        f"but has waited for {starving.waited_s} s"
        for shard in view.shards
        if (starving := view.starving(shard.shard_id)) and starving.is_stalled == is_stalled
    )
    return next(starved, None)


def _why_unhealthy(node: Node) -> str | None:
    """Return the reason why `node` is unhealthy, or None if it is healthy."""
    try:
        head = node.head().number
        view = node.cluster_view()
    except Unavailable as error:
        return str(error)
    shards = (f"shard {shard.shard_id}: {shard.trouble}" for shard in view.shards if shard.trouble)
    network = view.network
    behind = ""
    if network.is_syncing and head < network.highest:
        behind = f"this follower is catching up: block {head} of {network.highest}"
    elif network.is_syncing:
        behind = f"this follower is at block {head}, and its source is catching up"
    # If nobody can follow a producer, its members can finalize nothing.
    following = network.trouble or behind if network.follows or network.certification else ""
    return (
        view.trouble or next(shards, "") or _starvation(view, is_stalled=True) or following or None
    )
