"""The transaction object of eth_call and eth_estimateGas. All its fields are optional, and it isn't signed.

Tools send different things, so anything with a clear meaning is accepted. `data` and `input` may both be there if
they are equal (cast does that). Null fields count as missing. Unknown fields are ignored (web3.js sends `hardfork`
and `networkId`), and so is `type`, as in geth. Blobs are refused.

Every transaction that the node shows is such an object. So `gasPrice` may stand beside a fee cap and a tip, if it is
a price that those two can give.
"""

import re
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from quarkparsec.chain.transaction import (
    ACCESS_LIST,
    DYNAMIC_FEE,
    LEGACY,
    SET_CODE,
    AccessList,
    Authorization,
)
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.argument import (
    FieldNames,
    as_list,
    optional,
    parse_fields,
    required,
)
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_bytes,
    parse_count,
    parse_hash,
    parse_recipient,
    parse_uint64,
    parse_uint256,
)
from quarkparsec.limits import NONCE_MAX
from quarkparsec.operator_limits import GAS_UNLIMITED
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.types import RECIPIENT_BYTES, Gas, Recipient, Slot, Wei

_NOBODY: Final = Recipient(bytes(RECIPIENT_BYTES))
"""The default sender."""

CALL_FIELDS: Final = FieldNames(
    "from to gas gasPrice maxFeePerGas maxPriorityFeePerGas value nonce data input accessList chainId "
    "authorizationList maxFeePerBlobGas blobVersionedHashes blobs"
)
_ENTRY_FIELDS: Final = FieldNames("address storageKeys")
_AUTHORIZATION_FIELDS: Final = FieldNames("chainId address nonce yParity r s")

_FEE_FIELDS: Final = frozenset({"gasPrice", "maxFeePerGas", "maxPriorityFeePerGas"})
_FREE: Final = Wei(0), Wei(0)

_PADDING: Final = re.compile("^0x0+(?=[0-9a-fA-F])")
_DECIMAL: Final = re.compile("[0-9]{1,20}")
_TYPE: Final = FieldNames("type")


class CallObject(NamedTuple):
    """A parsed transaction object: the call, and the fields that only some methods use."""

    request: CallMessage
    """The call, without the operator's cap on its gas."""
    chain_id: int | None
    """The chain id that the client expects, if any."""
    nonce: int | None
    """The nonce that the client has sent. As in geth, a single call ignores it, and runs with its sender's own."""
    gas_limit: int | None
    """The gas limit that the client has sent, if any."""
    max_fee_per_blob_gas: int | None = None

    def capped(self, gas_cap: int) -> CallMessage:
        """Return the call with its gas limit lowered to at most `gas_cap`."""
        request = self.request
        return (
            request if request.gas_limit <= gas_cap else request._replace(gas_limit=Gas(gas_cap))
        )


def parse_call(value: object) -> CallObject:
    """Read a transaction object. Raises InvalidInput."""
    fields = CALL_FIELDS.of(value)
    if fields.get("blobVersionedHashes") or fields.get("blobs"):
        raise InvalidInput("transaction type not supported: blob transactions")
    given = parse_fields(fields, _PARSERS)
    max_fee, tip = _FREE if _FEE_FIELDS.isdisjoint(given) else _fees(given)
    data = given.get("data", given.get("input", b""))
    if data != given.get("input", data):
        raise InvalidInput(
            'both "data" and "input" are set and not equal.'
            ' Please use "input" to pass transaction call data'
        )
    gas_limit = given.get("gas")
    request = CallMessage(
        given.get("from", _NOBODY),
        given.get("to"),
        Gas(GAS_UNLIMITED if gas_limit is None else min(gas_limit, GAS_UNLIMITED)),
        given.get("value", 0),
        data,
        max_fee,
        tip,
        given.get("accessList", ()),
        given.get("authorizationList", ()),
    )
    return CallObject(
        request, given.get("chainId"), given.get("nonce"), gas_limit, given.get("maxFeePerBlobGas")
    )


def _fees(given: dict[str, Any]) -> tuple[Wei, Wei]:
    """Return the fee cap and the tip that the `given` fields imply. Raises InvalidInput if they contradict each
    other.
    """
    price = given.get("gasPrice")
    cap, tip = given.get("maxFeePerGas"), given.get("maxPriorityFeePerGas")
    if price is not None:
        if cap is None and tip is None:
            return Wei(price), Wei(price)
        if cap is None or tip is None or not tip <= price <= cap:
            raise InvalidInput(
                "both gasPrice and (maxFeePerGas or maxPriorityFeePerGas) specified"
            )
    if cap is None:
        return Wei(0), Wei(tip or 0)
    if tip is not None and cap < tip:
        raise InvalidInput(f"maxFeePerGas ({cap}) < maxPriorityFeePerGas ({tip})")
    return Wei(cap), Wei(tip or 0)


def _parse_access_list(value: object) -> AccessList:
    return tuple([_parse_access_list_entry(_ENTRY_FIELDS.of(entry)) for entry in as_list(value)])


def _parse_access_list_entry(entry: dict[str, Any]) -> tuple[Recipient, tuple[Slot, ...]]:
    slots = [Slot(parse_hash(key)) for key in as_list(entry.get("storageKeys") or [])]
    return required(entry, "address", parse_recipient), tuple(slots)


def _parse_authorizations(value: object) -> tuple[Authorization, ...]:
    return tuple(
        [_parse_authorization(_AUTHORIZATION_FIELDS.of(entry)) for entry in as_list(value)]
    )


def _parse_authorization(entry: dict[str, Any]) -> Authorization:
    return Authorization(
        chain_id=required(entry, "chainId", parse_uint256),
        recipient=required(entry, "address", parse_recipient),
        nonce=required(entry, "nonce", parse_uint64),
        parity=required(entry, "yParity", parse_uint64),
        r=required(entry, "r", parse_uint256),
        s=required(entry, "s", parse_uint256),
    )


_PARSERS: Final[dict[str, Callable[[object], Any]]] = {
    **dict.fromkeys(("from", "to"), parse_recipient),
    **dict.fromkeys(("data", "input"), parse_bytes),
    **dict.fromkeys((*_FEE_FIELDS, "maxFeePerBlobGas", "value", "chainId"), parse_uint256),
    "gas": parse_uint64,
    "nonce": parse_count,
    "accessList": _parse_access_list,
    "authorizationList": _parse_authorizations,
}


class Sending(NamedTuple):
    """The transaction object of eth_fillTransaction and eth_sendTransaction. The node fills in the fields that are
    None.
    """

    call: CallObject
    type: int
    has_sender: bool
    tip: int | None
    fee_cap: int | None
    """The maximum fee per gas. A `gasPrice` sets both this and `tip`."""

    def fees(self, base_fee: int, usual_tip: int) -> tuple[int, int]:
        """Return the tip and the fee cap, with `usual_tip` as the default. As in geth, a default cap outlasts a
        doubling of `base_fee`.
        """
        tip, fee_cap = self.tip, self.fee_cap
        if tip is None:
            tip = usual_tip if fee_cap is None else min(usual_tip, fee_cap)
        if fee_cap is None:
            fee_cap = tip + (base_fee if self.type <= ACCESS_LIST else 2 * base_fee)
        return tip, fee_cap


def parse_sending(value: object) -> Sending:
    """Read a transaction object, and infer its type if it has none. Raises InvalidInput."""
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
        raise InvalidInput("transaction type not supported: use type 0, 1, 2 or 4, without blobs")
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
    """Strip the leading zeros from a hex quantity, because ethers writes numbers as whole bytes."""
    return _PADDING.sub("0x", value) if type(value) is str else value
