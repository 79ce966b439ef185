"""The gas that a transaction uses before it runs, and the price of gas in an epoch.

*Intrinsic gas* pays for the transaction itself (EIP-2028, EIP-2930, EIP-3860, EIP-7702). The *floor* is the minimum
that a transaction pays for its data, however little it executes (EIP-7623, Prague).

The whole cluster has one *base fee*. If the rules give it a doubling time, it follows time and the load of all
shards (`load`). Otherwise it changes by at most an eighth with every block, so that the blocks of the fullest shard
are half full on average (EIP-1559). The rules can also fix it, or say how low it may fall. By default that is 0.001
gwei, so it rises in time if an idle chain is flooded. If a chain begins with a base fee of 0, gas is free forever.

The base fee is burned, and the *tip*, which is the rest of the price, goes to the coinbase. Under the rule
`collect_base_fee`, nothing is burned: the base fee is added to the tips, and is reported and credited with them.
"""

from collections.abc import Sized
from typing import Final, Protocol

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fork import FEATURES, Fork
from quarkparsec.chain.header import Header
from quarkparsec.chain.load import LoadRecord, record_of
from quarkparsec.chain.rules import ChainRules
from quarkparsec.chain.transaction import AccessList, Transaction
from quarkparsec.types import Demand, Gas, Recipient, Wei

TRANSACTION_GAS: Final = 21_000
CREATION_GAS: Final = 32_000
INITCODE_WORD_GAS: Final = 2
ZERO_BYTE_GAS: Final = 4
NONZERO_BYTE_GAS: Final = 16
ACCESS_RECIPIENT_GAS: Final = 2_400
ACCESS_SLOT_GAS: Final = 1_900
AUTHORIZATION_GAS: Final = 25_000
FLOOR_TOKEN_GAS: Final = 10

BASE_FEE_MIN: Final = Wei(1_000_000)
"""The default lowest base fee: 0.001 gwei. Ten doublings take it to a gwei. From 7 wei, that takes 27."""

_NONZERO_BYTE_TOKENS: Final = NONZERO_BYTE_GAS // ZERO_BYTE_GAS
"""The tokens of EIP-7623 for a nonzero byte of data. A zero byte is one token."""
_ELASTICITY: Final = 2
_BASE_FEE_CHANGE_DENOMINATOR: Final = 8


class Priced(Protocol):
    """The fields that decide the gas and the price of a transaction, or of an unsigned call."""

    @property
    def to(self) -> Recipient | None: ...
    @property
    def data(self) -> bytes: ...
    @property
    def access_list(self) -> AccessList: ...
    @property
    def authorizations(self) -> Sized: ...
    @property
    def max_fee_per_gas(self) -> int: ...
    @property
    def max_priority_fee_per_gas(self) -> int: ...


def intrinsic_and_floor_gas(transaction: Priced, fork: Fork) -> tuple[Gas, Gas]:
    """Return `intrinsic_gas` and `floor_gas`, computed with one pass over the data."""
    size, zeros = len(transaction.data), transaction.data.count(0)
    tokens = zeros + _NONZERO_BYTE_TOKENS * (size - zeros)
    gas = TRANSACTION_GAS + ZERO_BYTE_GAS * tokens
    if transaction.to is None:
        gas += CREATION_GAS + INITCODE_WORD_GAS * (size + 31 >> 5)
    for _, slots in transaction.access_list:
        gas += ACCESS_RECIPIENT_GAS + ACCESS_SLOT_GAS * len(slots)
    features = FEATURES[fork]
    if features.has_delegations:
        gas += AUTHORIZATION_GAS * len(transaction.authorizations)
    return Gas(gas), Gas(
        TRANSACTION_GAS + FLOOR_TOKEN_GAS * tokens if features.has_floor_gas else 0
    )


def intrinsic_gas(transaction: Transaction, fork: Fork) -> Gas:
    """Return the gas that `transaction` uses before its first instruction."""
    return intrinsic_and_floor_gas(transaction, fork)[0]


def floor_gas(transaction: Transaction, fork: Fork) -> Gas:
    """Return the minimum gas that `transaction` is charged for (EIP-7623), or 0 before Prague."""
    return intrinsic_and_floor_gas(transaction, fork)[1]


def gas_after_refund(spent: int, refund: int, floor: int) -> Gas:
    """Return the gas to charge: `spent` less a refund of at most a fifth (EIP-3529), but at least `floor`."""
    return Gas(max(spent - min(refund, spent // 5), floor))


def effective_gas_price(transaction: Priced, base_fee: Wei) -> Wei:
    """Return the price per gas that the sender pays (EIP-1559). The fee cap must cover `base_fee`."""
    return Wei(min(transaction.max_fee_per_gas, base_fee + transaction.max_priority_fee_per_gas))


def burned_per_gas(base_fee: int, rules: ChainRules | None) -> Wei:
    """Return how much of each unit of gas's price is burned in a block with `base_fee` that names `rules`."""
    return Wei(0 if rules and rules.collect_base_fee else base_fee)


def next_base_fee(parent_base_fee: Wei, gas_used: Gas, gas_limit: Gas) -> Wei:
    """Return the base fee after an epoch that used `gas_used` of `gas_limit` (EIP-1559)."""
    target = gas_limit // _ELASTICITY
    if gas_used == target:
        return parent_base_fee
    change = parent_base_fee * abs(gas_used - target) // target // _BASE_FEE_CHANGE_DENOMINATOR
    if gas_used > target:
        return Wei(parent_base_fee + max(change, 1))
    return Wei(parent_base_fee - change)


def base_fee_after(block: RootBlock | Header, rules: ChainRules | None = None) -> Wei:
    """Return the base fee of the epoch that follows `block`.

    `rules` are those of that epoch. They are needed only after a block that names none, such as block 0. If `block`
    is just a header, which says nothing about shards, plain EIP-1559 applies.
    """
    if isinstance(block, Header):
        return next_base_fee(block.base_fee, block.gas_used, block.gas_limit)
    base_fee, gas_limit = block.header.base_fee, block.header.gas_limit
    rules = rules or block.next_rules
    if rules and rules.base_fee_doubling_s:
        return base_fee_after_time(base_fee, record_of(block.header) or LoadRecord(), rules)
    gas_used = block.gas_as_fullest
    if block.demand == Demand.UNMET:
        gas_used = gas_limit
    elif block.demand == Demand.PUT_OFF:
        gas_used = Gas(max(gas_used, gas_limit // _ELASTICITY))
    return _bounded(next_base_fee(base_fee, gas_used, gas_limit), base_fee, rules)


def base_fee_after_time(base_fee: Wei, record: LoadRecord, rules: ChainRules) -> Wei:
    """Return the next base fee on a chain where it moves with elapsed time instead of with each block (`load`).

    `base_fee` and the load `record` are the latest root block's. `rules` give the doubling time and the bounds.
    """
    return _bounded(record.move(base_fee, rules.base_fee_doubling_s), base_fee, rules)


def base_fee_after_empty(base_fee: Wei, gas_limit: Gas, rules: ChainRules | None = None) -> Wei:
    """Return the base fee after a root block in which no shard took part, if `rules` have no doubling time."""
    return _bounded(next_base_fee(base_fee, Gas(0), gas_limit), base_fee, rules)


def within_rules(base_fee: Wei, rules: ChainRules | None) -> Wei:
    """Return the fixed base fee of `rules` if they have one, or else `base_fee`, raised to their minimum."""
    if rules is None:
        return base_fee
    return Wei(rules.fixed_base_fee or max(base_fee, rules.min_base_fee))


def is_outdated(base_fee: Wei, rules: ChainRules | None) -> bool:
    """Return whether `rules`, those of the next block, no longer allow the latest block's `base_fee`.

    That matters because wallets take their price from the latest block.
    """
    return bool(base_fee) and within_rules(base_fee, rules) != base_fee


def lowest_base_fee(base_fee: Wei, rules: ChainRules | None) -> Wei:
    """Return the lowest value to which `base_fee` can fall under `rules`, however long the chain is idle."""
    return _bounded(Wei(0), base_fee, rules)


def _bounded(moved: Wei, before: Wei, rules: ChainRules | None) -> Wei:
    """Return the new base fee `moved` within the bounds of `rules`. `before` is the previous base fee.

    Free gas stays free. Without a bound in the rules, the fee falls no lower than BASE_FEE_MIN, or than `before` if
    that is lower already.
    """
    if not before:
        return Wei(0)
    if rules and rules.least_base_fee:
        return within_rules(moved, rules)
    return Wei(max(moved, min(before, BASE_FEE_MIN)))
