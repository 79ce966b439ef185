"""The contents of notifications, encoded once for all subscribers, and their WebSocket frames."""

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Any, Final, NamedTuple

import orjson

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.limits import FRAGMENT_BYTES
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

_TEXT: Final = 0x1
_CONTINUATION: Final = 0x0
_FINAL: Final = 0x80

_SHORT_MAX: Final = 125
_LENGTH_16: Final = 126
_LENGTH_64: Final = 127


def head_report(block: RootBlock) -> bytes:
    """Encode the header of `block` for a "newHeads" notification."""
    return orjson.dumps(header_view(block.header))


def incoming_views(new: NewArrivals, *, full: bool) -> list[Any]:
    """Return the hash of each `new` transaction, or with `full` the whole transaction."""
    if not full:
        return [data(keccak(raw)) for raw, _ in new.entries]
    return [
        pending_transaction_view(decode_transaction(raw, sender)) for raw, sender in new.entries
    ]


class Report(NamedTuple):
    """The encoded current state of something that subscribers watch."""

    encoded: bytes
    is_final: bool = False
    """Whether it won't change any more."""


async def progress_report(node: Node, transaction_hash: Hash32) -> Report:
    """Report the current stage of a transaction."""
    status = await get_transaction_status(node, transaction_hash)
    is_final = status is not None and status["stage"] in _FINAL_STAGES
    return Report(orjson.dumps(status), is_final)


async def syncing_report(node: Node) -> Report:
    """Report the result of eth_syncing, in the form of geth's subscription."""
    status = await syncing(node)
    return Report(orjson.dumps(status and {"syncing": True, "status": status}))


async def cluster_report(node: Node) -> Report:
    """Report the shards, slaves and sources, without the fields that change all the time."""
    view = _without_progress(await get_cluster(node))
    view["shards"] = [_without_progress(shard) for shard in view["shards"]]
    network = view["network"] = _without_progress(view["network"])
    network["sources"] = [_without_progress(source) for source in network["sources"]]
    return Report(orjson.dumps(view))


def _without_progress(view: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in view.items() if name not in _PROGRESS}


def notifications(namespace: str, subscription_id: str, results: Iterable[bytes]) -> bytes:
    """Return the WebSocket frames (RFC 6455, section 5.2) that notify one subscription of encoded `results`, in
    order.

    A server's frames aren't masked, so a frame is a short head and the text. Hundreds of clients may wait for
    thousands of transactions a second, so the frames of one client are made together.
    """
    opening = (
        b'{"jsonrpc":"2.0","method":"%b_subscription","params":{"subscription":"%b","result":'
        % (namespace.encode(), subscription_id.encode())
    )
    closing = b"}}"
    frames = []
    for size, same_size in groupby(results, len):
        start = _head(_TEXT | _FINAL, len(opening) + size + len(closing)) + opening
        frames += [start, (closing + start).join(same_size), closing]
    return b"".join(frames)


def message(text: bytes, *, is_first: bool = True, is_last: bool = True) -> Iterator[bytes]:
    """Yield the frames of the message `text`, or of a part of one. A long one has several, so that pings can pass
    between them.
    """
    kind = _TEXT if is_first else _CONTINUATION
    for start in range(0, len(text), FRAGMENT_BYTES):
        piece = text[start : start + FRAGMENT_BYTES]
        final = _FINAL if is_last and start + FRAGMENT_BYTES >= len(text) else 0
        yield _head(kind | final, len(piece)) + piece
        kind = _CONTINUATION


def _head(first_byte: int, size: int) -> bytes:
    if size <= _SHORT_MAX:
        return bytes((first_byte, size))
    if size < 2**16:
        return bytes((first_byte, _LENGTH_16)) + size.to_bytes(2, "big")
    return bytes((first_byte, _LENGTH_64)) + size.to_bytes(8, "big")
