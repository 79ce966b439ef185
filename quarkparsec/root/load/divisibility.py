"""Scalability analysis: whether a load would divide among more slaves. Splits, spreading and `qp_getLoad` all use
it."""

from __future__ import annotations

from typing import Final, NamedTuple

from quarkparsec.codec.quantities import data
from quarkparsec.root.load.minute import PAYMENT_US, Period
from quarkparsec.state.missing import is_variable
from quarkparsec.types import RECIPIENT_BYTES, Slot
from quarkparsec.wire.load import OTHER_CONTRACTS, Limit

WORK_PER_RUN: Final = 2
"""A slave spends as much again on a call as its run takes."""

PLAIN_GAIN: Final = 4
"""A plain contract stops near this multiple of one shard's rate, because its slave lends and seals all its state."""

LENDER_SLAVES: Final = 16
"""With about so many slaves, a plain contract has reached that rate."""


class Bottleneck(NamedTuple):
    """Work that one slave must do, however many there are."""

    time_us: float
    limit: Limit
    reason: str


def find_bottleneck(
    load: Period, ways: int, *, calls_leave: bool = True, is_spread: bool = False
) -> Bottleneck | None:
    """Return what most keeps a load from dividing into `ways` equal shares, or None if it would divide.

    `calls_leave`: whether the rules let calls run in any shard. `is_spread`: judge as if all storage were spread.
    """
    share_us = (load.time_us + PAYMENT_US * load.payments / WORK_PER_RUN) / ways
    home_us, found = max(load.home_us.values(), default=0), [_serial(load), _unpredictable(load)]
    if not calls_leave:
        reason = "this chain's rules keep calls in their contracts' shards"
        found.append(Bottleneck(home_us, Limit.PLACEMENT, reason))
    if not is_spread and home_us / LENDER_SLAVES > share_us:
        reason = "one slave lends the state for most calls"
        found.append(Bottleneck(home_us / PLAIN_GAIN, Limit.LENDER, reason))
    return worst if (worst := max(found)).time_us > share_us else None


def _serial(load: Period) -> Bottleneck:
    slot, slot_us = load.hottest_slot()
    lone_us = max([calls.lone_us for calls in load.contracts.values()], default=0)
    reason = "each block has one sender's calls of a contract, which may have to run in turn"
    if slot_us > lone_us:
        name = slot_name(slot, load.holders.get(slot, b""))
        reason = f"the calls that change {name} run one after another"
    return Bottleneck(slot_us + lone_us, Limit.SLOT, reason)


def _unpredictable(load: Period) -> Bottleneck:
    times_us = {
        contract: calls.time_us
        for contract, calls in load.contracts.items()
        if 2 * calls.hindered > calls.calls
    }
    name = contract_name(max(times_us, key=times_us.__getitem__, default=OTHER_CONTRACTS))
    reason = (
        f"the calls of {name} are held up across shards, "
        "because they can't be predicted or keep waiting for each other"
    )
    return Bottleneck(sum(times_us.values()), Limit.PREDICTION, reason)


def contract_name(contract: bytes) -> str:
    """Return a tallied contract in words."""
    return "many small contracts" if contract == OTHER_CONTRACTS else data(contract)


def slot_name(key: bytes, holder: bytes) -> str:
    """Return a shared slot in words."""
    account, slot = data(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
    if not slot:
        return f"the balance of {account}"
    if holder:
        return f"the entry of {data(holder)} in {account}"
    if is_variable(slot):
        return f"slot {int.from_bytes(slot)} of {account}"
    return f"slot {data(slot[:4])}… of {account}"
