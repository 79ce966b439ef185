"""Four shards on which everybody uses one contract with portable code."""

from typing import Final

from quarkparsec.chain.transaction import Transaction
from tests.runners.python_token import balance_of, order, token
from tests.shard.four_shards import FourShards, contract_at, home_of, sign
from tests.shard.rounds import RoundResult
from tests.simulation.wallet import Wallet

AT: Final = contract_at(1)
"""The contract lives on shard 1."""


class TokenShards:
    """Shards on which everybody uses one contract."""

    def __init__(self, code: bytes = token, *, any_key: bool = True) -> None:
        self.shards = FourShards({AT: code}, any_key=any_key)

    def send(self, sender: Wallet, what: int, who: Wallet, amount: int) -> RoundResult:
        """Execute an order, in one round or several."""
        data = order(what, who.recipient, amount)
        transaction = sign(sender, self.shards.nonce(sender.recipient), AT, data=data)
        return self.run(transaction)

    def run(self, transaction: Transaction) -> RoundResult:
        """Run rounds until a transaction is executed."""
        candidate = self.shards.candidate(transaction)
        for _ in range(4):
            settled = self.shards.run(candidate)
            if settled.places(transaction):
                return settled
            candidate = settled.learned[0]
        raise AssertionError("it is never executed")

    def balance(self, holder: Wallet) -> int:
        row = balance_of(AT, holder.recipient)
        state = self.shards.states[home_of(holder.recipient)]
        return state.storage(*row) if state.account(row.account) else 0
