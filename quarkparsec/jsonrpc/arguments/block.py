"""References to blocks: a tag, a number, a hash, or an object with a number or a hash (EIP-1898).

On a chain with members, `safe` and `finalized` are the last certified block. On others, they are `latest`. `earliest`
is the genesis block. `pending` is the next block (`next_block`). On a development chain, it has the transactions that
wait. On others it is empty, so its state is that of the latest one; only the next nonce of a sender comes from the
pool.
"""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from enum import Enum
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.rules import rules_in_force
from quarkparsec.chain.serial_order import LANES
from quarkparsec.errors import InvalidInput, PrunedHistory, QuarkparsecError
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.scalars import parse_bool, parse_count, parse_hash, parse_uint64
from quarkparsec.jsonrpc.next_block import empty_block
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import SERVER_ERROR, RpcError
from quarkparsec.types import Epoch, Fingerprint, Hash32


class Tag(Enum):
    """A tag whose block changes over time."""

    LATEST = "latest"
    PENDING = "pending"
    FINALIZED = "finalized"


Height = int | Tag
"""A block by number or tag."""

BlockReference = int | Tag | bytes
"""A block by number, tag or hash."""

_TAGS: Final[dict[str, Height]] = {
    "latest": Tag.LATEST,
    "safe": Tag.FINALIZED,
    "finalized": Tag.FINALIZED,
    "pending": Tag.PENDING,
    "earliest": 0,
}


_HASH_TEXT_SIZE: Final = 66


def parse_height(value: object) -> Height:
    """Read a tag or a number."""
    if type(value) is str and value in _TAGS:
        return _TAGS[value]
    return parse_uint64(value)


def parse_block(value: object) -> BlockReference:
    """Read a tag, a number, a hash or an EIP-1898 object."""
    if type(value) is dict:
        return _parse_object(value)
    if type(value) is str and len(value) == _HASH_TEXT_SIZE:
        return parse_hash(value)
    return parse_height(value)


def parse_explorer_block(value: object) -> BlockReference:
    """Read a block whose number may be a JSON number, as Otterscan sends it."""
    return parse_count(value) if type(value) is int else parse_block(value)


BLOCK: Final = Argument("block", parse_block, Tag.LATEST)
"""The block whose state a method reads."""


def number_at(node: Node, height: Height) -> int:
    """Return the block number that `height` stands for. `pending` counts as the latest block."""
    if not isinstance(height, Tag):
        return height
    head = node.head().number
    certified = certified_block(node) if height is Tag.FINALIZED else None
    return head if certified is None else certified


def certified_block(node: Node) -> int | None:
    """Return the number of the last block that the members have certified, or None if the chain has no members."""
    head, certification = node.last_seen_head(), node.network.status.certification
    if not rules_in_force(head.rules, node.first_rules).members:
        return None
    return min(head.number, certification.certified if certification else 0)


async def resolve_epoch(node: Node, block: BlockReference) -> Epoch:
    """Return the number of the committed `block`. Raises RpcError with geth's message if there is none, or
    PrunedHistory.
    """
    if type(block) is int:
        if not is_committed(node, block):
            raise RpcError(SERVER_ERROR, "header not found")
        check_kept(node, block + 1)  # the first kept block begins with the state of its parent
        return Epoch(block)
    if isinstance(block, Tag):
        return Epoch(number_at(node, block))
    found = await find_block(node, block)
    if found is None:
        raise RpcError(SERVER_ERROR, "header for hash not found")
    return found.number


async def resolve_state(node: Node, block: BlockReference) -> Epoch:
    """Return the epoch whose state `block` names. For `pending` on a development chain, that may be the uncommitted
    next one.
    """
    if block is Tag.LATEST:
        return node.head().number
    pending = await node.pending_block() if block is Tag.PENDING else None
    return pending.number if pending else await resolve_epoch(node, block)


async def read_together[Wanted, Found](
    node: Node,
    requests: Sequence[tuple[Wanted, BlockReference | None]],
    read: Callable[[Sequence[Wanted], Epoch], Awaitable[Sequence[Found | None]]],
) -> Sequence[Found | None]:
    """Answer in one `read` all `requests` for the same block: the latest if any names it, or else the first
    request's.

    The other requests are postponed, and get None. If the read fails, all get None, so that each runs alone and gets
    an error of its own.
    """
    blocks = [block for _, block in requests]
    chosen = Tag.LATEST if Tag.LATEST in blocks else blocks[0]
    if chosen is not None and chosen is not Tag.PENDING:
        wanted = [item for item, block in requests if block == chosen]
        with suppress(QuarkparsecError):
            found = await read(wanted, await resolve_epoch(node, chosen))
            if len(found) == len(blocks):
                return found
            in_order = iter(found)
            return [next(in_order) if block == chosen else None for block in blocks]
    return [None] * len(requests)


async def find_block(node: Node, block: BlockReference) -> RootBlock | None:
    """Return the root block that `block` names, or None if it doesn't exist. Raises PrunedHistory for a pruned
    number.
    """
    if block is Tag.PENDING:
        return await node.pending_block() or empty_block(node.head(), await node.next_plan())
    if isinstance(block, Tag):
        head, block = node.head(), number_at(node, block)
        if block == head.number:
            return head
    if isinstance(block, bytes):
        found = await node.root_block_by_hash(Hash32(block))
        if found is None or not is_committed(node, found.number):
            return None
        return None if 0 < found.number < node.first_kept else found
    if not is_committed(node, block):
        return None
    if block:
        check_kept(node, block)
    return (await node.root_blocks([Epoch(block)]))[0]


def check_kept(node: Node, number: int) -> None:
    """Raise PrunedHistory if a block is before the first kept one."""
    if number < node.first_kept:
        raise PrunedHistory(f"block {number} is no longer kept")


def is_committed(node: Node, number: int) -> bool:
    """Return whether block `number` exists. For a block that the node has, this works even while no master leads."""
    return number <= node.last_seen_head().number or number <= node.head().number


def _parse_object(value: dict[str, object]) -> BlockReference:
    block_hash, number = value.get("blockHash"), value.get("blockNumber")
    if block_hash is not None and number is not None:
        raise InvalidInput(
            "cannot specify both BlockHash and BlockNumber, choose one or the other"
        )
    # All blocks are canonical, so requireCanonical is always met.
    parse_bool(value.get("requireCanonical") or False)
    if block_hash is not None:
        return parse_hash(block_hash)
    if number is not None:
        return parse_height(number)
    raise InvalidInput("expected blockHash or blockNumber")


def parse_fingerprint(value: object) -> Fingerprint:
    """Read a transaction's position in the serial order: {"epoch": …, "lane": …, "n": …}. Raises InvalidInput.

    It has exactly these three fields, which may also be JSON numbers.
    """
    if type(value) is not dict:
        raise InvalidInput("expected an object with epoch, lane and n")
    unknown = sorted(value.keys() - set(Fingerprint._fields))
    if unknown:
        raise InvalidInput(
            f"a fingerprint has epoch, lane and n, and no {unknown[0][:_SHOWN_MAX]!r}"
        )
    epoch, lane, n = (_number(value, name) for name in Fingerprint._fields)
    if lane not in LANES:
        raise InvalidInput(f"no transactions are executed in lane {lane}, only in 1, 2 and 3")
    return Fingerprint(Epoch(epoch), lane, n)


_SHOWN_MAX = 80
"""Characters of an unknown field's name that are shown in the message."""


def _number(value: dict[str, object], name: str) -> int:
    if value.get(name) is None:
        raise InvalidInput(f"a fingerprint without {name}")
    try:
        return parse_count(value[name])
    except InvalidInput as error:
        raise InvalidInput(f"{name}: {error}") from None
