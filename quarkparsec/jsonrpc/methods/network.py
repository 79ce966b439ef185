"""qp_*: what other clusters ask for, to follow the chain or to check it. Bytes are in Base64, which is shorter."""

from base64 import b64encode
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.rules import upgrade_advice
from quarkparsec.chain.signed import BlockSignature
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput, Rejected, Unavailable, answer_of
from quarkparsec.jsonrpc.answers.network import SignedBlocks, StateRows
from quarkparsec.jsonrpc.arguments.argument import REQUIRED, Argument
from quarkparsec.jsonrpc.arguments.network import (
    parse_base64,
    parse_number,
    parse_place,
    parse_short_bytes,
)
from quarkparsec.jsonrpc.limits import BATCH_PART_BYTES, SYNC_WAIT_MS_MAX
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import RpcError, as_rpc_error, invalid_params
from quarkparsec.limits import RANGE_BLOCKS_MAX
from quarkparsec.network.range_assembly import read_roots, without_bodies
from quarkparsec.network.snap_sync import pack_rows
from quarkparsec.network.sources import nearest, read_introduction
from quarkparsec.shard.queries.network import ReadStatePage
from quarkparsec.shard.queries.state_pages import StatePage, merged_page
from quarkparsec.state.tables import STORAGE
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.network import (
    ReadLandmarks,
    ReadSuccessions,
    ReadTenure,
    ShowSuccession,
    Successions,
    TenureProof,
    Witness,
)
from quarkparsec.wire.queries import Encoded

_WITHOUT_BLOCKS: Final = (
    *("admin_", "net_", "rpc", "web3_"),
    *("eth_blockNumber", "eth_chainId", "eth_syncing", "eth_unsubscribe"),
    *(
        "qp_exchangeAttestations",
        "qp_getCluster",
        "qp_getSignedBlocks",
        "qp_getTenure",
        "qp_showSuccession",
    ),
)
"""The prefixes of the methods that a cluster with orphaned blocks still answers."""


async def get_signed_blocks(
    node: Node,
    client: Client,
    first: int,
    count: int,
    known: bytes,
    wait_ms: int,
    offset: int,
    follower: bytes,
) -> dict[str, Any]:
    """Signed blocks with their bodies, from a number on, for a follower. If there is none yet, the answer waits."""
    name, revision = read_introduction(follower)
    if name:
        node.network.record_follower(name)
    head, count = int(node.last_seen_head().number), min(count, RANGE_BLOCKS_MAX)
    status = node.network.status
    if status.hides_blocks:
        head, count, known, revision = 0, 0, b"", None
    if count and head - first > Cost.BLOCK:
        client.pay(Cost.TRACE)
    packed = await _conflicting_block(node, client, BlockSignature.decode(known)) if known else b""
    is_other = bool(packed)
    if count and not is_other:
        wait_ms = min(wait_ms, SYNC_WAIT_MS_MAX) if client.may_wait else 0
        packed = await node.network.packed_range(
            max(1, first), count, client.network_address, wait_ms
        )
        head = node.last_seen_head().number if packed else min(head, first - 1)
    if revision is not None and not is_other:
        await _check_revision(node, Epoch(first), revision)
    hops, tenure = _hops(node), node.network.status.tenure
    return SignedBlocks(
        genesis_hash=data(node.network.genesis.hash),
        head=max(0, head),
        hops=hops,
        is_other=is_other,
        size=len(packed),
        syncing=node.network.status.is_syncing,
        batch=_base64(packed[offset : offset + BATCH_PART_BYTES]),
        tenure=data(tenure.last_hash) if tenure else None,
    ).view()


async def get_tenure(node: Node, known: bytes) -> list[str]:
    """Some of the signed root blocks that prove the highest tenure, after the one with a hash or from the first."""
    found = answer_of("the master", await node.network.ask_master(ReadTenure(known)), TenureProof)
    return list(map(_base64, found.successions))


async def show_succession(node: Node, packed: bytes) -> bool:
    """Show a signed root block that changes the producer. The node stores it if it proves a higher tenure."""
    await node.network.ask_master(ShowSuccession(packed))
    return True


async def get_signed_root(node: Node, number: int) -> str | None:
    """A root block with those after it up to a signature, for a light client; null if no signature covers it yet."""
    return _base64(without_bodies(await read_roots(node.network, max(1, number), 1))) or None


async def get_producers(node: Node, after: int) -> list[str]:
    """Some of the signed root blocks after a number that change the producer or the owner."""
    found = answer_of(
        "the master", await node.network.ask_master(ReadSuccessions(after)), Successions
    )
    return [_base64(without_bodies(block)) for block in found.blocks]


async def get_landmarks(node: Node, pivot: int, first: int) -> Any:
    """A page of the root blocks that snap sync needs, signed by the producer. With pivot 0, it chooses one."""
    if node.upstream is not None:
        return await node.upstream.relay("qp_getLandmarks", pivot, first)
    found = answer_of(
        "the master", await node.network.ask_master(ReadLandmarks(pivot, first)), Encoded
    )
    return _base64(found.value)


async def get_state(node: Node, number: int, shard_id: int, start: bytes) -> dict[str, str]:
    """A page of a shard's accounts, codes and storage after a block, from a key on, for snap sync."""
    if number > node.last_seen_head().number:
        raise Unavailable(f"this node doesn't have block {number} yet")
    (block,) = await node.root_blocks([Epoch(number)])
    if shard_id >= block.shard_count:
        raise invalid_params(f"no such shard: there are {block.shard_count}")
    rows, rest = await _state_page(node, block, ShardId(shard_id), start)
    packed = await node.render_view(len(rows), lambda: _base64(pack_rows(rows)))
    return StateRows(packed, data(rest)).view()


async def get_arrivals(node: Node, after: Mapping[str, int]) -> dict[str, Any]:
    """The transactions that the pools have accepted since the place in the last answer, for a follower's clients."""
    found = await node.arrivals(after)
    return {"transactions": [_base64(raw) for raw, _ in found.entries], "place": dict(found.place)}


def lost_blocks_error(node: Node, method: str) -> RpcError | None:
    """Return the error for `method` if it could expose an orphaned block of this cluster or its state, or else
    None.
    """
    status = node.network.status
    if not status.hides_blocks or method.startswith(_WITHOUT_BLOCKS):
        return None
    return as_rpc_error(Rejected(status.trouble), node.first_kept)


async def _state_page(node: Node, block: RootBlock, shard_id: ShardId, start: bytes) -> StatePage:
    """Read a page of a shard's state after `block`, from the key `start` on.

    After a split, a shard still has its former accounts and codes, but the storage is merged from all its
    descendants.
    """
    then, now = block.shard_count, node.last_seen_head().shard_count
    pages = [await node.request(ReadStatePage(shard_id, block.number, then, start))]
    if now != then and not b"" < pages[0][1] <= STORAGE:
        parts, first = map(ShardId, range(shard_id + then, now, then)), max(start, STORAGE)
        pages += await node.request_all(
            [ReadStatePage(child, block.number, then, first) for child in parts]
        )
    if node.last_seen_head().shard_count != now:
        raise Unavailable("the shards are being split; try again in a moment")
    return merged_page(pages)


async def _conflicting_block(node: Node, client: Client, known: BlockSignature) -> bytes:
    """Return this node's signed block if it conflicts with the follower's `known` signature, or else b"".

    A signature that conflicts, or is ahead of the head, is shown to the master as possible evidence.
    """
    head = node.last_seen_head().number
    is_kept = max(1, node.first_kept) <= known.number <= head
    if is_kept and await node.network.hash_of(known.number) == known.block_hash:
        return b""
    if is_kept or known.number > head:
        client.pay(Cost.EXECUTION)
        with suppress(InvalidInput):
            await node.network.ask_master(Witness(known.encode()))
    return without_bodies(await read_roots(node.network, known.number, 1)) if is_kept else b""


async def _check_revision(node: Node, number: Epoch, known: int) -> None:
    """Raise Rejected if block `number` needs a later revision than the follower's, `known`. Even an old follower
    shows the message.
    """
    head = node.last_seen_head()
    if head.revision > known and node.first_kept <= number <= head.number:
        (block,) = await node.root_blocks([number])
        if (revision := block.revision) > known:
            raise Rejected(f"from block {number} on, {upgrade_advice(revision, known)}")


def _hops(node: Node) -> int | None:
    """Return this cluster's distance from the producer, or None if that is unknown."""
    status = node.network.status
    if not status.follows:
        return 0
    if status.hides_blocks:
        return None
    return next(
        (source.hops + 1 for source in nearest(status.sources) if source.hops is not None), None
    )


def _base64(value: bytes) -> str:
    return b64encode(value).decode()


def _number(name: str, default: object = REQUIRED) -> Argument:
    return Argument(name, parse_number, default)


METHODS: Final = (
    Method(
        "qp_getSignedBlocks",
        get_signed_blocks,
        (
            _number("first block"),
            _number("count"),
            Argument("known signature", parse_short_bytes, b""),
            _number("milliseconds", 0),
            _number("offset", 0),
            Argument("follower", parse_short_bytes, b""),
        ),
        Cost.BLOCK,
        sees_client=True,
    ),
    Method("qp_getSignedRoot", get_signed_root, (_number("block number"),), Cost.TRACE),
    Method("qp_getProducers", get_producers, (_number("block number", 0),), Cost.TRACE),
    Method(
        "qp_getTenure", get_tenure, (Argument("block hash", parse_short_bytes, b""),), Cost.TRACE
    ),
    Method(
        "qp_showSuccession", show_succession, (Argument("signed block", parse_base64),), Cost.TRACE
    ),
    Method(
        "qp_getLandmarks", get_landmarks, (_number("pivot"), _number("first block")), Cost.TRACE
    ),
    Method(
        "qp_getState",
        get_state,
        (
            _number("block number"),
            _number("shard id"),
            Argument("first key", parse_short_bytes, b""),
        ),
        Cost.TRACE,
    ),
    Method("qp_getArrivals", get_arrivals, (Argument("place", parse_place),), Cost.BLOCK),
)
