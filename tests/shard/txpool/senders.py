"""Senders, rules and transactions for tests of the pool."""

from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.state.account import Account
from quarkparsec.types import Epoch, Gas, Hash32, Nonce, Recipient, ShardKey, Wei

ALICE, BOB, CAROL = (Recipient(bytes((index,)) * 20) for index in (1, 2, 3))
COINBASE = Recipient(bytes(20))
RULES = AdmissionRules(7, "prague", Gas(1_000_000), Gas(900_000), COINBASE)
KEY = ShardKey(5)
RICH = Wei(10**18)
FREE_RULES = RULES._replace(has_free_gas=True)


def signed(
    sender: Recipient = ALICE,
    nonce: int = 0,
    price: int = 100,
    tip: int | None = None,
    gas_limit: int = 21_000,
    value: int = 0,
    chain_id: int = 7,
    data: bytes = b"",
) -> Transaction:
    """A decoded transaction. The pool doesn't check signatures."""
    tip = price if tip is None else tip
    name = repr((sender, nonce, price, tip, gas_limit, value, data)).encode()
    return Transaction(
        type=2,
        chain_id=chain_id,
        nonce=nonce,
        max_priority_fee_per_gas=tip,
        max_fee_per_gas=price,
        gas_limit=gas_limit,
        to=BOB,
        value=value,
        data=data,
        access_list=(),
        authorizations=(),
        parity=0,
        r=1,
        s=1,
        sender=sender,
        hash=Hash32(name.rjust(32)),
        raw=data or name,
    )


def add(
    pool: Pool, transaction: Transaction, nonce: int = 0, balance: int = RICH, now_ms: int = 0
) -> None:
    account = Account(Nonce(nonce), Wei(balance), EMPTY_TRIE_ROOT, EMPTY_HASH, KEY)
    pool.add(Candidate(transaction, KEY), account, now_ms, Epoch(1))
