"""What subscribers are told, encoded once for all of them."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

import orjson

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.methods.eth.chain import syncing
from quarkparsec.jsonrpc.methods.qp import get_cluster
from quarkparsec.jsonrpc.methods.qp_transactions import get_transaction_status
from quarkparsec.jsonrpc.node import NewArrivals, Node
from quarkparsec.jsonrpc.views.block import header_view
from quarkparsec.jsonrpc.views.transaction import pending_transaction_view
from quarkparsec.types import Hash32

_PROGRESS: Final = frozenset(
    {
        "epoch",
        "supply",
        "feesPending",
        "sweptPercent",
        "processes",
        "survives",
        "autopilot",
        "replicas",
        "starving",
        "lag",
        "unfinalizedBytes",
        "block",
    }
)
"""Fields of qp_getCluster's answer that change all the time."""

_FINAL_STAGES: Final = frozenset({"committed", "refused"})


def head_report(block: RootBlock) -> bytes:
    """A block's header."""
    return orjson.dumps(header_view(block.header))


def incoming_views(new: NewArrivals, *, full: bool) -> list[Any]:
    """The hash of each transaction that the pools have accepted, or the whole transaction."""
    if not full:
        return [data(keccak(raw)) for raw, _ in new.entries]
    return [
        pending_transaction_view(decode_transaction(raw, sender)) for raw, sender in new.entries
    ]


class Report(NamedTuple):
    """How something is at present."""

    encoded: bytes
    is_final: bool = False
    """Whether it won't change any more."""


async def course_report(node: Node, transaction_hash: Hash32) -> Report:
    """The present stage of a transaction."""
    status = await get_transaction_status(node, transaction_hash)
    is_final = status is not None and status["stage"] in _FINAL_STAGES
    return Report(orjson.dumps(status), is_final)


async def syncing_report(node: Node) -> Report:
    """What eth_syncing says, in the form of geth's subscription."""
    status = await syncing(node)
    return Report(orjson.dumps(status and {"syncing": True, "status": status}))


async def cluster_report(node: Node) -> Report:
    """The shards, slaves and sources, without what changes all the time."""
    view = _without_progress(await get_cluster(node))
    view["shards"] = [_without_progress(shard) for shard in view["shards"]]
    network = view["network"] = _without_progress(view["network"])
    network["sources"] = [_without_progress(source) for source in network["sources"]]
    return Report(orjson.dumps(view))


def _without_progress(view: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in view.items() if name not in _PROGRESS}
