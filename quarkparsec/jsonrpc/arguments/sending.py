"""The transaction object of eth_fillTransaction and eth_sendTransaction: a call with a type."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from quarkparsec.chain.transaction import ACCESS_LIST, DYNAMIC_FEE, LEGACY, SET_CODE
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.call import CALL_FIELDS, CallObject, parse_call
from quarkparsec.jsonrpc.arguments.fields import FieldNames, optional
from quarkparsec.jsonrpc.arguments.scalars import parse_count, parse_uint256
from quarkparsec.limits import NONCE_MAX

_PADDING: Final = re.compile("^0x0+(?=[0-9a-fA-F])")
_DECIMAL: Final = re.compile("[0-9]{1,20}")
_TYPE: Final = FieldNames("type")


class Sending(NamedTuple):
    """A transaction that is still to be completed. What is None is chosen here."""

    call: CallObject
    type: int
    has_sender: bool
    tip: int | None
    fee_cap: int | None
    """A gas price is both this and the tip."""

    def fees(self, base_fee: int, usual_tip: int) -> tuple[int, int]:
        """The priority fee and the fee cap. As in geth, a missing cap outlasts a doubling of the base fee."""
        tip, fee_cap = self.tip, self.fee_cap
        if tip is None:
            tip = usual_tip if fee_cap is None else min(usual_tip, fee_cap)
        if fee_cap is None:
            fee_cap = tip + (base_fee if self.type <= ACCESS_LIST else 2 * base_fee)
        return tip, fee_cap


def parse_sending(value: object) -> Sending:
    """Read the transaction object. Raises InvalidInput."""
    call, fields = parse_call(value), CALL_FIELDS.of(value)
    price = optional(fields, "gasPrice", parse_uint256)
    tip = optional(fields, "maxPriorityFeePerGas", parse_uint256, price)
    fee_cap = optional(fields, "maxFeePerGas", parse_uint256, price)
    uses = {
        "accessList": (ACCESS_LIST, call.request.access_list),
        "maxFeePerGas": (DYNAMIC_FEE, fields.get("maxFeePerGas") is not None),
        "maxPriorityFeePerGas": (DYNAMIC_FEE, fields.get("maxPriorityFeePerGas") is not None),
        "authorizationList": (SET_CODE, call.request.authorizations),
    }
    needs = {name: least for name, (least, is_used) in uses.items() if is_used}
    priced = LEGACY if fields.get("accessList") is None else ACCESS_LIST
    usual = max([DYNAMIC_FEE if price is None else priced, *needs.values()])
    kind = optional(_TYPE.of(value), "type", parse_loose_count, usual)
    if kind not in (LEGACY, ACCESS_LIST, DYNAMIC_FEE, SET_CODE) or call.max_fee_per_blob_gas:
        raise InvalidInput(
            "transaction type not supported: the node completes types 0, 1, 2 and 4, without blobs"
        )
    if lost := [name for name, least in needs.items() if least > kind]:
        raise InvalidInput(f"a transaction of type {kind} has no {lost[0]}")
    if kind == SET_CODE and not call.request.authorizations:
        raise InvalidInput("a transaction of type 4 needs an authorizationList")
    if call.nonce is not None and call.nonce > NONCE_MAX:
        raise InvalidInput(f"nonce has max value: {call.nonce}")
    return Sending(call, kind, fields.get("from") is not None, tip, fee_cap)


def parse_loose_count(value: object) -> int:
    """Read a count that may also be decimal text, or have leading zeros. Raises InvalidInput."""
    is_decimal = type(value) is str and _DECIMAL.fullmatch(value)
    return parse_count(int(str(value)) if is_decimal else unpadded(value))


def unpadded(value: object) -> object:
    """A quantity without leading zeros. ethers writes numbers as whole bytes."""
    return _PADDING.sub("0x", value) if type(value) is str else value
