"""A plain Ethereum chain without shards: unmodified py-evm, one state, one transaction at a time.

Given the cluster's transactions in fingerprint order, it must give the same results.
"""

from collections.abc import Iterable
from typing import Any, Final, NamedTuple

from eth.constants import BLANK_ROOT_HASH
from eth.db.atomic import AtomicDB
from eth.vm.execution_context import ExecutionContext
from eth.vm.forks.prague import PragueState
from eth.vm.forks.prague.transactions import PragueTransactionBuilder
from eth_utils import ValidationError

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.transaction import Transaction
from quarkparsec.types import Hash32, Recipient, Slot
from tests.serializability.violation import Violation

Logs = tuple[tuple[bytes, tuple[bytes, ...], bytes], ...]


class Ending(NamedTuple):
    """The result of a transaction, as a receipt or a caller shows it."""

    succeeded: bool
    gas_used: int
    logs: Logs
    output: bytes


class PlainChain:
    """The accounts of a genesis file, changed by transactions."""

    def __init__(self, genesis: Genesis) -> None:
        self._genesis: Final = genesis
        self._state: Final = PragueState(AtomicDB(), _context(genesis, None, ()), BLANK_ROOT_HASH)
        accounts = {**genesis.alloc.entries, **genesis.well_known}
        for recipient, entry in accounts.items():
            self._state.set_balance(recipient, entry.balance)
            self._state.set_nonce(recipient, entry.nonce)
            self._state.set_code(recipient, entry.code)
            for slot, word in entry.storage.items():
                self._state.set_storage(recipient, int.from_bytes(slot, "big"), word)
        self._state.lock_changes()

    def begin_epoch(self, header: Header, hashes: Iterable[Hash32]) -> None:
        """Set the block that transactions see. `hashes` are those of the earlier blocks, newest first."""
        self._state.execution_context = _context(self._genesis, header, hashes)

    def move(self, source: Recipient, amount: int, target: Recipient) -> None:
        """Move money without a transaction."""
        for who, gain in ((source, -amount), (target, amount)) if amount else ():
            self._state.set_balance(who, self._state.get_balance(who) + gain)
        self._state.lock_changes()

    def send(self, transaction: Transaction) -> Ending:
        """Execute a transaction."""
        state = self._state
        try:
            computation = state.apply_transaction(PragueTransactionBuilder.decode(transaction.raw))
        except ValidationError as error:
            raise Violation(f"a plain chain refuses what the cluster did: {error}") from error
        state.lock_changes()
        used = transaction.gas_limit - computation.get_gas_remaining()
        used += computation.data_floor_gas - min(computation.get_gas_refund(), used // 5)
        logs = tuple(
            (account, tuple(topic.to_bytes(32, "big") for topic in topics), data)
            for account, topics, data in computation.get_log_entries()
        )
        return Ending(computation.is_success, used, logs, computation.output)

    # --- accounts

    def nonce(self, recipient: Recipient) -> int:
        return int(self._state.get_nonce(recipient))

    def balance(self, recipient: Recipient) -> int:
        return int(self._state.get_balance(recipient))

    def code(self, recipient: Recipient) -> bytes:
        return bytes(self._state.get_code(recipient))

    def word(self, recipient: Recipient, slot: Slot) -> int:
        return int(self._state.get_storage(recipient, int.from_bytes(slot, "big")))


def _context(genesis: Genesis, header: Header | None, hashes: Iterable[Hash32]) -> Any:
    return ExecutionContext(
        header.coinbase if header else genesis.coinbase,
        header.timestamp if header else genesis.timestamp,
        header.number if header else 0,
        0,
        header.prevrandao if header else b"\0" * 32,
        header.gas_limit if header else genesis.gas_limit,
        hashes,
        genesis.chain_id,
        header.base_fee if header else genesis.base_fee,
        0,
    )
