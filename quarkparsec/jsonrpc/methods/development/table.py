"""All methods that the public port of a development chain has besides the others, or instead of them."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from quarkparsec.jsonrpc.method import Method
from quarkparsec.jsonrpc.methods.development import (
    blocks,
    dumps,
    info,
    next_block,
    reorgs,
    sending,
    signing,
    state,
)

DEVELOPMENT_METHODS: Final[Mapping[str, Method]] = MappingProxyType(
    {
        method.name: method
        for namespace in (signing, sending, blocks, reorgs, next_block, state, dumps, info)
        for method in namespace.METHODS
    }
)
