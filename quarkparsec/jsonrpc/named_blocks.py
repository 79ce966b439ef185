"""The blocks that requests name, and that this node may be about to get.

Behind a load balancer, a client gets a receipt from one node, and asks the next one for its block. So the requests of
a body first wait, once and together, for the blocks just beyond the head. An unknown hash may be one of those. The
arguments' parsers tell which of them name blocks, so a new method needs no code for this.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from quarkparsec.errors import Unavailable
from quarkparsec.following.sources import NEAR_BLOCKS_MAX
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import (
    parse_block,
    parse_explorer_block,
    parse_height,
)
from quarkparsec.jsonrpc.arguments.fingerprint import parse_fingerprint
from quarkparsec.jsonrpc.arguments.log_query import parse_log_query
from quarkparsec.jsonrpc.arguments.trace_filter import parse_trace_filter
from quarkparsec.jsonrpc.limits import RPC_BATCH_PARALLEL_MAX
from quarkparsec.jsonrpc.method import Client, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.types import Hash32

_Blocks = Callable[[Any], Sequence[object]]
"""The value of an argument → the numbers, hashes and tags in it."""


def _itself(block: object) -> Sequence[object]:
    return (block,)


_BY_PARSER: Final[Mapping[Callable[[object], Any], _Blocks]] = {
    parse_height: _itself,
    parse_block: _itself,
    parse_explorer_block: _itself,
    parse_log_query: lambda query: (query.block_hash, query.first, query.last),
    parse_trace_filter: lambda wanted: (wanted.first, wanted.last),
    parse_fingerprint: lambda fingerprint: (fingerprint.epoch,),
}

_WITHOUT_WAIT: Final = frozenset({"eth_newFilter", "qp_getTenure"})
"""Methods that don't need the blocks which they name."""


Places = Sequence[tuple[int, _Blocks]]
"""The positions of the arguments that name blocks, and how to find the blocks in each."""


def places_of_blocks(method: Method) -> Places:
    """Where a method's requests name the blocks that they wait for."""
    return [
        (position, blocks_in)
        for position, argument in enumerate(method.arguments, method.sees_client)
        if (blocks_in := _finder(argument)) and method.name not in _WITHOUT_WAIT
    ]


def named_blocks(places: Places, requests: Sequence[Sequence[Any]]) -> list[int | bytes]:
    """The numbers and hashes of the blocks in the arguments of some requests for one method."""
    return [
        block
        for position, blocks_in in places
        for arguments in requests
        for block in blocks_in(arguments[position])
        if isinstance(block, (int, bytes))
    ]


async def until_named(node: Node, client: Client, blocks: Sequence[int | bytes]) -> None:
    """Wait briefly for those of some blocks that the node may be about to get."""
    try:
        head = node.last_seen_head().number
    except Unavailable:  # the methods will say so
        return
    near = (each for each in blocks if isinstance(each, int) and each <= head + NEAR_BLOCKS_MAX)
    number = max(near, default=0)
    # Each hash costs a question to the master, and a batch of thousands is about old blocks.
    hashes = list(dict.fromkeys(Hash32(each) for each in blocks if isinstance(each, bytes)))
    if number > head or hashes:
        await node.until_blocks(number, hashes[:RPC_BATCH_PARALLEL_MAX], client.network_address)


def _finder(argument: Argument) -> _Blocks | None:
    # A block's hash has the same parser as a transaction's.
    return _itself if argument.name == "block hash" else _BY_PARSER.get(argument.parse)
