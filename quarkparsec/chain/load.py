"""A time-based base fee: it rises or falls exponentially with the load of the whole cluster.

A block's *load* is the share of the cluster's gas limit that it has used. A shard that ran out of time counts as
full, however little gas it used, and one that had to defer heavy transactions as at least half full. So one busy
shard among four is a load of a quarter. Blocks come as fast as the hosts allow, and only fill up when those fall
behind, so no rule has to guess how much gas a second the hosts can do.

The load of a second is the highest of the blocks with its timestamp, and it lasts until the next timestamp. Over that
time, the base fee is multiplied by 2^((2 · load − 1) · seconds / doubling time). As on Arbitrum and Avalanche
(ACP-176), the number of blocks doesn't matter, and a second without load undoes one with full load.

After more than 12 s without a block, the chain may have been idle or stopped, or its clock may have jumped. So the
load of such a *pause* is the lower of those before and after it, and raises the fee for only 12 s.

Every root header records all this in its extra data, so the next base fee follows from that header alone.
"""

import struct
from collections.abc import Mapping
from typing import Final, NamedTuple

from quarkparsec.chain.header import Header
from quarkparsec.types import Demand, ShardId, Wei

FULL: Final = 1_000_000
"""The load of a cluster whose shards are all full."""

RISE_S_MAX: Final = 12
"""The most time for which one block raises the base fee: that of one block of Ethereum."""

_SECONDS_MAX: Final = 2**32 - 1
"""The longest pause that a header can record."""

_RECORD: Final = struct.Struct(">BIIII")

_ONE: Final = 10**18
_LN_2: Final = 693_147_180_559_945_309
"""ln 2, in units of _ONE. Powers are computed in fixed-point integers, so that all hosts get the same digits."""


class LoadRecord(NamedTuple):
    """The extra data of a root header whose base fee follows time."""

    demand: int = Demand.MET
    """Whether the shards had time for all transactions (`Demand`). The block's hash wouldn't cover it otherwise."""
    load: int = 0
    """The block's own load, up to FULL."""
    peak: int = 0
    """The highest load of the blocks with this timestamp, up to this one."""
    past: int = 0
    """The load of the time since the parent; 0 if none has passed."""
    seconds: int = 0
    """The time since the parent."""

    def encode(self) -> bytes:
        """Return the 17 bytes of extra data: the demand in one byte, and the other fields in four each."""
        return _RECORD.pack(*self)

    def followed_by(self, seconds: int, load: int, demand: Demand) -> LoadRecord:
        """Return the record of the next block, which comes `seconds` later, and has `load` and `demand`.

        The time in between counts with this timestamp's peak load, or after a long pause, with `load` if that is
        lower.
        """
        if seconds <= 0:
            return LoadRecord(demand, load, max(load, self.peak))
        past = self.peak if seconds <= RISE_S_MAX else min(load, self.peak)
        return LoadRecord(demand, load, load, past, min(seconds, _SECONDS_MAX))

    def move(self, base_fee: Wei, doubling_s: int) -> Wei:
        """Return `base_fee`, adjusted exponentially for the load `past` over the `seconds` that this record covers.

        In `doubling_s` seconds, it doubles at full load, stays at half load, and halves without load.
        """
        excess = 2 * min(self.past, FULL) - FULL
        seconds = min(self.seconds, RISE_S_MAX) if excess > 0 else self.seconds
        doublings, rest = divmod(abs(excess) * seconds, FULL * doubling_s)
        factor = _exponential(rest * _LN_2 // (FULL * doubling_s))
        if excess > 0 and seconds:
            return Wei(max(base_fee + 1, (base_fee << doublings) * factor // _ONE))
        return Wei(base_fee * _ONE // factor >> doublings)


def record_of(header: Header) -> LoadRecord | None:
    """Return the load record in a root header, or None if its base fee isn't time-based."""
    if not header.number or len(header.extra_data) != _RECORD.size:
        return None
    return LoadRecord._make(_RECORD.unpack(header.extra_data))


def record_after(parent: Header, timestamp: int, load: int, demand: Demand) -> LoadRecord:
    """Return the load record of the block after `parent`. A chain's first record covers no time."""
    before = record_of(parent)
    if before is None:
        return LoadRecord().followed_by(0, load, demand)
    return before.followed_by(timestamp - parent.timestamp, load, demand)


def load_of(
    headers: Mapping[ShardId, Header], demands: Mapping[ShardId, Demand], gas_limit: int
) -> int:
    """Return the share of the cluster's `gas_limit` that a root block has used, in millionths.

    `headers` are those of the shards that made a block. A shard whose entry in `demands` says that it ran out of time
    counts as full, and one that deferred transactions as at least half full.
    """
    gas = 0
    for shard_id, header in headers.items():
        halves = _HALVES[demands.get(shard_id, Demand.MET)]
        gas += max(header.gas_used, header.gas_limit * halves // 2)
    return min(FULL, gas * FULL // max(1, gas_limit))


_HALVES: Final = {Demand.MET: 0, Demand.PUT_OFF: 1, Demand.UNMET: 2}
"""The least load that a shard with each demand counts as, in halves of its gas limit."""


def _exponential(power: int) -> int:
    """Return e^`power` by its Taylor series, for a power below 1. Argument and result are in units of _ONE."""
    total, term, index = 0, _ONE, 0
    while term:
        total, index = total + term, index + 1
        term = term * power // (_ONE * index)
    return total
