"""The rules of a block in JSON, and their changes."""

from typing import Any

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.members.quorum import ChainMember
from quarkparsec.chain.rules import AllowList, ChainRules, RuleChange, rules_in_force
from quarkparsec.codec.quantities import data, quantity


def rules_view(block: RootBlock, first_rules: ChainRules) -> dict[str, Any]:
    """Render the rules of `block`, and their upcoming changes. `first_rules` are those of the genesis file."""
    rules = rules_in_force(block.rules, first_rules)
    return {
        "since": quantity(rules.since),
        "trueBlocks": block.is_true,
        "revision": quantity(rules.revision),
        **values_view(rules),
        "nextProposal": quantity((block.next_rules or rules).proposals + 1),
        "upcoming": [
            {"atBlock": quantity(change.block), **values_view(change)}
            for change in block.upcoming
            if change.values
        ],
    }


def values_view(rules: ChainRules | RuleChange) -> dict[str, Any]:
    """Render the values of `rules` that can change. A RuleChange has only the new ones."""
    gas_limit, transaction_gas_limit = rules.gas_limit, rules.transaction_gas_limit
    view = {
        "fork": rules.fork,
        "gasLimit": quantity(gas_limit) if gas_limit else None,
        "transactionGasLimit": quantity(transaction_gas_limit) if transaction_gas_limit else None,
        "coinbase": data(rules.coinbase) if rules.coinbase else None,
        "codeSizeLimit": quantity(rules.code_size_limit) if rules.code_size_limit else None,
        "senders": _allowed_view(rules.senders),
        "deployers": _allowed_view(rules.deployers),
        "producer": rules.producer and data(rules.producer),
        "owner": rules.owner and data(rules.owner),
        "spreadContracts": rules.spread_contracts,
        "baseFeeDoublingSeconds": _number_view(rules.base_fee_doubling_s),
        "minBaseFee": _number_view(rules.min_base_fee),
        "fixedBaseFee": _number_view(rules.fixed_base_fee),
        "deniedSenders": _allowed_view(rules.denied_senders),
        "senderRoles": rules.sender_roles,
        "deployerRoles": rules.deployer_roles,
        "roleAdmins": _allowed_view(rules.role_admins),
        "members": None if rules.members is None else list(map(member_view, rules.members)),
        "threshold": _number_view(rules.threshold),
        "reserveRefills": _number_view(rules.reserve_refills),
        "directMints": rules.direct_mints,
        "childrenAtHome": rules.children_at_home,
        "liveSpreading": rules.live_spreading,
        "collectBaseFee": rules.collect_base_fee,
        "revision": _number_view(rules.next_revision) if isinstance(rules, RuleChange) else None,
    }
    return {name: value for name, value in view.items() if value is not None}


def member_view(member: ChainMember) -> dict[str, str]:
    """Render one `member` of a chain."""
    approver = {"approver": data(member.approver)} if member.approver else {}
    return {"address": data(member.address), "label": member.label, **approver}


def _number_view(number: int | None) -> str | None:
    return None if number is None else quantity(number)


def _allowed_view(allowed: AllowList | None) -> list[str] | None:
    return None if allowed is None else list(map(data, sorted(allowed)))
