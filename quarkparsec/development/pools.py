"""The txpools of all shards, and the order in which a block takes their transactions."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from heapq import heapify, heappop, heapreplace
from typing import Final

from quarkparsec.chain.fees import BASE_FEE_MIN, effective_gas_price
from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import Rejected
from quarkparsec.operator_limits import Limits
from quarkparsec.runners.outcome import Failed
from quarkparsec.shard.blocks.building import BuiltBlock, may_have_run
from quarkparsec.shard.candidate import Candidate, Invalid
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.rules import AdmissionRules, check_admissible
from quarkparsec.state.account import Account
from quarkparsec.types import Epoch, Hash32, Recipient, ShardId, Wei, shard_of


class Pools:
    """One txpool for each shard. Nothing expires, so a sequence number replaces the time of arrival."""

    def __init__(self, rules: AdmissionRules, shard_count: int, limits: Limits) -> None:
        self.of_shard: Final = [Pool(rules, limits) for _ in range(shard_count)]
        self._arrivals = 0

    def __iter__(self) -> Iterator[Pooled]:
        """Iterate over all pooled transactions, in the order of their arrival."""
        return iter(sorted((item for pool in self.of_shard for item in pool), key=_arrival))

    def __bool__(self) -> bool:
        return any(self.of_shard)

    def shard_of(self, candidate: Candidate) -> ShardId:
        """Return the shard of the sender of `candidate`."""
        return shard_of(candidate.transaction.origin_key, len(self.of_shard))

    def add(
        self, candidate: Candidate, sender: Account | None, epoch: Epoch, base_fee: Wei
    ) -> None:
        """Add `candidate` to the txpool of its sender's shard. `base_fee` is the next block's. Raises Rejected."""
        self._arrivals += 1
        self.of_shard[self.shard_of(candidate)].add(
            candidate, sender, self._arrivals, epoch, base_fee
        )

    def check_price(self, transaction: Transaction, base_fee: Wei, price_min: int) -> None:
        """Raise Rejected if `transaction` is inadmissible, or offers less than `base_fee` or `price_min`.

        With automine it can't wait, because no block would be mined that lowers the base fee.
        """
        check_admissible(transaction, self.of_shard[0].rules)
        if (cap := transaction.max_fee_per_gas) < base_fee:
            raise Rejected(
                f"max fee per gas less than block base fee: maxFeePerGas: {cap}, baseFee: {base_fee}"
            )
        if (price := effective_gas_price(transaction, base_fee)) < price_min:
            raise Rejected(
                f"transaction underpriced: its gas price is {price}, and the minimum is {price_min}"
            )

    def has_underpriced(self, base_fee: Wei, price_min: int) -> bool:
        """Return whether a pending transaction offers less than `base_fee`, but enough after some empty blocks."""
        least = max(BASE_FEE_MIN, price_min)
        return any(
            least <= item.transaction.max_fee_per_gas < base_fee and not pool.is_queued(item)
            for pool in self.of_shard
            for item in pool
        )

    def drop(self, transaction_hash: Hash32, reason: str) -> None:
        """Remove a transaction if it is pooled, and record `reason` for its status."""
        for pool in self.of_shard:
            if (item := pool.find(transaction_hash)) is not None:
                pool.refusals.note(item, reason)
                pool.drop(transaction_hash)

    def offer(
        self, run: Callable[[Candidate], Failed | None], base_fee: Wei, price_min: int
    ) -> list[Invalid]:
        """Pass the pending transactions to `run`, in block order. Return those that no block can ever include.

        The highest tip comes first, then the earliest arrival. A sender's transactions come in the order of their
        nonces, and stop at the first that is left out.
        """
        queues: dict[tuple[int, Recipient], list[Pooled]] = {}
        for shard_id, pool in enumerate(self.of_shard):
            for item in pool:
                if not pool.is_queued(item):
                    queues.setdefault((shard_id, item.transaction.sender), []).append(item)

        def entry(queue: list[Pooled]) -> tuple[int, int, list[Pooled]]:
            return (
                -effective_gas_price(queue[-1].transaction, base_fee),
                _arrival(queue[-1]),
                queue,
            )

        heads = [
            entry(sorted(queue, key=lambda item: -item.transaction.nonce))
            for queue in queues.values()
        ]
        heapify(heads)
        invalid = []
        while heads and -heads[0][0] >= max(base_fee, price_min):
            queue = heads[0][2]
            item = queue.pop()
            failed = run(item.candidate)
            if failed is not None and failed.is_final:
                invalid.append(Invalid(item.transaction.hash, failed.reason))
            if failed is None and queue:
                heapreplace(heads, entry(queue))
            else:
                heappop(heads)
        return invalid

    def follow(self, blocks: Mapping[ShardId, BuiltBlock]) -> None:
        """Remove the transactions that the committed `blocks` have included or invalidated."""
        for shard_id, built in blocks.items():
            if pool := self.of_shard[shard_id]:
                pool.follow(built.state.accounts, (), may_have_run=may_have_run(built.block))
                _drop_unpayable(pool, built.state.accounts)

    def update(self, shard_id: ShardId, recipient: Recipient, account: Account) -> None:
        """Remove the transactions of `recipient` that the user's edit of its `account` has invalidated."""
        if pool := self.of_shard[shard_id]:
            pool.update(recipient, account.nonce, account.balance, lambda _: False)
            _drop_unpayable(pool, {recipient: account})

    def refuse(self, invalid: Iterable[Invalid]) -> None:
        """Drop the `invalid` transactions, recording the reason for each."""
        for transaction_hash, reason in invalid:
            self.drop(transaction_hash, reason)

    def change_rules(self, rules: AdmissionRules) -> None:
        for pool in self.of_shard:
            pool.change_rules(rules)


def _drop_unpayable(pool: Pool, accounts: Mapping[Recipient, Account | None]) -> None:
    """Drop the transactions that cost more than their senders' balances in `accounts`, as hardhat's node does.

    Other chains keep a queued transaction, in case money arrives.
    """
    for item in list(pool):
        account = accounts.get(item.transaction.sender)
        if account is not None and item.cost > account.balance:
            pool.refusals.note(
                item, "insufficient funds for gas * price + value: the balance has fallen"
            )
            pool.drop(item.transaction.hash)


def _arrival(item: Pooled) -> int:
    return item.arrived_ms
