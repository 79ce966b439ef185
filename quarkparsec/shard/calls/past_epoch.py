"""Opens a committed epoch, so that a sandbox can re-execute the blocks of its shards."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.legs import ExecutionLeg
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, keccak
from quarkparsec.errors import Corrupt, Rejected, Unavailable
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls.execution import block_of
from quarkparsec.shard.calls.messages import ChainParameters, environment_in
from quarkparsec.shard.calls.past_shard import PastShard, PastShards
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.shard.queries.blocks import ReadBlock
from quarkparsec.state.account import DELEGATION_PREFIX
from quarkparsec.state.copies import account_of
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, Epoch, Hash32, ShardId, ShardKey
from quarkparsec.wire.traces import ReplayStorage, TraceTransactions


class PastEpoch:
    """The blocks of one epoch, and the states of all shards before and after it. *Own* means the query's shard."""

    def __init__(
        self,
        chain: ChainParameters,
        reader: StateReader,
        query: TraceTransactions | ReplayStorage,
    ) -> None:
        """Open the epoch that `query` names. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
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
        self._codes: Final = {EMPTY_HASH: b""}

    def block(self, shard_id: ShardId) -> ShardBlock:
        """Return the epoch's block of `shard_id`, fetching it on first use. The shard must have taken part."""
        if shard_id not in self._blocks:
            self._blocks[shard_id] = self._reader.ask(ReadBlock(shard_id, self.number))
        return self._blocks[shard_id]

    def start_of(self, shard_id: ShardId) -> tuple[WorkingState, BlockContext]:
        """Return the initial state and the block context for re-executing the block of `shard_id`."""
        block, shard = self.block(shard_id), self.before.shard(ShardKey(shard_id))
        environment = environment_in(block, self._shard_count)
        context = block_of(self._chain, self._reader.root_hash, environment)
        return context.working_state(_ReplayedState(shard, block, self), shard.place), context

    def code(self, account: Address, code_hash: Hash32) -> bytes:
        """Return the code with `code_hash`, which `account` had at some moment of the epoch. Raises Corrupt."""
        if code_hash not in self._codes:
            found = (code for code in self._codes_of(account) if keccak(code) == code_hash)
            if (code := next(found, None)) is None:
                raise Corrupt(f"the code {code_hash.hex()} is missing")
            self._codes[code_hash] = code
        return self._codes[code_hash]

    def _codes_of(self, account: Address) -> Iterator[bytes]:
        """Yield every code that `account` may have had during the epoch, the likeliest first.

        A delegation (EIP-7702) can change many times in one block. The account's shard has then either executed the
        authorization itself, or got the new code from the shard that has.
        """
        yield self.after.code_of(account)
        yield self.before.code_of(account)
        block = self.block(self.before.shard(account.shard_key).place.shard_id)
        for leg in block.legs.tickets:
            if not isinstance(leg, ExecutionLeg):
                yield from (copy.code for copy in leg.returned if copy.code)
        for entry in block.entries:
            for authorization in decode_transaction(entry.raw, entry.sender).authorizations:
                yield DELEGATION_PREFIX + authorization.recipient


class _ReplayedState:
    """The `StateSource` on which a shard's block is re-executed.

    A shard stores the code that it has borrowed, so only the first block that borrows a code contains it. A shard may
    also have borrowed a contract without its code, and then has never stored that code.
    """

    def __init__(self, shard: PastShard, block: ShardBlock, past: PastEpoch) -> None:
        """`shard`: the state of the block's shard before `block`."""
        self._shard: Final = shard
        self._past: Final = past
        self.account: Final = shard.account
        self.storage: Final = shard.storage
        calls = () if shard.is_local else block.legs.calls
        self._borrowed: Final = {
            account.code_hash: Address(copy.recipient, account.shard_key)
            for call in calls
            for copy in call.borrowed
            if (account := account_of(copy)) is not None
        }

    def code(self, code_hash: Hash32) -> bytes | None:
        """Return the code from the shard, or else from where the borrowed contract lives; None if neither has it."""
        if self._shard.is_local or self._shard.knows_code(code_hash):
            with suppress(Corrupt):  # the journal decides whether missing code is an error
                return self._shard.code(code_hash)
        lender = self._borrowed.get(code_hash)
        return None if lender is None else self._past.code(lender, code_hash)
