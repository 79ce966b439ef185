"""eth_simulateV1: runs calls that build on each other, in blocks that are never committed.

The rules, defaults and limits are geth's (internal/ethapi/simulate), because tools rely on them:

- Numbers and times of blocks ascend. Gaps between numbers are filled with empty blocks, 12 seconds apart.
- A block inherits coinbase and gas limit from the one before it. A change of rules that the chain has recorded for
  its number applies first, then the block's overrides, then its calls.
- Without validation, nonces don't matter, and gas is free unless a call names a price. With it, calls follow the
  rules of transactions. But any account may send, even a contract.
- All calls together may use as much gas as one eth_call.

The blocks have real headers, so their hashes form a chain. But they have no state root, because nobody seals them.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from quarkparsec.chain.chain_ids import key_chain_id
from quarkparsec.chain.fees import next_base_fee, within_rules
from quarkparsec.chain.fork import FEATURES
from quarkparsec.chain.header import ZERO_HASH, Header
from quarkparsec.chain.log import Log, bloom, union
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.rules import Permissions, RuleChange, decode_rules
from quarkparsec.chain.signer import encode_without_signature
from quarkparsec.chain.transaction import (
    InitcodeTooLarge,
    Transaction,
    check_permitted,
    decode_transaction,
)
from quarkparsec.codec import rlp
from quarkparsec.errors import Rejected
from quarkparsec.limits import (
    SIMULATED_BLOCKS_MAX,
    SIMULATED_BYTES_MAX,
)
from quarkparsec.runners.block_context import BLOB_BASE_FEE_MIN, BlockContext
from quarkparsec.runners.call_message import CallMessage, decode_call
from quarkparsec.runners.evm.call import FeeCapTooLow, GasTooLow, call_and_keep, check_fees
from quarkparsec.runners.evm.world import MONEY, OutOfTime
from quarkparsec.runners.outcome import FAILURE, SUCCESS
from quarkparsec.runners.permits import roles_of_sender
from quarkparsec.runners.validity import (
    InsufficientFunds,
    NonceTooHigh,
    NonceTooLow,
    check_nonce,
)
from quarkparsec.shard.calls.cluster_state import ClusterState
from quarkparsec.shard.calls.execution import EVERYWHERE, state_of, timed_out
from quarkparsec.shard.calls.messages import ChainParameters
from quarkparsec.shard.calls.overriding import override
from quarkparsec.shard.calls.state_reader import ShardRows
from quarkparsec.state.history_contract import (
    HISTORY_ADDRESS,
    HISTORY_CODE,
    HISTORY_NONCE,
    slot_of_block,
)
from quarkparsec.trie.lists import ordered_root
from quarkparsec.types import Epoch, Gas, Hash32, ShardKey, Wei
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.overrides import Overrides
from quarkparsec.wire.simulation import (
    BrokenRule,
    PlannedBlock,
    PlannedCall,
    Simulate,
    Simulated,
    SimulatedBlock,
    SimulatedCall,
)

GAP_S: Final = 12
"""Seconds between two simulated blocks, unless the client overrides the timestamp."""

LOG_BYTES: Final = 256
"""The size that a log counts towards SIMULATED_BYTES_MAX, in addition to its data."""

_CODES: Final[tuple[tuple[type[Rejected], int], ...]] = (
    (NonceTooLow, -38010),
    (NonceTooHigh, -38011),
    (FeeCapTooLow, -38012),
    (GasTooLow, -38013),
    (InsufficientFunds, -38014),
    (InitcodeTooLarge, -38025),
)
BLOCK_GAS_EXCEEDED: Final = -38015
BLOCK_NUMBER_INVALID: Final = -38020
BLOCK_TIME_INVALID: Final = -38021
LIMIT_EXCEEDED: Final = -38026


class Refused(Rejected):
    """A violation of a rule of eth_simulateV1 that has its own JSON-RPC error code."""

    def __init__(self, code: int, reason: str) -> None:
        super().__init__(reason)
        self.code: Final = code


def simulate(
    chain: ChainParameters,
    reader: ShardRows,
    query: Simulate,
    out_of_time: Callable[[], bool],
    first: BlockContext,
) -> Simulated:
    """Run the simulated blocks of `query`, which describes the block `first`. Raises Rejected, Elsewhere,
    Unavailable, PrunedHistory."""
    try:
        planned = planned_blocks(query)
        calls = (
            decode_call(planned_call.call) for block in planned for planned_call in block.calls
        )
        named = {address for call in calls for address in call.unsigned().named}
        overridden = (account for block in planned for account in block.overrides.accounts)
        state = state_of(reader, query.environment, named, overridden)
        simulation = _Simulation(state, first, query, out_of_time, chain.limits.call_gas)
        for address in named:
            simulation.journal.ensure(address)
        blocks = []
        for block in planned:
            if out_of_time():  # a block without calls checks nothing
                raise timed_out(chain.limits)
            blocks.append(simulation.run(block))
        return Simulated(tuple(blocks))
    except Refused as refusal:
        return Simulated((), BrokenRule(refusal.code, str(refusal)))
    except OutOfTime as error:
        raise timed_out(chain.limits) from error


def planned_blocks(query: Simulate) -> list[PlannedBlock]:
    """Return the blocks of `query` with numbers and timestamps assigned, and gaps filled. Raises Refused."""
    parent = Header.decode(query.parent)
    number, timestamp = int(parent.number), parent.timestamp
    blocks: list[PlannedBlock] = []
    for block in query.blocks:
        wanted = block.overrides.block.number
        last = number + 1 if wanted is None else wanted
        if last <= number:
            reason = f"block numbers must be in order: {last} <= {number}"
            raise Refused(BLOCK_NUMBER_INVALID, reason)
        if last - parent.number > SIMULATED_BLOCKS_MAX:
            raise Refused(LIMIT_EXCEEDED, "too many blocks")
        for _ in range(number + 1, last):
            number, timestamp = number + 1, timestamp + GAP_S
            blocks.append(_with_number_and_time(PlannedBlock(Overrides(), ()), number, timestamp))
        time = block.overrides.block.timestamp
        if time is not None and time <= timestamp:
            reason = f"block timestamps must be in order: {time} <= {timestamp}"
            raise Refused(BLOCK_TIME_INVALID, reason)
        number, timestamp = last, timestamp + GAP_S if time is None else time
        blocks.append(_with_number_and_time(block, number, timestamp))
    return blocks


def _with_number_and_time(block: PlannedBlock, number: int, timestamp: int) -> PlannedBlock:
    overrides = block.overrides
    placed = msgspec.structs.replace(overrides.block, number=number, timestamp=timestamp)
    return PlannedBlock(msgspec.structs.replace(overrides, block=placed), block.calls)


class _Simulation:
    """The state of one eth_simulateV1 request, which runs its blocks in sequence."""

    def __init__(
        self,
        state: ClusterState,
        committed: BlockContext,
        query: Simulate,
        out_of_time: Callable[[], bool],
        gas_cap: int,
    ) -> None:
        """`committed`: the context of the real block from which the first simulated block inherits."""
        self._query: Final = query
        self._out_of_time: Final = out_of_time
        parent = Header.decode(query.parent)
        self._hashes: Final = {int(parent.number): parent.hash}
        self._parent_hash = parent.hash
        self._block = committed._replace(
            block_hash=lambda number: self._hashes.get(number) or committed.block_hash(number)
        )
        self.journal: Final = self._block.working_state(state, EVERYWHERE).journal
        self._base_fee = from_amount(query.base_fee)
        """The base fee of the next block. It only applies with validation."""
        changes = [RuleChange.from_item(rlp.decode(encoded)) for encoded in query.upcoming]
        self._upcoming: Final[dict[int | None, RuleChange]] = {
            change.block: change for change in changes
        }
        self._gas_left = gas_cap
        self._bytes_left = SIMULATED_BYTES_MAX

    def run(self, planned: PlannedBlock) -> SimulatedBlock:
        """Run `planned` as the next block, and return its header and the results of its calls."""
        block = self._block._replace(
            prevrandao=ZERO_HASH,
            base_fee=self._base_fee if self._query.validates else Wei(0),
            blob_base_fee=BLOB_BASE_FEE_MIN,
            precompiles=None,
        )
        block = self._with_due_change(block, planned.overrides.block.number)
        if block.history_since and not self._block.history_since:
            self._deploy_history_contract()
        block = override(self.journal, block, planned.overrides)
        if block.history_since:
            parent = {slot_of_block(block.number - 1): int.from_bytes(self._parent_hash, "big")}
            self.journal.assume_storage(HISTORY_ADDRESS, parent, is_all=False)
        calls: list[SimulatedCall] = []
        gas_used = 0
        for planned_call in planned.calls:
            calls.append(self._call(planned_call, block, block.header_gas_limit - gas_used))
            gas_used += calls[-1].gas_used
        header = _header(self._parent_hash, block, calls)
        self._block, self._parent_hash = block, header.hash
        self._hashes[block.number] = header.hash
        moved = next_base_fee(block.base_fee, header.gas_used, block.header_gas_limit)
        self._base_fee = within_rules(moved, decode_rules(self._query.environment.rules))
        return SimulatedBlock(header.encode(), tuple(calls))

    def _deploy_history_contract(self) -> None:
        """Deploy EIP-2935's contract as an ordinary one, for a fork that activates during the simulation."""
        journal = self.journal
        journal.assume_code(HISTORY_ADDRESS, HISTORY_CODE)
        journal.assume_storage(HISTORY_ADDRESS, {}, is_all=True)
        journal.set_nonce(HISTORY_ADDRESS, journal.nonce(HISTORY_ADDRESS) or HISTORY_NONCE)

    def _with_due_change(self, block: BlockContext, number: int | None) -> BlockContext:
        """Return `block` with the change of rules that is scheduled for block `number` applied, if there is one."""
        change = self._upcoming.get(number)
        if change is None:
            return block
        fork = change.fork or block.fork
        shard_count = self._query.environment.shard_count or self._query.shard_count
        return block._replace(
            fork=fork,
            gas_limit=change.gas_limit or block.gas_limit,
            cluster_gas_limit=Gas(
                shard_count * (change.gas_limit or 0) or block.cluster_gas_limit
            ),
            coinbase=change.coinbase or block.coinbase,
            collect_base_fee=change.values.get("collect_base_fee", block.collect_base_fee),
            history_since=block.history_since
            or (change.block if FEATURES[fork].has_history_contract else 0),
        )

    def _call(self, planned: PlannedCall, block: BlockContext, gas_left: int) -> SimulatedCall:
        """Run the call `planned`, and keep its effects. `gas_left` is the block's remaining gas. Raises Refused."""
        wanted = gas_left if planned.gas_limit is None else planned.gas_limit
        if wanted > gas_left:
            reason = f"block gas limit reached: remaining: {gas_left}, required: {wanted}"
            raise Refused(BLOCK_GAS_EXCEEDED, reason)
        call = decode_call(planned.call).with_fee_cap(block.base_fee)
        call = call._replace(
            gas_limit=Gas(min(wanted, self._gas_left)), frame_key=self._frame_key(call, block)
        )
        try:
            transaction = self._transaction(call, planned.nonce, block)
            result, logs = call_and_keep(
                self.journal,
                call,
                block,
                self._out_of_time,
                traces_transfers=self._query.traces_transfers,
            )
        except Rejected as error:
            for kind, code in _CODES:
                if isinstance(error, kind):
                    raise Refused(code, str(error)) from error
            raise
        self._gas_left -= result.gas_used
        self._count_response_bytes(len(transaction.raw) + len(result.output), logs)
        return SimulatedCall(
            transaction.raw,
            call.sender,
            result.output,
            result.gas_used,
            Gas(result.gas_used + result.refund),
            result.error or "",
            logs,
        )

    def _frame_key(self, call: CallMessage, block: BlockContext) -> ShardKey:
        """Return the shard key under which `call` runs: that of its target, which the simulation may have created."""
        to = call.to
        if (
            to is None
            or to in block.everywhere
            or to == HISTORY_ADDRESS
            or not self.journal.has_code(to)
        ):
            return call.frame_key
        return self.journal.key_of_code(to)

    def _transaction(
        self, call: CallMessage, nonce: int | None, block: BlockContext
    ) -> Transaction:
        """Convert `call` into an unsigned transaction, and validate that. Raises Rejected if it is invalid."""
        expected = self.journal.entry(call.sender).nonce
        chain_id = block.chain_id if call.key is None else key_chain_id(block.chain_id, call.key)
        unsigned = replace(
            call.unsigned(), chain_id=chain_id, nonce=expected if nonce is None else nonce
        )
        raw = encode_without_signature(unsigned)
        transaction = decode_transaction(raw, call.sender, is_signed=False, cluster=block.chain_id)
        sizes = Permissions(block.permissions.code_size_limit)
        permissions = block.permissions if self._query.validates else sizes
        check_permitted(transaction, permissions, roles_of_sender(self.journal))
        if self._query.validates:
            check_nonce(transaction, expected)
        if self._query.validates or call.max_fee_per_gas:
            check_fees(call, block)
        return transaction

    def _count_response_bytes(self, size_bytes: int, logs: Sequence[Log]) -> None:
        """Count `size_bytes` and `logs` towards the response's size. Raises Refused if it exceeds the limit."""
        self._bytes_left -= size_bytes + sum(LOG_BYTES + len(log.data) for log in logs)
        if self._bytes_left < 0:
            raise Refused(LIMIT_EXCEEDED, f"the answer has more than {SIMULATED_BYTES_MAX} bytes")


def _header(parent_hash: Hash32, block: BlockContext, calls: Sequence[SimulatedCall]) -> Header:
    """Build the header of a simulated block with the transactions `calls`."""
    receipts = list(_receipts(calls))
    return Header(
        parent_hash=parent_hash,
        coinbase=block.coinbase,
        state_root=ZERO_HASH,
        transactions_root=ordered_root([call.raw for call in calls]),
        receipts_root=ordered_root([receipt.encode() for receipt in receipts]),
        logs_bloom=union(receipt.bloom for receipt in receipts),
        number=Epoch(block.number),
        gas_limit=block.header_gas_limit,
        gas_used=Gas(sum(call.gas_used for call in calls)),
        timestamp=block.timestamp,
        prevrandao=block.prevrandao,
        base_fee=block.base_fee,
        parent_beacon_block_root=ZERO_HASH,
    )


def _receipts(calls: Sequence[SimulatedCall]) -> Iterator[Receipt]:
    """Yield the receipts of `calls`, without the synthetic logs of `traceTransfers`."""
    gas_used = 0
    for call in calls:
        gas_used += call.gas_used
        logs = tuple([Log(*log) for log in call.logs if log[0] != MONEY])
        yield Receipt(
            type=call.raw[0],
            status=FAILURE if call.error else SUCCESS,
            cumulative_gas_used=Gas(gas_used),
            bloom=bloom(logs),
            logs=logs,
            gas_used=call.gas_used,
            effective_gas_price=Wei(0),  # not part of the consensus encoding
            contract=None,
        )
