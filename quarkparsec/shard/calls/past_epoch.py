"""A committed epoch, as a sandbox finds it to run the blocks of its shards again."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from quarkparsec.chain.block import ShardBlock
from quarkparsec.errors import Corrupt, Rejected, Unavailable
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls.execution import block_of
from quarkparsec.shard.calls.messages import ChainParameters, environment_in
from quarkparsec.shard.calls.past_shard import PastShard, PastShards
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.shard.queries.blocks import ReadBlock
from quarkparsec.state.copies import account_of
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, Epoch, Hash32, ShardId, ShardKey
from quarkparsec.wire.traces import ReplayStorage, TraceTransactions


class PastEpoch:
    """The blocks of an epoch, and all shards before and after it. The query's shard is the *own* one."""

    def __init__(
        self,
        chain: ChainParameters,
        reader: StateReader,
        query: TraceTransactions | ReplayStorage,
    ) -> None:
        """Open the epoch that a query names. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
        self._chain: Final = chain
        self._reader: Final = reader
        self._shard_count: Final = query.environment.shard_count
        self.number: Final = Epoch(query.environment.epoch)
        if 0 < self.number < chain.first_block:
            raise Rejected(
                f"block {self.number} ran under the rules of an earlier release, so it can't be traced; "
                f"traces begin with block {chain.first_block}"
            )
        block = BlockStore(reader.snapshot).block(self.number)
        if block is None:
            raise Unavailable(f"shard {query.shard_id} has no block {self.number}")
        self.own_block: Final[ShardBlock] = block
        self.before: Final = PastShards(reader.before(), self._shard_count)
        self.after: Final = PastShards(reader, self._shard_count)
        self.own_id: Final = self.before.own.place.shard_id
        self._blocks: Final = {self.own_id: block}

    def block(self, shard_id: ShardId) -> ShardBlock:
        """The block of a shard that has taken part."""
        if shard_id not in self._blocks:
            self._blocks[shard_id] = self._reader.ask(ReadBlock(shard_id, self.number))
        return self._blocks[shard_id]

    def start_of(self, shard_id: ShardId) -> tuple[WorkingState, BlockContext]:
        """The state and the context in which a shard's block runs again."""
        block, shard = self.block(shard_id), self.before.shard(ShardKey(shard_id))
        environment = environment_in(block, self._shard_count)
        context = block_of(self._chain, self._reader.snapshot, environment)
        return context.working_state(
            _ReplayedState(shard, block, self.after), shard.place
        ), context


class _ReplayedState:
    """The `StateSource` on which a shard's block runs again.

    A shard keeps the codes that it has borrowed, so its block has each only the first time. It may also have borrowed
    a contract without its code, and then has never had that.
    """

    def __init__(self, shard: PastShard, block: ShardBlock, after: PastShards) -> None:
        """`shard`: before the block. `after`: all shards after it."""
        self._shard: Final = shard
        self._after: Final = after
        self.account: Final = shard.account
        self.storage: Final = shard.storage
        calls = () if shard.is_at_hand else block.legs.calls
        self._borrowed: Final = {
            account.code_hash: Address(copy.recipient, account.shard_key)
            for call in calls
            for copy in call.borrowed
            if (account := account_of(copy)) is not None
        }
        self._codes: Final[dict[Hash32, bytes]] = {}

    def code(self, code_hash: Hash32) -> bytes | None:
        if self._shard.is_at_hand or self._shard.knows_code(code_hash):
            with suppress(Corrupt):  # the journal knows whether the shard must have it
                return self._shard.code(code_hash)
        if code_hash not in self._codes and code_hash in self._borrowed:
            self._codes[code_hash] = self._after.code_of(self._borrowed[code_hash])
        return self._codes.get(code_hash)
