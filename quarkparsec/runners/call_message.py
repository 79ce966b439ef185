"""An unsigned call, from the parser of JSON-RPC to the EVM, and its encoding for the bus."""

from typing import Final, NamedTuple

from quarkparsec.chain.transaction import (
    DYNAMIC_FEE,
    SET_CODE,
    AccessList,
    Authorization,
    Transaction,
)
from quarkparsec.types import WORD_MAX, Gas, Hash32, Recipient, ShardKey, Slot, Wei
from quarkparsec.wire.amounts import from_amount, to_amount
from quarkparsec.wire.overrides import NO_OVERRIDES, Overrides
from quarkparsec.wire.queries import UnsignedCall

TOLERANCE: Final = 0.015
"""The share by which an estimate may exceed the gas that its call needs."""


class CallMessage(NamedTuple):
    """An unsigned call. If `to` is None, `data` is init code."""

    sender: Recipient
    to: Recipient | None
    gas_limit: Gas
    value: Wei = Wei(0)
    data: bytes = b""
    max_fee_per_gas: Wei = Wei(0)
    """0 means that gas is free; with a priority fee, that the cap is left to `with_fee_cap`."""
    max_priority_fee_per_gas: Wei = Wei(0)
    access_list: AccessList = ()
    authorizations: tuple[Authorization, ...] = ()
    key: ShardKey | None = None
    """The explicit shard key of sender and target, or None if the cluster decides."""
    frame_key: ShardKey = ShardKey(0)
    """The shard key of all frames, once a gateway has found it: the target's, or the creator's home key."""
    client: str = ""
    """The client's IP address. Calls of different clients are scheduled in turn."""
    overrides: Overrides = NO_OVERRIDES
    """The call's overrides of accounts and of its block."""

    def with_fee_cap(self, base_fee: Wei) -> CallMessage:
        """Return this call with a fee cap if it only names a priority fee: that fee plus twice `base_fee`, as geth
        chooses."""
        tip = self.max_priority_fee_per_gas
        if self.max_fee_per_gas or not tip:
            return self
        return self._replace(max_fee_per_gas=Wei(min(tip + 2 * base_fee, WORD_MAX)))

    def unsigned(self) -> Transaction:
        """Return the call as a transaction, without nonce and signature."""
        return Transaction(
            type=SET_CODE if self.authorizations else DYNAMIC_FEE,
            chain_id=0,
            nonce=0,
            max_priority_fee_per_gas=self.max_priority_fee_per_gas,
            max_fee_per_gas=self.max_fee_per_gas,
            gas_limit=self.gas_limit,
            to=self.to,
            value=self.value,
            data=self.data,
            access_list=self.access_list,
            authorizations=self.authorizations,
            parity=0,
            r=0,
            s=0,
            sender=self.sender,
            hash=Hash32(b""),
            raw=b"",
            from_key=self.key,
            to_key=self.key,
        )


def encode_call(call: CallMessage, frame_key: ShardKey) -> UnsignedCall:
    """Encode `call` for the bus, with `frame_key`. Its client and overrides are sent separately."""
    return UnsignedCall(
        sender=call.sender,
        to=call.to or b"",
        frame_key=frame_key,
        gas_limit=call.gas_limit,
        max_fee_per_gas=to_amount(call.max_fee_per_gas),
        max_priority_fee_per_gas=to_amount(call.max_priority_fee_per_gas),
        value=to_amount(call.value),
        data=call.data,
        access_list=[(recipient, list(slots)) for recipient, slots in call.access_list],
        authorizations=[
            (to_amount(a.chain_id), a.recipient, a.nonce, a.parity, to_amount(a.r), to_amount(a.s))
            for a in call.authorizations
        ],
        key=call.key,
    )


def decode_call(unsigned: UnsignedCall) -> CallMessage:
    """Decode the call that `encode_call` has made."""
    return CallMessage(
        sender=Recipient(unsigned.sender),
        to=Recipient(unsigned.to) if unsigned.to else None,
        frame_key=ShardKey(unsigned.frame_key),
        gas_limit=Gas(unsigned.gas_limit),
        value=from_amount(unsigned.value),
        data=unsigned.data,
        max_fee_per_gas=from_amount(unsigned.max_fee_per_gas),
        max_priority_fee_per_gas=from_amount(unsigned.max_priority_fee_per_gas),
        access_list=tuple(
            (Recipient(recipient), tuple(map(Slot, slots)))
            for recipient, slots in unsigned.access_list
        ),
        authorizations=tuple(
            Authorization(
                from_amount(chain_id),
                Recipient(recipient),
                nonce,
                parity,
                from_amount(r),
                from_amount(s),
            )
            for chain_id, recipient, nonce, parity, r, s in unsigned.authorizations
        ),
        key=None if unsigned.key is None else ShardKey(unsigned.key),
    )
