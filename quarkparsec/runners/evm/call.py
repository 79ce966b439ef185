"""Runs an unsigned call on a state. eth_call keeps none of its effects, eth_simulateV1 keeps them all.

A call may name any sender and gas limit. Without a fee cap, gas is free and the base fee reads as 0, as in geth.

The state shows the accounts of all shards (shard/calls/cluster_state.py), so a call never lacks anything.
`out_of_time` stops a call that takes too long.
"""

from collections.abc import Callable, Set
from typing import NamedTuple

from quarkparsec.chain.fees import effective_gas_price, gas_after_refund, intrinsic_and_floor_gas
from quarkparsec.chain.log import Log
from quarkparsec.errors import Rejected
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm.authorizations import apply_authorizations
from quarkparsec.runners.evm.faults import reason_for
from quarkparsec.runners.evm.forks import rules_in
from quarkparsec.runners.evm.outermost import make_warm, run_outermost
from quarkparsec.runners.evm.runner import end
from quarkparsec.runners.evm.world import World
from quarkparsec.runners.outcome import BatchResult
from quarkparsec.runners.validity import GasTerms, check_type, insufficient_funds, is_named_account
from quarkparsec.state.journal import Journal
from quarkparsec.types import RECIPIENT_BYTES, Gas, Recipient, Slot, Wei

Effects = dict[object, object]
"""What a call does, apart from its fee: its output, each log, and each account and word that it changes."""


class GasTooLow(Rejected):
    """The gas limit is below the intrinsic gas."""


class FeeCapTooLow(Rejected):
    """The fee cap is below the base fee."""


class CallResult(NamedTuple):
    """The result of a call."""

    gas_used: Gas
    refund: Gas
    """The part of the gas that was refunded (EIP-3529)."""
    output: bytes
    """What the call returned or reverted with."""
    error: str | None
    """Why the call failed, as geth words it, or None."""
    stubs: tuple[Recipient, ...]
    """Contracts that the call couldn't use because of the contract rule."""
    accessed: Set[bytes]
    """What the call has made warm: recipients, except for new contracts, and recipients ‖ slots."""


def call(
    journal: Journal, call: CallMessage, block: BlockContext, out_of_time: Callable[[], bool]
) -> CallResult:
    """Run `call` on top of the journal, and undo it.

    Raises Rejected if the call can't start (funds, fee cap, intrinsic gas), and OutOfTime if it takes too long.
    """
    seen, terms = prepare(journal, call, block)
    try:
        return _run(_begin(journal, call, seen, terms, out_of_time), call)
    finally:
        journal.rollback(0)


class Trial(NamedTuple):
    """The result and the effects of a call that was run and then undone."""

    result: CallResult
    effects: Effects
    failed_frames: int
    replaced: dict[object, int]
    """The previous words of the slots that the call has changed."""
    gas_limit: int
    lowest_gas: int | None = None
    """The lowest gas limit with which the call does exactly the same, if the run has shown that."""
    may_read_time: bool = True

    @property
    def spent(self) -> int:
        """The gas that the call has used before its refunds."""
        return self.result.gas_used + self.result.refund


def call_with_effects(
    journal: Journal,
    call: CallMessage,
    block: BlockContext,
    out_of_time: Callable[[], bool],
    bought: int,
) -> Trial:
    """Run `call`, record its effects, and undo it. The sender pays in advance for `bought` gas, whatever the call's
    limit. Raises the errors of `call`."""
    seen, terms = prepare(journal, call, block, bought)
    try:
        world = _begin(journal, call._replace(gas_limit=Gas(bought)), seen, terms, out_of_time)
        result = _run(world, call)
        journal.add_balance(call.sender, bought * terms.gas_price)
        effects = _effects(world) | {"output": result.output}
        replaced: dict[object, int] = {
            key: word for key, word in journal.originals.items() if key in effects
        }
        return Trial(result, effects, world.failed_frames, replaced, call.gas_limit)
    finally:
        journal.rollback(0)


def _effects(world: World) -> Effects:
    """Collect what the finished run in `world` has done, for comparing runs: its logs, destroyed contracts, row
    credits, and changed accounts and slots."""
    journal = world.journal
    effects: Effects = dict(enumerate(world.logs))
    effects["destroyed"], effects["credits"] = world.destroyed, dict(journal.row_credits)
    for recipient in journal.touched:
        entry = journal.entries[recipient]
        effects[recipient] = entry.nonce, entry.balance, entry.code_hash
    for key in journal.originals:
        entry = journal.entries[Recipient(key[:RECIPIENT_BYTES])]
        slot = Slot(key[RECIPIENT_BYTES:])
        if (word := entry.storage.get(slot)) != entry.loaded.get(slot):
            effects[key] = word
    return effects


def prepare(
    journal: Journal, call: CallMessage, block: BlockContext, bought: int | None = None
) -> tuple[BlockContext, GasTerms]:
    """Return the block that `call` sees, and its gas terms. Raises Rejected if the call can't start.

    The sender must afford `bought` gas, by default the call's limit.
    """
    if call.max_fee_per_gas == 0 and block.base_fee:
        block = block._replace(base_fee=Wei(0))
    check_fees(call, block)
    _check_funds(journal, call, call.gas_limit if bought is None else bought)
    return block, _terms(call, block)


def call_and_keep(
    journal: Journal,
    call: CallMessage,
    block: BlockContext,
    out_of_time: Callable[[], bool],
    *,
    traces_transfers: bool,
) -> tuple[CallResult, tuple[Log, ...]]:
    """Run `call` like a transaction, and keep its effects in the journal. Returns its logs, too.

    The coinbase is paid at once, because nothing runs in parallel. Raises the same errors as `call`, but doesn't
    compare the fee cap with the base fee.
    """
    _check_funds(journal, call, call.gas_limit)
    terms = _terms(call, block)
    world = _begin(journal, call, block, terms, out_of_time)
    world.traces_transfers = traces_transfers
    result = _run(world, call)
    unused = call.gas_limit - result.gas_used
    journal.add_balance(call.sender, unused * terms.gas_price)
    if terms.tip > 0:
        journal.add_balance(block.coinbase, result.gas_used * terms.tip)
    end(world)
    return result, tuple(world.logs)


def available(journal: Journal, call: CallMessage) -> int:
    """Return the wei that `call`'s sender can spend."""
    sender = journal.entry(call.sender)
    return sender.balance if is_named_account(sender, call.key) else 0


def check_fees(call: CallMessage, block: BlockContext) -> None:
    """Raise Rejected unless the fee cap covers the tip and the base fee."""
    if call.max_priority_fee_per_gas > call.max_fee_per_gas:
        raise Rejected("max priority fee per gas higher than max fee per gas")
    if call.max_fee_per_gas < block.base_fee:
        raise FeeCapTooLow(
            "max fee per gas less than block base fee: "
            f"maxFeePerGas: {call.max_fee_per_gas}, baseFee: {block.base_fee}"
        )


def _terms(call: CallMessage, block: BlockContext) -> GasTerms:
    """Return the gas terms of `call`. Raises Rejected if it couldn't be a valid transaction."""
    if call.authorizations:
        check_type(call.unsigned(), block.fork)
        if call.to is None:
            raise Rejected("EIP-7702 transaction cannot be used to create contract")
    price = effective_gas_price(call, block.base_fee)
    return GasTerms(
        *gas_of_data(call, block, call.gas_limit), price, Wei(price - block.burned_per_gas)
    )


def gas_of_data(call: CallMessage, block: BlockContext, gas_limit: int) -> tuple[Gas, Gas]:
    """Return the intrinsic gas and the floor of `call`. Raises GasTooLow if `gas_limit` is below either."""
    both = intrinsic_and_floor_gas(call, block.fork)
    if gas_limit < max(both):
        raise GasTooLow(f"intrinsic gas too low: have {gas_limit}, want {max(both)}")
    return both


def _begin(
    journal: Journal,
    call: CallMessage,
    block: BlockContext,
    terms: GasTerms,
    out_of_time: Callable[[], bool],
) -> World:
    journal.begin_transaction(call.frame_key)
    world = World(journal, block, rules_in(block), call.sender, terms.gas_price, out_of_time)
    journal.charge(call.sender, call.gas_limit * terms.gas_price)
    make_warm(world, call.to, call.access_list)
    apply_authorizations(world, call.authorizations)
    return world


def _run(world: World, call: CallMessage) -> CallResult:
    journal, limit = world.journal, call.gas_limit
    intrinsic, floor = gas_of_data(call, world.block, limit)
    outermost = run_outermost(world, call.to, call.value, call.data, limit - intrinsic)
    spent = limit - outermost.gas_left
    gas_used = gas_after_refund(spent, world.refund, floor)
    fault = outermost.fault
    return CallResult(
        Gas(gas_used),
        Gas(max(spent - gas_used, 0)),
        outermost.output,
        reason_for(fault) if fault else None,
        tuple(world.stubs),
        journal.accessed.difference([entry.recipient for entry in journal.newborn]),
    )


def result_of(found: BatchResult, gas_limit: int, floor: int) -> CallResult:
    """Return the result of a call with `gas_limit` that has run in a host alone. `floor` is its least charge."""
    spent = gas_limit - found.gas_left
    gas_used = gas_after_refund(spent, 0 if found.error else found.refund, floor)
    refund = Gas(max(spent - gas_used, 0))
    return CallResult(gas_used, refund, found.output, found.error, (), set(found.accessed))


def _check_funds(journal: Journal, call: CallMessage, gas: int) -> None:
    cost = gas * call.max_fee_per_gas + call.value
    if cost and (balance := available(journal, call)) < cost:
        raise insufficient_funds(journal.entry(call.sender), balance, call.key, cost)
