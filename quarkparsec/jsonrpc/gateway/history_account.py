"""Adds the history contract (`state.history_contract`) to what shards answer about its account.

A shard stores only the contract's balance. Everything else follows from the root blocks, which a gateway can read for
any epoch. The code appears with the state that its first block begins with, so that other EVMs can run that block.
"""

from collections.abc import Awaitable, Callable
from typing import Any, cast

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.rules import ChainRules
from quarkparsec.shard.queries.accounts import ReadAccount, ReadCode, ReadPendingNonce, ReadStorage
from quarkparsec.shard.queries.query import KeyQuery, Query
from quarkparsec.state.account import UNSEALED_ROOT, Account
from quarkparsec.state.history_contract import (
    HISTORY_ADDRESS,
    HISTORY_CODE,
    HISTORY_CODE_HASH,
    HISTORY_NONCE,
    block_in_slot,
)
from quarkparsec.types import Epoch, Hash32, Wei, home_key

ReadHash = Callable[[Epoch], Awaitable[Hash32]]
"""Reads the hash of a root block. Raises Unavailable."""


async def with_history[Result](
    query: Query[Any, Result],
    stored: Result,
    head: RootBlock,
    next_rules: ChainRules | None,
    read_hash: ReadHash,
) -> Result:
    """Return the result of `query`: the shard's answer `stored`, overlaid with the history contract if the query is
    about that. Raises Unavailable.
    """
    if not isinstance(query, KeyQuery) or query.recipient != HISTORY_ADDRESS:
        return stored
    since = 0 if next_rules is None else next_rules.history_since
    epoch = head.number if query.as_of is None else query.as_of
    if not 0 < since <= epoch + 1:
        return stored
    return cast("Result", await _synthesize(query, stored, since, read_hash))


async def _synthesize(
    query: KeyQuery[Any, Any], stored: Any, since: int, read_hash: ReadHash
) -> Any:
    match query:
        case ReadAccount():
            balance, key = Wei(stored.balance if stored else 0), home_key(HISTORY_ADDRESS)
            return Account(HISTORY_NONCE, balance, UNSEALED_ROOT, HISTORY_CODE_HASH, key)
        case ReadPendingNonce():
            return HISTORY_NONCE
        case ReadCode():
            return HISTORY_CODE
        case ReadStorage():
            numbers = [block_in_slot(since, query.epoch, slot) for slot in query.slots]
            return [await _word(number, read_hash) for number in numbers]
    return stored


async def _word(number: int | None, read_hash: ReadHash) -> int:
    return 0 if number is None else int.from_bytes(await read_hash(Epoch(number)), "big")
