"""The runner for transfers: money sent to an account where no code runs.

The result is the same as in the EVM, but faster. A checked transfer can't fail, so it needs no frame and no
checkpoint, and costs only the intrinsic gas. It can't be undone either, so under a ticket everything runs in the EVM.
"""

from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.outcome import SUCCESS, Done
from quarkparsec.runners.permits import grants_admin_role
from quarkparsec.runners.validity import GasTerms
from quarkparsec.state.journal import Journal
from quarkparsec.state.spreading import SPREAD_ADDRESS, SWITCH_OFF, SWITCH_ON
from quarkparsec.types import Recipient, Wei


def is_transfer(
    journal: Journal, transaction: Transaction, recipient: Recipient, block: BlockContext
) -> bool:
    """Return whether `transaction` is a plain payment to `recipient`, which needs no EVM: it runs no code or
    precompiled contract, and sets no delegation, role or spread mode. Raises KeysNeeded."""
    return (
        not transaction.authorizations
        and recipient not in PRECOMPILES[block.fork]
        and not is_spread_switch(recipient, transaction.data, block)
        and not grants_admin_role(block, transaction.sender, recipient, transaction.data)
        and not journal.has_code(recipient)
    )


def is_spread_switch(to: Recipient, data: bytes, block: BlockContext) -> bool:
    """Return whether a call switches the spreading of its sender's later contracts on or off. Switching it off is
    always allowed.
    """
    return to == SPREAD_ADDRESS and (
        data == SWITCH_OFF or (data == SWITCH_ON and block.spread_contracts)
    )


def transfer(
    journal: Journal, transaction: Transaction, recipient: Recipient, terms: GasTerms
) -> Done:
    """Execute a checked transfer in the journal's open transaction."""
    done, cost = _settle(transaction, terms)
    journal.pay(transaction.sender, cost, recipient, transaction.value)
    return done


def debit(journal: Journal, transaction: Transaction, terms: GasTerms) -> Done:
    """Execute the sender's half of a checked transfer to another shard, in the journal's open transaction."""
    done, cost = _settle(transaction, terms)
    journal.charge(transaction.sender, cost)
    return done


def _settle(transaction: Transaction, terms: GasTerms) -> tuple[Done, int]:
    """Return the outcome of a transfer, and what the sender pays in total."""
    gas_used = max(terms.intrinsic_gas, terms.floor_gas)
    done = Done(SUCCESS, gas_used, Wei(gas_used * terms.tip), (), b"", None, None)
    return done, gas_used * terms.gas_price + transaction.value
