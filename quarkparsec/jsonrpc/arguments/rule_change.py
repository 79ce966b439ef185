"""The argument of admin_changeRules. A change is for ever, so a field with an unknown name is refused."""

from functools import partial
from typing import Final, NamedTuple

from quarkparsec.chain.fork import FORKS, Fork
from quarkparsec.chain.members.quorum import MEMBERS_MAX, ChainMember, Members
from quarkparsec.chain.rule_values import REFILL_BITS
from quarkparsec.chain.rules import ALLOWED_MAX, AllowList, RuleChange
from quarkparsec.codec.times import TIME_MAX_S
from quarkparsec.crypto.signatures import SIGNATURE_BYTES, with_usual_parity
from quarkparsec.errors import InvalidInput, UnknownField
from quarkparsec.jsonrpc.arguments.argument import as_object, optional
from quarkparsec.jsonrpc.arguments.network import parse_short_bytes
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_bool,
    parse_count,
    parse_recipient,
    parse_text,
)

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
    "senderRoles",
    "deployerRoles",
    "roleAdmins",
    "members",
    "threshold",
    "reserveRefills",
    "directMints",
    "childrenAtHome",
    "liveSpreading",
    "collectBaseFee",
    "revision",
)
_FIELDS: Final = (*_VALUES, "atBlock", "dryRun", "expires", "signatures")


class WantedChange(NamedTuple):
    """A requested change of rules. Block 0 stands for the earliest possible block."""

    change: RuleChange
    is_dry_run: bool


def parse_rule_change(value: object) -> WantedChange:
    """Read new values for some rules, and the block from which they hold."""
    fields = as_object(value)
    if unknown := sorted(fields.keys() - set(_FIELDS)):
        raise UnknownField(f"unknown field {unknown[0][:64]!r}; there are {', '.join(_FIELDS)}")
    change = RuleChange(
        optional(fields, "atBlock", _parse_block, 0),
        optional(fields, "fork", _parse_fork),
        optional(fields, "gasLimit", _parse_positive),
        optional(fields, "transactionGasLimit", _parse_positive),
        optional(fields, "coinbase", parse_recipient),
        optional(fields, "codeSizeLimit", _parse_positive),
        optional(fields, "senders", _parse_allowed),
        optional(fields, "deployers", _parse_allowed),
        optional(fields, "producer", parse_recipient),
        optional(fields, "owner", parse_recipient),
        optional(fields, "spreadContracts", parse_bool),
        base_fee_doubling_s=optional(fields, "baseFeeDoublingSeconds", _parse_number),
        min_base_fee=optional(fields, "minBaseFee", _parse_number),
        fixed_base_fee=optional(fields, "fixedBaseFee", _parse_number),
        denied_senders=optional(fields, "deniedSenders", _parse_allowed),
        sender_roles=optional(fields, "senderRoles", parse_bool),
        deployer_roles=optional(fields, "deployerRoles", parse_bool),
        role_admins=optional(fields, "roleAdmins", _parse_allowed),
        members=optional(fields, "members", parse_members),
        threshold=optional(fields, "threshold", _parse_positive),
        reserve_refills=optional(
            fields, "reserveRefills", partial(_parse_number, bits=REFILL_BITS)
        ),
        direct_mints=optional(fields, "directMints", parse_bool),
        children_at_home=optional(fields, "childrenAtHome", parse_bool),
        live_spreading=optional(fields, "liveSpreading", parse_bool),
        collect_base_fee=optional(fields, "collectBaseFee", parse_bool),
        next_revision=optional(fields, "revision", _parse_positive),
        expires=optional(fields, "expires", parse_expiry),
        signatures=optional(fields, "signatures", parse_signatures) or None,
    )
    if not change.values:
        raise InvalidInput(f"nothing to change: name at least one of {', '.join(_VALUES)}")
    return WantedChange(change, optional(fields, "dryRun", parse_bool, False))


def parse_quorum(value: object) -> RuleChange:
    """Read an object with the `members` and the `threshold` that an appointment names."""
    change = parse_rule_change(value).change
    if change.values.keys() != {"members", "threshold"} or change.expires:
        raise InvalidInput("expected members and threshold, and nothing else")
    return change


def parse_members(value: object) -> Members:
    """Read the members of a chain: objects with an address, a label and perhaps an approver."""
    if not isinstance(value, list) or len(value) > MEMBERS_MAX:
        raise InvalidInput(f"expected a list of at most {MEMBERS_MAX} members")
    found = [
        ChainMember(
            parse_recipient(member.get("address")),
            parse_text(member.get("label")),
            approver=optional(member, "approver", parse_recipient),
        )
        for member in map(as_object, value)
    ]
    if not all(member.label.isascii() for member in found):
        raise InvalidInput(
            "a label has only letters and digits of ASCII, spaces, dots, dashes and underscores"
        )
    return tuple(sorted(found))


def parse_signatures(value: object) -> bytes:
    """Read a signature as wallets give it, or a list of them. Return them concatenated."""
    if not isinstance(value, list):
        return with_usual_parity(parse_short_bytes(value))
    found = [with_usual_parity(parse_short_bytes(text)) for text in value[: MEMBERS_MAX + 1]]
    if len(found) > MEMBERS_MAX or any(len(signature) != SIGNATURE_BYTES for signature in found):
        raise InvalidInput(f"expected at most {MEMBERS_MAX} signatures of {SIGNATURE_BYTES} bytes")
    return b"".join(found)


def _parse_positive(value: object) -> int:
    number = parse_count(value)
    if not 0 < number < 2**63:
        raise InvalidInput("expected a number between 1 and 2^63 - 1")
    return number


def _parse_block(value: object) -> int:
    """Read any block for which an earlier producer can have scheduled a change, so that it can be withdrawn."""
    number = parse_count(value)
    if not 0 < number < 2**64:
        raise InvalidInput("expected a number between 1 and 2^64 - 1")
    return number


def parse_expiry(value: object) -> int:
    """Read the time at which a proposal expires, in seconds since 1970."""
    if (time_s := _parse_positive(value)) > TIME_MAX_S:
        raise InvalidInput("expected seconds since 1970, up to the year 9999")
    return time_s


def _parse_number(value: object, bits: int = 63) -> int:
    number = parse_count(value, bits + 1)
    if not 0 <= number < 2**bits:
        raise InvalidInput(f"expected a number between 0 and 2^{bits} - 1")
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
