"""The operator's cap on what a transaction may offer in fees. It protects senders from their own mistakes."""

from __future__ import annotations

from decimal import Decimal
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import Rejected
from quarkparsec.operator_limits import Limits

_WEI_PER_ETHER: Final = 10**18


def check_fee(transaction: Transaction, limits: Limits) -> None:
    """Raise Rejected, in geth's words, if the transaction could pay more than the cap."""
    if not limits.fee_ether:
        return
    fee = transaction.gas_limit * transaction.max_fee_per_gas
    if fee > Decimal(str(limits.fee_ether)) * _WEI_PER_ETHER:  # 0.3 is no exact float
        raise Rejected(
            f"tx fee ({fee / _WEI_PER_ETHER:.2f} ether) exceeds the configured cap "
            f"({limits.fee_ether:.2f} ether); {limits.cite('rpc.txfeecap')}"
        )
