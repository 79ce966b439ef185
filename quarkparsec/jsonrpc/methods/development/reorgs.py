"""anvil's rollbacks and reorgs, with which authors of indexers test them (`development.reorg`)."""

from collections import Counter
from collections.abc import Awaitable, Sequence
from typing import Final, NamedTuple

from quarkparsec.chain.fees import base_fee_after
from quarkparsec.chain.impersonation import impersonated_in
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.call import Sending, parse_sending
from quarkparsec.jsonrpc.arguments.scalars import parse_bytes
from quarkparsec.jsonrpc.estimates import is_wallet
from quarkparsec.jsonrpc.limits import RPC_BATCH_MAX
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.methods.development.arguments import parse_number
from quarkparsec.jsonrpc.methods.development.sending import (
    can_afford,
    estimate_after,
    fees_of,
    sender_of,
    signer_of,
)
from quarkparsec.jsonrpc.next_block import next_rules
from quarkparsec.jsonrpc.node import DevApi
from quarkparsec.jsonrpc.rpc_error import invalid_params
from quarkparsec.shard.queries.accounts import ReadAccount
from quarkparsec.types import Epoch, Recipient
from quarkparsec.wire.development import NewTransaction, NextBlock, Reorg


class Pair(NamedTuple):
    """A transaction of a reorg, signed or not, and which of the new blocks gets it, counted from 0."""

    transaction: bytes | Sending
    block_index: int


async def rollback(dev_api: DevApi, depth: int) -> None:
    """Drop the last blocks. Filters and subscriptions get their logs again, as `removed`."""
    _last_kept(dev_api, depth)
    await dev_api.order(Reorg(depth, keeps_height=False))


async def reorg(dev_api: DevApi, depth: int, pairs: Sequence[Pair]) -> None:
    """Replace the last blocks by as many new ones, with the given transactions. The old logs are `removed`."""
    if late := [pair.block_index for pair in pairs if pair.block_index >= depth]:
        raise invalid_params(
            f"a transaction is for block {late[0]}, but the depth is {depth}, and they count from 0"
        )
    pairs = sorted(pairs, key=lambda pair: pair.block_index)
    async with dev_api.signing_lock:
        raws = await _sign_all(dev_api, _last_kept(dev_api, depth), pairs)
        placed = zip(pairs, await dev_api.submissions(raws), strict=True)
        new = [NewTransaction(pair.block_index, submission) for pair, submission in placed]
        await dev_api.order(Reorg(depth, keeps_height=True, transactions=tuple(new)))


def _last_kept(dev_api: DevApi, depth: int) -> Epoch:
    head = dev_api.head().number
    if depth > head:
        raise invalid_params(f"the depth is {depth}, but the latest block is {head}")
    return Epoch(head - depth)


async def _sign_all(dev_api: DevApi, kept: Epoch, pairs: Sequence[Pair]) -> list[bytes]:
    """Complete and sign the transactions of `pairs`, and return them raw. Nonces continue from block `kept`.

    An estimate can't see the earlier transactions of the reorg. So one without a gas limit gets at least an equal
    share of its block, if its sender can pay for that and is no wallet with code.
    """
    (parent,) = await dev_api.root_blocks([kept])
    rules = next_rules(parent, dev_api.first_rules, NextBlock())
    counts = Counter(pair.block_index for pair in pairs)
    nonces: dict[Recipient, int] = {}
    raws = []
    for given, block_index in pairs:
        if isinstance(given, Sending):
            sender = sender_of(given)
            account = await dev_api.request(ReadAccount(sender, kept))
            signer = await signer_of(dev_api, given, account)
            nonce, gas_limit = given.call.nonce, given.call.gas_limit
            if nonce is None:
                nonce = nonces.get(sender, account.nonce if account else 0)
            tip, fee_cap = await fees_of(dev_api, given, base_fee_after(parent))
            if gas_limit is None:
                share = rules.block_gas_limit(parent.shard_count) // counts[block_index]
                share = min(share, rules.transaction_gas_limit)
                share = share if can_afford(given, account, share * fee_cap) else 0
                estimate = estimate_after(dev_api, given, kept, (tip, fee_cap))
                gas_limit = await _gas_limit(
                    estimate, share, may_pad=not is_wallet(given.call.request, account)
                )
            raw = signer(nonce, tip, fee_cap, gas_limit)
        else:
            raw = given
        transaction = decode_transaction(raw, impersonated_in(raw), cluster=dev_api.cluster_id)
        nonces[transaction.sender] = transaction.nonce + 1
        raws.append(raw)
    return raws


async def _gas_limit(estimate: Awaitable[int], share: int, *, may_pad: bool) -> int:
    """Return the `estimate`, or `share` if it fails; with `may_pad`, the higher of them. Raises Rejected if there is
    neither.
    """
    try:
        return max(share if may_pad else 0, await estimate)
    except Rejected:
        if not share:
            raise
        return share


def parse_pairs(value: object) -> list[Pair]:
    """Read the transactions of a reorg. Raises InvalidInput."""
    if type(value) is not list or any(type(pair) is not list or len(pair) != 2 for pair in value):
        raise InvalidInput(
            "expected a list of pairs, each a transaction and the index of its block"
        )
    if len(value) > RPC_BATCH_MAX:
        raise InvalidInput(f"a reorg has at most {RPC_BATCH_MAX} transactions")
    return [
        Pair(parse_bytes(given) if type(given) is str else parse_sending(given), parse_number(at))
        for given, at in value
    ]


METHODS: Final = (
    Method("anvil_rollback", rollback, (Argument("depth", parse_number, 1),), Cost.BLOCK),
    Method(
        "anvil_reorg",
        reorg,
        (
            Argument("depth", parse_number, field="depth"),
            Argument("transactions", parse_pairs, (), field="tx_block_pairs"),
        ),
        Cost.EXECUTION,
    ),
)
