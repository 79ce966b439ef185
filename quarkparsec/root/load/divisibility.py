"""Scalability analysis: whether a load would divide among more slaves. Splits, spreading and `qp_getLoad` all use
it."""

from typing import Final, NamedTuple

from quarkparsec.codec.quantities import data
from quarkparsec.root.load.minute import PAYMENT_US, Period
from quarkparsec.state.missing import is_variable
from quarkparsec.types import RECIPIENT_BYTES, Slot
from quarkparsec.wire.load import OTHER_CONTRACTS, Limit

WORK_PER_RUN: Final = 2
"""A slave's total work for a call, as a multiple of the call's execution time."""

PLAIN_GAIN: Final = 4
"""A contract that isn't spread scales to about this multiple of one shard's rate, because its slave lends and seals
all its state."""

LENDER_SLAVES: Final = 16
"""The number of slaves at which such a contract reaches PLAIN_GAIN."""


class Bottleneck(NamedTuple):
    """Work that one slave must do, however many there are."""

    time_us: float
    limit: Limit
    reason: str


def find_bottleneck(
    load: Period, ways: int, *, calls_leave: bool = True, is_spread: bool = False
) -> Bottleneck | None:
    """Return the largest part of `load` that one slave would have to do alone, if it exceeds an even share among
    `ways` slaves; else None.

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
    """Return the time of the calls that must run one after another: those that change the most contended slot, plus
    those of a contract that has only one sender in each block."""
    slot, slot_us = load.hottest_slot()
    lone_us = max([calls.lone_us for calls in load.contracts.values()], default=0)
    reason = "each block has one sender's calls of a contract, which may have to run in turn"
    if slot_us > lone_us:
        name = slot_name(slot, load.holders.get(slot, b""))
        reason = f"the calls that change {name} run one after another"
    return Bottleneck(slot_us + lone_us, Limit.SLOT, reason)


def _unpredictable(load: Period) -> Bottleneck:
    """Return the time of the contracts for which more than half of the calls had to run again."""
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
    """Return the address `contract` as text for the advice, or a phrase for OTHER_CONTRACTS."""
    return "many small contracts" if contract == OTHER_CONTRACTS else data(contract)


def slot_name(key: bytes, holder: bytes) -> str:
    """Describe the contended slot `key` (address ‖ slot, or only an address for a balance) for the advice. `holder`
    is the address whose mapping entry it is, if known."""
    account, slot = data(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
    if not slot:
        return f"the balance of {account}"
    if holder:
        return f"the entry of {data(holder)} in {account}"
    if is_variable(slot):
        return f"slot {int.from_bytes(slot)} of {account}"
    return f"slot {data(slot[:4])}… of {account}"
