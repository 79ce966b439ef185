"""The rules for admission to the pool. Errors use geth's words.

These are the rules of geth's `ValidateTransaction` that a decoded transaction can still break. Rules that need more
of the state than nonce, balance and role are checked by the runner; if a transaction breaks one, it is dropped from
the pool.
"""

from typing import Final, NamedTuple

from quarkparsec.chain.chain_ids import split_chain_id
from quarkparsec.chain.fees import intrinsic_and_floor_gas, lowest_base_fee
from quarkparsec.chain.fork import FEATURES, Fork
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.permissions.roles import role_place
from quarkparsec.chain.revisions import LATEST_REVISION
from quarkparsec.chain.rules import USUAL_PERMISSIONS, ChainRules, Permissions, rules_in_force
from quarkparsec.chain.transaction import (
    NATIVE,
    SET_CODE,
    UNPROTECTED,
    Transaction,
    check_permitted,
)
from quarkparsec.errors import Rejected
from quarkparsec.limits import FREE_REPLACEMENTS_MAX
from quarkparsec.operator_limits import Limits
from quarkparsec.state.account import Account
from quarkparsec.state.readers.shard import StateSource
from quarkparsec.state.spreading import SPREAD_ADDRESS, SWITCH_OFF, SWITCH_ON
from quarkparsec.types import Gas, Hash32, Recipient, Wei, home_key

_UNDERPRICED: Final = "replacement transaction underpriced"


class AdmissionRules(NamedTuple):
    """What admission needs to know of the next block's rules."""

    chain_id: int
    """The cluster's chain id. The chain ids of its shard keys are valid, too."""
    fork: Fork
    gas_limit: Gas
    """The gas limit of a shard block."""
    transaction_gas_limit: Gas
    """The gas limit of a transaction."""
    coinbase: Recipient
    """The recipient of the fees."""
    permissions: Permissions = USUAL_PERMISSIONS
    takes_unprotected: bool = False
    """Whether transactions without a chain id may enter. Only blocks of data format 6 and later take them, because
    older releases can't read them."""
    spread_contracts: bool = False
    has_free_gas: bool = False
    least_base_fee: int = 0
    """How far the base fee can fall under these rules. No block could take a lower fee cap."""


def rules_of(
    genesis: Genesis, named: ChainRules | None = None, base_fee: int = 0
) -> AdmissionRules:
    """Return the admission rules for a block with the chain rules `named`, or with those of `genesis` if None.

    If the rules set no lowest base fee, the default bound is derived from the block's `base_fee`.
    """
    rules = rules_in_force(named, genesis.rules)
    return AdmissionRules(
        genesis.chain_id,
        rules.fork,
        rules.gas_limit,
        rules.transaction_gas_limit,
        rules.coinbase,
        # Block 0 names no revision, and a new chain's first transaction must get into the pool.
        (named or rules._replace(revision=LATEST_REVISION)).permissions,
        named is not None,
        rules.spread_contracts,
        not genesis.base_fee,
        rules.least_base_fee or lowest_base_fee(Wei(base_fee), rules),
    )


def _asks_to_spread(transaction: Transaction) -> bool:
    """Return whether `transaction` asks for its new contracts to be spread.

    On a chain without that feature, a block would run it as an ordinary transaction, and the contract couldn't be
    spread later.
    """
    if transaction.to == SPREAD_ADDRESS and transaction.data == SWITCH_ON:
        return True
    return any(recipient == SPREAD_ADDRESS for recipient, _ in transaction.access_list)


def _check_switch(transaction: Transaction) -> None:
    """Raise Rejected unless `transaction`, which is sent to SPREAD_ADDRESS, is a valid switch: data 0x01 or 0x00, and
    no value.

    A block would take anything else for a payment to an account that nobody controls.
    """
    if transaction.value or transaction.data not in (SWITCH_OFF, SWITCH_ON):
        raise Rejected("the switch for spread contracts takes the data 0x01 or 0x00, and no ether")


def _check_spreading(transaction: Transaction, rules: AdmissionRules) -> None:
    if not rules.spread_contracts and _asks_to_spread(transaction):
        raise Rejected(
            "this chain has no spread contracts; its operator allows them with "
            "`quarkparsec change-rules --spread-contracts`"
        )
    if rules.spread_contracts and transaction.to == SPREAD_ADDRESS:
        _check_switch(transaction)


def check_admissible(transaction: Transaction, rules: AdmissionRules) -> None:
    """Raise Rejected if no block with these rules can include the transaction, whatever the state."""
    if transaction.chain_id != rules.chain_id:
        _check_other_id(transaction, rules)
    check_permitted(transaction, rules.permissions)
    if transaction.max_fee_per_gas < rules.least_base_fee:
        raise Rejected(
            f"transaction underpriced: maxFeePerGas {transaction.max_fee_per_gas} is below "
            f"this chain's lowest base fee, {rules.least_base_fee}"
        )
    if transaction.access_list or transaction.to == SPREAD_ADDRESS:
        _check_spreading(transaction, rules)
    if transaction.type == SET_CODE and not FEATURES[rules.fork].has_delegations:
        raise Rejected("transaction type not supported: set code before prague")
    if transaction.gas_limit > rules.gas_limit:
        raise Rejected(
            f"exceeds block gas limit: a transaction may have {rules.transaction_gas_limit} gas"
        )
    if transaction.gas_limit > rules.transaction_gas_limit:
        raise Rejected(
            f"transaction gas limit too high (cap: {rules.transaction_gas_limit}, "
            f"tx: {transaction.gas_limit})"
        )
    needed, floor = intrinsic_and_floor_gas(transaction, rules.fork)
    if transaction.gas_limit < needed:
        raise Rejected(
            f"intrinsic gas too low: gas {transaction.gas_limit}, minimum needed {needed}"
        )
    if transaction.gas_limit < floor:
        raise Rejected(
            "insufficient gas for floor data gas cost: "
            f"gas {transaction.gas_limit}, minimum needed {floor}"
        )


def check_roles(transaction: Transaction, rules: AdmissionRules, state: StateSource) -> None:
    """Raise Rejected if the chain has role lists, and the sender of `transaction` lacks a role that it needs in the
    committed `state`.

    Roles that may be stored in another shard are left for the block to check.
    """

    def has_role(contract: Recipient, account: Recipient) -> bool:
        is_here = transaction.origin_key == home_key(account)  # otherwise, the block will find out
        return not is_here or bool(state.storage(*role_place(contract, account)))

    if rules.permissions.role_lists:
        check_admissible(transaction, rules)  # under a wrong chain id, the sender is wrong, too
        check_permitted(transaction, rules.permissions, has_role)


def _check_other_id(transaction: Transaction, rules: AdmissionRules) -> None:
    """Check a `transaction` whose chain id isn't the cluster's. Raise Rejected unless the id belongs to one of the
    cluster's shard keys, or it has none and `rules` allow that.
    """
    if not transaction.is_protected:
        if not rules.takes_unprotected:
            raise Rejected(f"{UNPROTECTED} until the chain uses data format 6")
    elif transaction.type == NATIVE or split_chain_id(transaction.chain_id)[0] != rules.chain_id:
        raise Rejected(
            f"invalid chain id for signer: have {transaction.chain_id} want {rules.chain_id}"
        )


def check_key(transaction: Transaction, account: Account | None, cost: int) -> None:
    """Raise Rejected if `transaction` is signed for another shard key than its sender's `account` has. Under that
    key, the sender has no money for `cost`.
    """
    key = transaction.from_key
    if key is not None and account is not None and account.shard_key != key:
        raise Rejected(
            f"insufficient funds for gas * price + value: balance 0 under key {key:#010x}, "
            f"tx cost {cost}; the account in this shard has key {account.shard_key:#010x}"
        )


def check_nonce(transaction: Transaction, account_nonce: int) -> None:
    """Raise Rejected if the nonce has been used."""
    if transaction.nonce < account_nonce:
        raise Rejected(f"nonce too low: next nonce {account_nonce}, tx nonce {transaction.nonce}")


def check_funds(cost: int, pending_cost: int, balance: int) -> None:
    """Raise Rejected unless `balance` covers a new transaction's `cost`, and the `pending_cost` of its sender's other
    transactions.
    """
    overshot = cost + pending_cost - balance
    if overshot > 0:
        queued = f"queued cost {pending_cost}, " if pending_cost else ""
        raise Rejected(
            f"insufficient funds for gas * price + value: balance {balance}, "
            f"{queued}tx cost {cost}, overshot {overshot}"
        )


def check_replacement(
    held: Transaction,
    transaction: Transaction,
    rules: AdmissionRules,
    earlier: tuple[Hash32, ...],
    limits: Limits,
) -> tuple[Hash32, ...]:
    """Raise Rejected unless the fee cap and the tip of `transaction` are high enough to replace `held`.

    Where gas is free, the same price is enough, as in Besu: an account without ether can't offer more. `earlier` has
    the hashes of the transactions with this nonce that were replaced in that way. Return `earlier`, with `held` added
    if this is such a replacement.
    """
    if is_raised(held, transaction, limits):
        return earlier
    if (
        not rules.has_free_gas
        or transaction.max_fee_per_gas < held.max_fee_per_gas
        or transaction.max_priority_fee_per_gas < held.max_priority_fee_per_gas
    ):
        raise Rejected(limits.cite_if_set(_UNDERPRICED, "txpool.pricebump"))
    if transaction.hash in earlier:  # or anybody who has seen it could undo its cancellation
        raise Rejected(f"{_UNDERPRICED}: it has been replaced itself")
    if len(earlier) >= FREE_REPLACEMENTS_MAX:
        raise Rejected(
            f"{_UNDERPRICED}: after {FREE_REPLACEMENTS_MAX} replacements, this nonce needs a higher price"
        )
    return (*earlier, held.hash)


def is_raised(held: Transaction, transaction: Transaction, limits: Limits) -> bool:
    """Return whether `transaction` raises both the fee cap and the tip of `held` by the price bump in `limits`. That
    is enough to replace it on any chain.
    """
    percent = limits.price_bump_percent
    return (
        transaction.max_fee_per_gas >= _bumped(held.max_fee_per_gas, percent)
        and transaction.max_priority_fee_per_gas >= _bumped(held.max_priority_fee_per_gas, percent)
        # `_bumped` raises nothing if the price or the percentage is 0.
        and transaction.max_fee_per_gas > held.max_fee_per_gas
    )


def _bumped(price: int, percent: int) -> int:
    """Return `price` raised by `percent`. As in geth, that is rounded down, but a raise is at least one wei."""
    return price + max(1, price * percent // 100) if price and percent else price
