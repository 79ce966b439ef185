"""The argument of admin_changeRules. A change is for ever, so a member with an unknown name is refused."""

from __future__ import annotations

from typing import Final, NamedTuple

from quarkparsec.chain.fork import FORKS, Fork
from quarkparsec.chain.rules import ALLOWED_MAX, AllowList, RuleChange
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.members import as_object, optional
from quarkparsec.jsonrpc.arguments.scalars import parse_bool, parse_count, parse_recipient

_VALUES: Final = (
    "fork",
    "gasLimit",
    "transactionGasLimit",
    "coinbase",
    "codeSizeLimit",
    "senders",
    "deployers",
    "producer",
    "owner",
    "spreadContracts",
    "baseFeeDoublingSeconds",
    "minBaseFee",
    "fixedBaseFee",
    "deniedSenders",
)
_MEMBERS: Final = (*_VALUES, "atBlock", "dryRun")


class WantedChange(NamedTuple):
    """A change of rules. Block 0 stands for the earliest one that is possible."""

    change: RuleChange
    is_dry_run: bool


def parse_rule_change(value: object) -> WantedChange:
    """Read new values for some rules, and the block from which they hold."""
    members = as_object(value)
    if unknown := sorted(members.keys() - set(_MEMBERS)):
        raise InvalidInput(f"unknown field {unknown[0][:64]!r}; there are {', '.join(_MEMBERS)}")
    change = RuleChange(
        optional(members, "atBlock", _parse_positive, 0),
        optional(members, "fork", _parse_fork),
        optional(members, "gasLimit", _parse_positive),
        optional(members, "transactionGasLimit", _parse_positive),
        optional(members, "coinbase", parse_recipient),
        optional(members, "codeSizeLimit", _parse_positive),
        optional(members, "senders", _parse_allowed),
        optional(members, "deployers", _parse_allowed),
        optional(members, "producer", parse_recipient),
        optional(members, "owner", parse_recipient),
        optional(members, "spreadContracts", parse_bool),
        base_fee_doubling_s=optional(members, "baseFeeDoublingSeconds", _parse_number),
        min_base_fee=optional(members, "minBaseFee", _parse_number),
        fixed_base_fee=optional(members, "fixedBaseFee", _parse_number),
        denied_senders=optional(members, "deniedSenders", _parse_allowed),
    )
    if not change.values:
        raise InvalidInput(f"nothing to change: name at least one of {', '.join(_VALUES)}")
    return WantedChange(change, optional(members, "dryRun", parse_bool, False))


def _parse_positive(value: object) -> int:
    number = parse_count(value)
    if not 0 < number < 2**63:
        raise InvalidInput("expected a number between 1 and 2^63 - 1")
    return number


def _parse_number(value: object) -> int:
    number = parse_count(value)
    if not 0 <= number < 2**63:
        raise InvalidInput("expected a number between 0 and 2^63 - 1")
    return number


def _parse_allowed(value: object) -> AllowList:
    if not isinstance(value, list) or len(value) > ALLOWED_MAX:
        raise InvalidInput(f"expected a list of at most {ALLOWED_MAX} addresses")
    return frozenset(map(parse_recipient, value))


def _parse_fork(value: object) -> Fork:
    for fork in FORKS:
        if isinstance(value, str) and value.lower() == fork:
            return fork
    raise InvalidInput(f"expected one of {', '.join(FORKS)}")
