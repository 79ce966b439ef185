"""Bottleneck analysis: what has limited the chain in its busy seconds, and whether more slaves would help.

The limits that no slave lifts are looked for first, so that nobody is sent to buy machines in vain.

Tallies have only the runs of calls. A slave spends up to three times as much again on each call, and more if the call
borrows. So a slave that does nothing else can be full when runs take a quarter of its time, or less with borrowing.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from statistics import median
from typing import Final

from quarkparsec.chain.fork import FEATURES
from quarkparsec.chain.rules import ChainRules
from quarkparsec.root.load.divisibility import LENDER_SLAVES, contract_name, find_bottleneck
from quarkparsec.root.load.fullness import FULL_SHARE
from quarkparsec.root.load.gateways import PRESSED_CORES, SPARE_CORES_MIN, Saturation
from quarkparsec.root.load.minute import LastMinute, Period
from quarkparsec.root.topology import Topology
from quarkparsec.shard.lanes.tallies import SLOTS_MAX
from quarkparsec.types import ShardId
from quarkparsec.wire.load import Limit, LoadReport

ROWS_MAX: Final = 8
"""How many contracts a report lists by name. The rest are summed up as OTHER_CONTRACTS."""

BUSY_SHARE: Final = 0.35
"""A slave that spends this share of its time executing calls is busy, whatever its CPU use says."""

BORROWING_SHARE: Final = 0.1
"""From this share of time in execution on, the calls' overhead may saturate a slave. Its CPU use shows whether it
does."""

STARVED_CORES: Final = 0.1
"""If no core is idle, a busy slave may get as little as this."""

IDLE_CORES_MIN: Final = 0.25
"""With fewer idle cores than this, processes wait for each other."""

PAYMENTS_PER_S_MIN: Final = 20
"""Fewer payments don't keep a slave busy. If the cores are busy anyway, something else uses them."""

USEFUL_CORES: Final = 0.8
"""A further slave needs this much of a core."""

NEARLY_ALL: Final = 0.8
"""If this share of a slave's work can't leave it, moving the rest gains less than borrowing costs."""

UNEVEN_RATIO: Final = 1.5
"""A slave with so many times the average has more to do than the others."""

LENT_SHARE: Final = 1 / 3
"""If this share of the calls for a slave's contracts runs in other shards, the slave counts as a lender. On two
slaves, only half of them do."""

_Verdict = tuple[Limit, str]

_WONT: Final = "More slaves wouldn't help"


def report_load(
    minute: LastMinute,
    now_ms: int,
    topology: Topology,
    rules: ChainRules,
    away: Iterable[ShardId] = (),
    *,
    spreads: bool = False,
) -> LoadReport:
    """Return the busiest contracts of the last minute, the chain's bottleneck, and a sentence of advice on whether
    more slaves would help.

    `away`: the shards that are down. `spreads`: whether the rules allow spreading an existing contract.
    """
    whole, busy = minute.whole(now_ms), minute.busiest(now_ms)
    whole.trim(ROWS_MAX, SLOTS_MAX * ROWS_MAX)
    if silent := [*map(topology.holder, away), *minute.cores.silent(topology)]:
        reason = f"{silent[0]} is starting, is unreachable or has stalled"
        return LoadReport(Limit.UNKNOWN, unknown(reason), whole.rows())
    saturation = minute.gateways.worst(now_ms)
    if not whole.calls and not whole.payments:
        limit, advice = Limit.NOTHING, f"{_WONT}: no transaction ran in the last minute"
        if saturation is None:
            return LoadReport(limit, f"{advice}.")
    else:
        limit, advice = _Analysis(busy, topology, spreads=spreads).verdict()
    if limit is Limit.GAS:  # waiting wallets poll, so full blocks keep gateways busy, too
        advice += _how_to_get_gas(rules)
    # Gateways take the place of another limit only if they were saturated for half of the busy time.
    elif saturation and (limit is Limit.NOTHING or 2_000 * saturation.seconds >= busy.span_ms):
        limit, advice = Limit.GATEWAYS, _gateway_advice(saturation)
    unused = [slave.name for slave in topology.slaves if slave.name not in topology.holders]
    if unused and limit in (Limit.SLAVES, Limit.LENDER):
        limit, advice = Limit.PLACEMENT, f"{_WONT} yet: {unused[0]} leads no shard"
    return LoadReport(limit, f"{advice}.", whole.rows(), whole.payments, busy.span_ms)


def unknown(reason: str) -> str:
    """Return the advice for a node that lacks measurements because of `reason`."""
    return f"This node can't say whether more slaves would help: {reason}."


def _gateway_advice(saturation: Saturation) -> str:
    """Return the advice for a saturated gateway, as a sentence without its full stop."""
    use = saturation.use
    needs = "" if use.idle >= SPARE_CORES_MIN else ", with more cores,"
    who = use.gateway if use.processes == 1 else f"the {use.processes} processes of {use.gateway}"
    reason = f"{who} had no time to spare for {saturation.seconds} s, while the slaves had some"
    return f"{_WONT}, but more gateways{needs} would: {reason}; {use.remedy}"


def _how_to_get_gas(rules: ChainRules) -> str:
    """Return the end of a sentence about full blocks: the command that doubles the gas limit, as far as the fork
    allows."""
    raised = min(2 * rules.gas_limit, FEATURES[rules.fork].block_gas_max)
    if raised > rules.gas_limit:
        return f"; raise the gas limit with `quarkparsec change-rules --gas-limit {raised}`"
    return f"; but {rules.fork} allows no higher gas limit, so only more shards or quicker blocks bring more gas"


class _Analysis:
    """Finds the bottleneck in the load `busy` of a cluster's busiest seconds, by comparing its slaves."""

    def __init__(self, busy: Period, topology: Topology, *, spreads: bool) -> None:
        self._spreads: Final = spreads
        self._busy: Final = busy
        self._topology: Final = topology
        self._slave_count: Final = len(set(topology.holders))
        self._ran_us: Final = self._by_slave(busy.ran_us)
        self._home_us: Final = self._by_slave(busy.home_us)
        self._peak_us: Final = max(self._ran_us.values())
        # The median, because slaves report a second late: a burst's first sample still shows the idle time before it.
        used, idle, total = map(median, zip(*busy.cores, strict=True))
        self._is_pressed: Final = used >= (
            STARVED_CORES if idle < IDLE_CORES_MIN else PRESSED_CORES
        )
        self._has_core: Final = total >= self._slave_count + USEFUL_CORES
        """Whether one more slave would have a core."""

    def verdict(self) -> _Verdict:
        """Return what limits the chain, and the advice as a sentence without its full stop."""
        share = self._share(max(self._peak_us, *self._home_us.values()))
        if share >= (BORROWING_SHARE if self._is_pressed else BUSY_SHARE):
            return self._undivided() or self._lender() or self._divisible()
        if reason := self._describe_full_blocks():
            return Limit.GAS, f"{_WONT}, but more gas would: there is time to spare, and {reason}"
        if self._busy.payments <= self._busy.calls:
            percent = max(1, round(100 * self._share(self._peak_us)))
            return Limit.NOTHING, f"{_WONT}: calls take at most {percent} % of any slave's time"
        is_trickle = self._busy.payments * 1_000 < PAYMENTS_PER_S_MIN * self._busy.span_ms
        if is_trickle or not self._is_pressed:
            return Limit.NOTHING, f"{_WONT}: the load is mostly payments, and there is time for it"
        return self._more("the load is mostly payments, and those of different senders divide")

    def _describe_full_blocks(self) -> str | None:
        """Return a phrase that says which blocks are full, or None if they aren't. A single full block doesn't count,
        because the next one takes the rest."""
        fills, full = self._busy.fills, FULL_SHARE * max(2, self._busy.epochs)
        if max(fills.values(), default=0) >= full:
            return f"the blocks of shard {max(fills, key=fills.__getitem__)} are full"
        # Payments aren't timed, so only the cores say whether there is time for more.
        return "the blocks are full" if self._busy.fill >= full and not self._is_pressed else None

    def _undivided(self) -> _Verdict | None:
        """Return the verdict if serial or unpredictable calls would keep the load from dividing among twice as many
        slaves, wherever their state is; else None."""
        found = find_bottleneck(self._busy, 2 * self._slave_count)
        # A lender's limit depends on where the state is, and `_lender` judges that.
        if found is None or found.limit is Limit.LENDER:
            return None
        percent = round(100 * found.time_us / self._busy.time_us)
        gain = (
            _WONT
            if found.time_us >= NEARLY_ALL * self._peak_us
            else "More slaves would help little"
        )
        return found.limit, f"{gain}: {found.reason}, and take {percent} % of all calls' time"

    def _lender(self) -> _Verdict | None:
        """Return the verdict if one slave holds the state for far more calls than the others, and lends it to the
        shards that run them; else None."""
        ((slave, home_us),), contracts = self._home_us.most_common(1), self._busy.contracts
        lent_us = self._by_slave(self._busy.lent_us)[slave]
        if not self._is_uneven(home_us) or lent_us < LENT_SHARE * home_us:
            return None
        name = contract_name(max(contracts, key=lambda contract: contracts[contract].away_us))
        reason = (
            f"the calls of {name} run in other shards, but {slave} lends and seals all their state"
        )
        if self._spreads:
            return (
                Limit.LENDER,
                f"More slaves{self._needs()} would help, most of all once the state is spread: {reason}",
            )
        reason += ", which only `change-rules --live-spreading` lets the node spread"
        if self._slave_count >= LENDER_SLAVES:
            return Limit.LENDER, f"More slaves would hardly help: {reason}"
        on_four = "about 2.5 times one shard's rate on 4 slaves, and 3 to 4 times"
        gain = on_four if self._slave_count < 4 else "3 to 4 times one shard's rate"
        return (
            Limit.LENDER,
            f"More slaves{self._needs()} would help, up to {gain} near {LENDER_SLAVES}: {reason}",
        )

    def _divisible(self) -> _Verdict:
        """Return the verdict for calls that have no inherent bottleneck: either they are placed unevenly, or more
        slaves would help."""
        if self._slave_count == 1:
            return self._more(
                "one slave runs all calls, and those of different senders can divide"
            )
        if self._has_core and self._is_uneven(self._peak_us):
            ((slave, _),) = self._ran_us.most_common(1)
            reason = f"{slave} runs far more calls than the others, which have time to spare"
            return Limit.PLACEMENT, f"{_WONT} yet: {reason}"
        return self._more("the calls are spread evenly, and keep all slaves busy")

    def _more(self, reason: str) -> _Verdict:
        """Return the verdict that more slaves would help because of `reason`, or that more cores are needed first."""
        if not self._has_core:
            lack = "the slaves' hosts have no core to spare"
            return Limit.CORES, f"More slaves would help only with more cores: {lack}"
        return Limit.SLAVES, f"More slaves{self._needs()} would help: {reason}"

    def _needs(self) -> str:
        """Return a clause such as ", with more shards and cores," that names what another slave would need; "" if
        nothing."""
        lacking = ["shards"] * (self._slave_count == self._topology.shard_count)
        lacking += ["cores"] * (not self._has_core)
        return f", with more {' and '.join(lacking)}," if lacking else ""

    def _is_uneven(self, time_us: int) -> bool:
        return time_us >= UNEVEN_RATIO * self._busy.time_us / self._slave_count

    def _share(self, time_us: int) -> float:
        return time_us / 1_000 / self._busy.span_ms

    def _by_slave(self, times_us: Mapping[ShardId, int]) -> Counter[str]:
        sums = Counter[str]()
        for shard_id, slave in enumerate(self._topology.holders):
            sums[slave] += times_us.get(ShardId(shard_id), 0)
        return sums
