"""An Ethereum block on a small state, executed by our decoder, executor, journal and encodings.

The state is that of one shard, and the coinbase is paid after each transaction. The result holds everything that
Ethereum commits to, so it can be compared with any other implementation.
"""

from collections.abc import Mapping
from typing import NamedTuple

from quarkparsec.chain.fork import Fork
from quarkparsec.chain.log import bloom
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.outcome import Done
from quarkparsec.state.place import Place
from quarkparsec.state.working_state import WorkingState
from quarkparsec.trie.lists import ordered_root
from quarkparsec.types import Gas, Recipient, ShardId, Wei, home_key
from tests.conformance.state_case import credit_coinbase
from tests.runners.dict_state import DictState
from tests.runners.scene import BASE_FEE, CHAIN_ID, COINBASE, KEY

NUMBER = 300
"""The block's number, high enough that BLOCKHASH can't reach all earlier blocks."""
TIMESTAMP = 1_700_000_000
GAS_LIMIT = 12_000_000
PREVRANDAO = keccak(b"seed")


class AccountContents(NamedTuple):
    """An account with all its contents. Zero slots are left out."""

    nonce: int = 0
    balance: int = 0
    code: bytes = b""
    storage: Mapping[int, int] = {}


class BlockCase(NamedTuple):
    """The input of a block."""

    fork: Fork
    holdings: Mapping[bytes, AccountContents]
    transactions: tuple[bytes, ...]


class Executed(NamedTuple):
    """The fields of a receipt."""

    succeeded: bool
    cumulative_gas_used: int
    logs: tuple[tuple[bytes, tuple[bytes, ...], bytes], ...]


class Ended(NamedTuple):
    """The result of a block. The roots come last, because a difference in them explains least."""

    rejected: tuple[int, ...]
    """The indexes of the transactions that can't be in the block."""
    executed: tuple[Executed, ...]
    holdings: Mapping[bytes, AccountContents]
    state_root: bytes
    receipts_root: bytes
    transactions_root: bytes
    bloom: bytes


def block_hash(number: int) -> bytes:
    """The hash of an earlier block."""
    return keccak(str(number).encode())


def run(case: BlockCase) -> Ended:
    """Execute the transactions one after another, and leave out those that are refused."""
    block = BlockContext(
        CHAIN_ID,
        NUMBER,
        TIMESTAMP,
        Gas(GAS_LIMIT),
        Wei(BASE_FEE),
        COINBASE,
        PREVRANDAO,
        lambda number: keccak(str(number).encode()),
        case.fork,
        any_key=True,
        everywhere=frozenset(),
    )
    state = DictState()
    for recipient, holding in case.holdings.items():
        storage, key = dict(holding.storage), home_key(Recipient(recipient))
        state.put(recipient, holding.balance, holding.nonce, holding.code, storage, key)
    working = WorkingState(state, Place(ShardId(0), 1))
    included: list[tuple[Transaction, Receipt]] = []
    rejected = []
    used = 0
    for index, raw in enumerate(case.transactions):
        try:
            transaction = decode_transaction(raw)
        except InvalidInput, Rejected:
            rejected.append(index)
            continue
        done = execute(working, transaction, KEY, block, GAS_LIMIT - used)
        if not isinstance(done, Done):
            rejected.append(index)
            continue
        credit_coinbase(working, COINBASE, done.tip)
        used += done.gas_used
        included.append((transaction, _receipt(transaction, done, used)))
    state.absorb(working)
    return _ended(state, tuple(rejected), included)


def _receipt(transaction: Transaction, done: Done, used: int) -> Receipt:
    logs = bloom(done.logs)
    price = Wei(0)  # not committed to by the chain
    return Receipt(
        transaction.type, done.status, Gas(used), logs, done.logs, done.gas_used, price, None
    )


def _ended(
    state: DictState, rejected: tuple[int, ...], included: list[tuple[Transaction, Receipt]]
) -> Ended:
    receipts = [receipt for _, receipt in included]
    logs = [log for receipt in receipts for log in receipt.logs]
    return Ended(
        rejected,
        tuple(
            Executed(
                receipt.status == 1,
                receipt.cumulative_gas_used,
                tuple((log.recipient, log.topics, log.data) for log in receipt.logs),
            )
            for receipt in receipts
        ),
        {recipient: contents_of_account(state, recipient) for recipient in state.accounts},
        state.ethereum_root(),
        ordered_root([receipt.encode() for receipt in receipts]),
        ordered_root([transaction.raw for transaction, _ in included]),
        bloom(tuple(logs)),
    )


def contents_of_account(state: DictState, recipient: Recipient) -> AccountContents:
    account = state.accounts[recipient]
    words = state.slots[recipient].items()
    storage = {int.from_bytes(slot, "big"): word for slot, word in words if word}
    return AccountContents(
        account.nonce,
        account.balance,
        state.codes[account.code_hash] if account.has_code else b"",
        storage,
    )
