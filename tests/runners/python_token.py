"""A token for tests. Balances are rows, so each is where its owner lives. There is no access control."""

from typing import Final

from quarkparsec.chain.rows import RowPlace, row_of
from quarkparsec.runners.evm.faults import Revert
from quarkparsec.runners.host import Host
from quarkparsec.types import Recipient
from tests.runners.python_machine import account, arguments, program, slot, word

MINT, PAY, TAKE, LOOK = range(4)
_BALANCE: Final = slot(1)


@program
def token(host: Host) -> None:
    """(what, who, amount): mint for somebody, pay them, take from them, or look what they have."""
    what, who, amount = word(host, 0), account(host, 1), word(host, 2)
    if what == MINT:
        host.store_row(who, _BALANCE, host.load_row(who, _BALANCE) + amount)
        return
    if what == LOOK:
        host.output = host.load_row(who, _BALANCE).to_bytes(32, "big")
        return
    payer, payee = (host.caller, who) if what == PAY else (who, host.caller)
    have = host.load_row(payer, _BALANCE)
    if have < amount:
        raise Revert
    host.store_row(payer, _BALANCE, have - amount)
    host.credit_row(payee, _BALANCE, amount)


def order(what: int, who: Recipient, amount: int) -> bytes:
    """The input of a call."""
    return arguments(what, who, amount)


def balance_of(contract: Recipient, owner: Recipient) -> RowPlace:
    """The row with somebody's balance."""
    return row_of(contract, owner, _BALANCE)
