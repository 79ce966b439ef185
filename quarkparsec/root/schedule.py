"""Epoch scheduler: when the next epoch opens, which shards take part in it, and how much slow work it takes.

An epoch opens when there is work: `min_epoch_ms` after the last one if a transaction can run, or `full_epoch_ms`
after one that has filled a shard's block. It opens later if all waiting transactions are priced below the base fee
(empty blocks lower the base fee) or need an absent shard.
If the genesis file sets a heartbeat, an epoch also opens at that interval, unless every shard is absent or the disk
is nearly full. After a block with transactions, the next few come sooner, because clients may wait for confirmations.
A requested split or change of rules opens an epoch, too, and so does a contract that is being spread. So does a new
lowest or fixed base fee, because wallets take their price from the latest block. None opens while a shard that is
awake lags behind.

Some clients miss the events of a block if more than ten others follow before they poll again. So empty blocks only
fill the chain up to two blocks a second, as a leaky bucket: after a burst of blocks with transactions, they wait.

If no shard has work and nothing else is pending, none takes part: the root block is all that is stored. A new
chain makes such blocks without a pause until it is at the start block of its genesis file; transactions wait.

The pace follows the load. An epoch costs as much as dozens of transactions, however few it has. So after a busy
block, the next one collects transactions for longer. Clients that wait for each receipt don't make a block busy,
unless there are dozens of them. A *backlog* of many hundreds in a block lengthens the next epoch further, as long as
blocks have room and are made quickly: a wallet waits for the next epoch to open, and then for its block.

The pace also follows the epochs' own cost. After a block with several transactions, the next epoch *lingers* for a
multiple of the time that this one took. That only lasts while nobody waits: as soon as a client asks for any
transaction or receipt, its gateway says so, and the epoch opens when it otherwise would have.

All shards wait for the slowest one, and only heavy transactions and *turns* are slow (`shard/candidate.py`). A turn
is a lock escalation: one ticket locks all shards. An
epoch that had a turn, or was long because of heavy transactions, is followed by *light* ones for as long as it took.
All other transactions thus have half of the time for themselves, whatever arrives. An epoch that is only long because
the hosts are slow changes nothing. Shards get turns in the order in which they have asked.

Nobody pays for a turn, or for runs that are undone. Shards report that *unpaid time*, and know which senders and
contracts have caused it (`shard/txpool/debts.py`). While blocks are busy, such *debtors* and all turns pause for a
multiple of it. The debtors of all shards share the same epochs, so more shards give them no more time.

For a minute after a long epoch with slow work, the pace is *cautious*. The shards of one slave share one interpreter,
so their times would add up: only one of them takes heavy transactions in each epoch. An epoch with a turn takes none.
Nobody may pay for a turn, so the next one gives way for a while if other transactions wait.

The shards' brokers need tickets for every attempt at an epoch. The master makes a supply of them durable before it
grants any.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Any, Final, NamedTuple

from quarkparsec.broker.ticket_machine import TicketMachine
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fees import is_outdated
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.revisions import allows_sums
from quarkparsec.chain.rules import RUNS_ANYWHERE, revision_of
from quarkparsec.chain.signed import rules_after
from quarkparsec.limits import POLLED_EPOCH_MS
from quarkparsec.primitives.effects import Effects
from quarkparsec.root.blocks import coinbase_home
from quarkparsec.root.epoch_plan import EpochPlan, plan_epoch
from quarkparsec.root.live_spreading import Spreader, shards_of_step
from quarkparsec.root.load import leg_plan
from quarkparsec.root.load.fullness import least_interval_ms
from quarkparsec.root.load.minute import LastMinute
from quarkparsec.root.rearrangement import Rearrangement
from quarkparsec.root.rule_changes import RuleChanges
from quarkparsec.root.shard_tracker import ShardTracker, TrackedShard
from quarkparsec.root.store import tickets_batch
from quarkparsec.root.topology import Topology
from quarkparsec.shard.lanes.block_time import paced_ms
from quarkparsec.types import Demand, Epoch, ShardId
from quarkparsec.wire.epoch import LaneEnded, Round, Tickets, Work

CAUTION_MS: Final = 60_000
"""For this long after a slow epoch, only one shard of each slave executes heavy transactions at a time."""

TURN_PAUSE_GAS: Final = 2_000_000
"""After a long lock escalation, waiting transactions get its duration once more for each so much of its gas, before
the next escalation. Gas is the measure, because on a slow host all escalations are long. So after 6 million gas in an
epoch of 1 s, the next escalation waits for 1 s of light epochs, and then for 3 s more."""

TURN_PAUSES_MAX: Final = 8
"""The most such pauses after a lock escalation. So escalations still get a tenth of the time."""

UNPAID_PAUSES: Final = 9
"""While other transactions keep the blocks busy, debtors and lock escalations pause for this many times the unpaid
time of their last epoch. So they cost the others about a tenth of their time. The cost comes before the pause, so a
shorter pause would let them take more than a fifth of their first seconds."""

BUSY_MEMORY_MS: Final = 1_000
"""Debtors still pause for so long after the last busy block. Clients that wait for their receipts leave such gaps."""

LONG_EPOCH_MS: Final = 500
"""An epoch that takes this long is followed by light ones, if heavy transactions have taken half as long. With a long
`min_epoch_ms`, the threshold is instead twice the time that heavy transactions may take in a block."""

CALM_TRANSACTIONS_MAX: Final = 12
"""A block with more transactions is busy."""

BUSY_MS_PER_TRANSACTION: Final = 2
"""For each transaction beyond CALM_TRANSACTIONS_MAX, the next epoch opens this much later. So from about a thousand
transactions a second, blocks grow."""

BUSY_EPOCH_MS: Final = 150
"""The longest interval between epochs that busy blocks cause. At that, the fixed costs of four shards take less than
a tenth of a core."""

LINGER_FACTOR: Final = 20
"""An epoch that nobody waits for opens after this many times the duration of the last one, up to BUSY_EPOCH_MS."""

BACKLOG_TRANSACTIONS_PER_MS: Final = 5
"""After a large block, the interval to the next epoch is 1 ms for each so many transactions, if that exceeds
BUSY_EPOCH_MS. So clients that limit their pending transactions aren't slowed to less than 5,000 a second."""

BACKLOG_EPOCH_MS: Final = 250
"""The longest interval between epochs that a backlog causes."""

WALLET_WAIT_MS: Final = 450
"""The most that a backlog may make a wallet wait: the interval to the next epoch, plus twice the last epoch's
duration. So after an epoch that took 120 ms, the interval is at most 450 − 240 = 210 ms."""

SLOW_EPOCH_MS: Final = 1_000
"""The interval of empty blocks while no pending transaction can run. They let the base fee fall, and detect whether
an absent shard is back."""

CONFIRMATION_MS: Final = POLLED_EPOCH_MS
"""The interval of the empty blocks that follow the last transaction, for clients that wait for confirmations."""

QUIET_MS_MAX: Final = 4_500
"""The longest time for which empty blocks wait after a burst. By then, ethers 5 has polled."""

TICKETS_PER_ROUND: Final = 4_096
"""Tickets that a broker gets for one epoch: more than the transactions that a full block's gas can pay for."""


class SlowWork(NamedTuple):
    """The slow work that an epoch takes."""

    takes_heavy: frozenset[ShardId] = frozenset()
    """The shards that execute heavy transactions."""
    turn: ShardId | None = None
    """The shard whose transactions get the epoch's lock escalation ("turn"), in which one ticket locks all shards."""
    turn_gas: int = 0
    """The gas that this shard has requested for the escalation."""
    takes_debtors: bool = False
    """Whether the shards take the calls of senders and contracts that have cost unpaid time."""


class Pace:
    """The timing of epochs: when the next one opens, and whether it takes heavy transactions or a lock escalation
    ("turn")."""

    def __init__(self, genesis: Genesis) -> None:
        self._genesis: Final = genesis
        self.opened_ms = 0
        self._interval_ms = genesis.min_epoch_ms
        """The time between two epochs' starts while transactions are ready. Invariant: >= shortest_epoch_ms."""
        self.backlog_ms = 0
        """By how much a backlog, or a slow pace, makes the next epoch longer than a busy one."""
        self._long_ms: Final = 2 * paced_ms(LONG_EPOCH_MS // 2, genesis.min_epoch_ms)
        self._linger_ms = 0
        """The interval before the next epoch while nobody waits for it."""
        self._usual_share = 1.0
        """The share of the last attempt's transactions that it would have had without lingering."""
        self._light_until_ms = 0
        self._cautious_until_ms = 0
        self._chosen_ms: Final = defaultdict[ShardId, int](int)
        """When each shard was last chosen for heavy transactions by the cautious pace."""
        self._behind: set[ShardId] = set()
        """The shards in which the last epoch ran out of time for some transactions, or deferred them."""
        self._had_turn = False
        """Whether the last epoch that wasn't light was planned with a lock escalation."""
        self._turn_gas = 0
        """The gas that the last lock escalation requested."""
        self._turn_due_ms = 0
        """Until when, in cautious mode, other pending transactions take precedence over the next lock escalation."""
        self._unpaid_due_ms = 0
        """Until when debtors and lock escalations pause, if blocks are busy."""
        self._usual_ms = 0
        """The duration of the last epoch without unpaid time."""
        self._takes_debtors = True
        """Whether the last attempt was planned with debtors."""
        self._busy_until_ms = 0
        """Until when the chain counts as busy, after a block that was so without debtors' calls and escalations."""
        self._wanting: Final[dict[ShardId, int]] = {}
        """The shards that have requested a lock escalation, oldest request first, with the gas of their latest
        request."""
        self._reports: Collection[LaneEnded] = ()
        """The reports that the participants of the last attempt sent after its last lane."""
        self._confirmations = 0
        """How many more blocks are to be made at CONFIRMATION_MS, as confirmations of the last transaction."""
        self._quiet_until_ms = 0
        """Until when an empty block would make more than two blocks a second."""

    def slow_work(self, now_ms: int, present: Collection[ShardId], topology: Topology) -> SlowWork:
        """Choose which of the `present` shards may run heavy transactions in an epoch that opens now, and which gets
        the lock escalation, and record the choice.

        Right after a slow epoch, none may. In the cautious minute after a long one, only one shard of each slave runs
        heavy transactions, and none does in an epoch with an escalation.
        """
        is_early = self._are_debtors_paused(now_ms)
        takes_debtors = self._takes_debtors = not is_early
        if now_ms < self._light_until_ms:
            return SlowWork(takes_debtors=takes_debtors)
        is_cautious = now_ms < self._cautious_until_ms
        # A cautious epoch with an escalation takes no heavy transactions, so it yields to them every other time.
        yields = self._had_turn or (bool(self._behind) and now_ms < self._turn_due_ms)
        turn = None if is_early or (is_cautious and yields) else self._next_turn(present)
        self._had_turn = turn is not None
        if turn is not None:
            takes_heavy = frozenset(() if is_cautious else present)
            self._turn_gas = self._wanting.pop(turn)
            return SlowWork(takes_heavy, turn, self._turn_gas, takes_debtors)
        if not is_cautious:
            return SlowWork(frozenset(present), takes_debtors=takes_debtors)
        together: dict[str, list[ShardId]] = {}
        for shard_id in present:
            together.setdefault(topology.holder(shard_id), []).append(shard_id)
        chosen = [min(slave_shards, key=self._place_in_line) for slave_shards in together.values()]
        self._chosen_ms.update(dict.fromkeys(chosen, now_ms))
        return SlowWork(frozenset(chosen), takes_debtors=takes_debtors)

    def _are_debtors_paused(self, now_ms: int) -> bool:
        return now_ms < min(self._busy_until_ms, self._unpaid_due_ms)

    def _place_in_line(self, shard_id: ShardId) -> tuple[bool, int]:
        """Return the sort key for choosing the shard of a slave that runs heavy transactions: shards with deferred
        transactions come first, and among them the one that was chosen longest ago."""
        return shard_id not in self._behind, self._chosen_ms[shard_id]

    def _next_turn(self, present: Collection[ShardId]) -> ShardId | None:
        return next((shard_id for shard_id in self._wanting if shard_id in present), None)

    def opened(self, now_ms: int) -> None:
        """Record that an attempt at an epoch has started."""
        self._usual_share = self._interval_ms / self._linger_ms if self.lingers else 1.0
        self.opened_ms, self._linger_ms = now_ms, 0

    @property
    def lingers(self) -> bool:
        """Whether the next epoch is being delayed because no client waits for it. `hurry` ends that delay."""
        return self._linger_ms > self._interval_ms

    def linger(self, now_ms: int) -> None:
        """Delay the next epoch to LINGER_FACTOR times the duration of the one just committed, at most BUSY_EPOCH_MS,
        so that it collects more transactions."""
        self._linger_ms = min(BUSY_EPOCH_MS, LINGER_FACTOR * (now_ms - self.opened_ms))

    def hurry(self, now_ms: int) -> None:
        """Cancel the delay that `linger` has set, because a client may be waiting for the next block."""
        self._linger_ms = min(self._linger_ms, now_ms - self.opened_ms)

    def lanes_ended(self, reports: Collection[LaneEnded]) -> None:
        """Record the participants' `reports` after the last lane: which shards have transactions left, and which
        request a lock escalation."""
        self._reports = reports
        self._behind = {report.shard_id for report in reports if report.demand != Demand.MET}
        self._wanting.update(
            sorted([(report.shard_id, report.turn_gas) for report in reports if report.wants_turn])
        )

    def committed(
        self, now_ms: int, transactions: int, *, has_room: bool = True, least_ms: int | None = None
    ) -> None:
        """Adapt the timing to a committed epoch with `transactions` transactions: set the interval to the next epoch,
        and after slow work, how long heavy transactions and lock escalations must wait.

        `has_room`: whether the epoch's blocks were less than half full. `least_ms` replaces `min_epoch_ms`.
        """
        left = max(0, self._confirmations - 1)
        self._confirmations = self._genesis.confirmations if transactions else left
        quiet_ms = max(0, self._quiet_until_ms - self.opened_ms) + POLLED_EPOCH_MS
        self._quiet_until_ms = self.opened_ms + min(QUIET_MS_MAX, quiet_ms)
        reports, self._reports = self._reports, ()
        others = transactions - sum(report.debtor_count for report in reports)
        is_empty = not transactions
        # Discount the transactions that the delay has added. They must not make the block count as busy, or a wallet
        # would wait longer while a script is sending.
        transactions = int(transactions * self._usual_share)
        busy_ms = min(
            BUSY_EPOCH_MS, BUSY_MS_PER_TRANSACTION * (transactions - CALM_TRANSACTIONS_MAX)
        )
        took_ms = now_ms - self.opened_ms
        backlog_ms = _backlog_ms(transactions, took_ms) if has_room else 0
        least_ms = self._genesis.min_epoch_ms if least_ms is None else least_ms
        self._interval_ms = max(least_ms, busy_ms + backlog_ms)
        self.backlog_ms = max(backlog_ms, self._genesis.min_epoch_ms - BUSY_EPOCH_MS)
        had_turn = any(report.has_run_turn for report in reports)
        was_heavy = sum(report.heavy_ms for report in reports) >= self._long_ms // 2
        is_long = took_ms >= self._long_ms and (was_heavy or had_turn)
        if is_long or had_turn:
            self._light_until_ms = now_ms + took_ms
        if others > CALM_TRANSACTIONS_MAX and not had_turn:
            self._busy_until_ms = now_ms + BUSY_MEMORY_MS
        elif had_turn and self.opened_ms < self._busy_until_ms:
            self._busy_until_ms += took_ms  # the others couldn't show their load meanwhile
        elif is_empty and self._are_debtors_paused(now_ms):
            # The debtors' calls keep asking for blocks. Let those get rarer without delaying the others much.
            gap_ms = now_ms + BUSY_MEMORY_MS - self._busy_until_ms
            self._interval_ms = max(self._interval_ms, gap_ms // UNPAID_PAUSES)
        self._pause_debtors(
            now_ms, took_ms if had_turn else sum(report.unpaid_ms for report in reports)
        )
        if had_turn:
            pauses = min(TURN_PAUSES_MAX, self._turn_gas // TURN_PAUSE_GAS)
            self._turn_due_ms = self._light_until_ms + took_ms * pauses
        if is_long:
            self._cautious_until_ms = now_ms + CAUTION_MS

    def _pause_debtors(self, now_ms: int, unpaid_ms: int) -> None:
        """Set the pause of debtors and lock escalations, after an epoch whose shards have reported `unpaid_ms`."""
        took_ms = now_ms - self.opened_ms
        if not unpaid_ms:
            self._usual_ms = took_ms
        # Only the debtors' own epochs begin a pause. Otherwise new senders could prolong it for ever.
        elif self._takes_debtors:
            # Shards measure the runs. How long all others have waited for those shows in the epoch's duration.
            lost_ms = min(took_ms, max(unpaid_ms, took_ms - self._usual_ms))
            self._unpaid_due_ms = max(self._unpaid_due_ms, now_ms + UNPAID_PAUSES * lost_ms)

    def due_ms(
        self,
        shards: Iterable[TrackedShard],
        head: Epoch,
        *,
        heartbeat_ms: int | None = None,
        is_awaited: bool = False,
        has_dormant: bool = False,
    ) -> int | None:
        """Return when the next epoch may open, or None if nothing needs one, or a joined shard hasn't applied `head`.

        `heartbeat_ms`: the interval of empty blocks; 0 means never, and None the genesis file's interval, which is
        shortened for confirmations. `is_awaited`: the next block is needed, even if it is empty. `has_dormant`: some
        joined shards are dormant, and so aren't in `shards`.
        """
        present = [shard for shard in shards if shard.joined]
        if {shard.applied for shard in present} - {head}:
            return None
        work = max([shard.work for shard in present], default=Work.NONE)
        soon_ms = self.opened_ms + max(self._interval_ms, 0 if is_awaited else self._linger_ms)
        times_ms, has_shards = [], has_dormant or bool(present)
        if has_shards and head < self._genesis.empty_until:
            times_ms.append(self.opened_ms)
        elif is_awaited or work == Work.READY:
            times_ms.append(soon_ms)
        elif work == Work.HEAVY:
            times_ms.append(max(soon_ms, self._light_until_ms))
        elif work != Work.NONE:
            quiet_ms = self._quiet_until_ms if work == Work.PATIENT else 0
            times_ms.append(max(soon_ms, self.opened_ms + SLOW_EPOCH_MS, quiet_ms))
        if heartbeat_ms is None:
            heartbeat_ms = self._genesis.heartbeat_ms
            if self._confirmations:
                heartbeat_ms = min(CONFIRMATION_MS, heartbeat_ms or CONFIRMATION_MS)
        if heartbeat_ms and has_shards:
            beat_ms = self.opened_ms + max(heartbeat_ms, self._genesis.min_epoch_ms)
            # An operator has configured so short a heartbeat, so the rate limit doesn't apply.
            is_chosen = heartbeat_ms < POLLED_EPOCH_MS
            times_ms.append(beat_ms if is_chosen else max(beat_ms, self._quiet_until_ms))
        return min(times_ms, default=None)


def _backlog_ms(transactions: int, took_ms: int) -> int:
    """Return how much to add to BUSY_EPOCH_MS before the next epoch, after a block with `transactions` transactions
    that took `took_ms` to make. A larger block adds more, but only while a wallet's wait fits WALLET_WAIT_MS."""
    wanted_ms = min(BACKLOG_EPOCH_MS, transactions // BACKLOG_TRANSACTIONS_PER_MS)
    return max(0, min(wanted_ms, WALLET_WAIT_MS - 2 * took_ms) - BUSY_EPOCH_MS)


def participants(shards: Iterable[TrackedShard], coinbase_home: ShardId) -> tuple[ShardId, ...]:
    """Return the shards that an epoch opens with: those of `shards` that have work, and `coinbase_home`, which is
    credited the tips, if it has joined."""
    found = {
        shard.shard_id
        for shard in shards
        if shard.is_ready or (shard.joined and shard.shard_id == coinbase_home)
    }
    return tuple(sorted(found))


class TicketSupply:
    """Hands out ticket numbers in one master's term. Each range is reserved durably first, so no number is used
    twice."""

    def __init__(self, term: int, bound: int, effects: Effects[Any]) -> None:
        """`bound`: all tickets of earlier terms are below it."""
        self._machine: Final = TicketMachine(term, bound)
        self._effects: Final = effects
        self._writing: Final[dict[int, int]] = {}
        """The ticket bounds that are being written, by token."""

    def reserve(self, shard_count: int) -> None:
        """Make more tickets durable before an epoch of `shard_count` shards could run out of them."""
        bound = self._machine.reserve_if_low(shard_count * TICKETS_PER_ROUND)
        if bound is not None:
            self._writing[self._effects.persist(tickets_batch(bound), sync=True)] = bound

    def written(self, token: int) -> None:
        """Record that the write `token` is durable. Tickets that it has reserved can be granted now."""
        if token in self._writing:
            self._machine.reserved(self._writing.pop(token))

    def grant(self, shards: tuple[ShardId, ...], term: int) -> Mapping[ShardId, Tickets] | None:
        """Return tickets for one round, or None until enough of them are durable."""
        if self._machine.left < len(shards) * TICKETS_PER_ROUND:
            return None
        return self._machine.grant(shards, term, TICKETS_PER_ROUND)


class Schedule:
    """Plans the epochs of one term in a producer: when each attempt opens, and with which shards, tickets and
    rules."""

    def __init__(
        self,
        genesis: Genesis,
        term: int,
        tickets: TicketSupply,
        shards: ShardTracker,
        rearrangement: Rearrangement,
        rule_changes: RuleChanges,
        spreader: Spreader,
    ) -> None:
        self._genesis: Final = genesis
        self.pace: Final = Pace(genesis)
        self.minute: Final = LastMinute(genesis.min_epoch_ms)
        self._spreader: Final = spreader
        self._term: Final = term
        self._tickets: Final = tickets
        self._shards: Final = shards
        self._rearrangement: Final = rearrangement
        self._rule_changes: Final = rule_changes
        self._attempt = 0
        """The number of the next attempt at the epoch after the head."""
        self.has_room = True
        """Whether the disk has free space for optional blocks, such as heartbeats."""

    @property
    def _is_awaited(self) -> bool:
        """Whether an operator waits for the next block."""
        return self._rearrangement.splits or self._rule_changes.is_awaited

    def due_ms(self, head: RootBlock) -> int | None:
        """Return when the epoch after `head` may begin, or None if there is no reason for it, or a shard lags
        behind."""
        awake = self._shards.awake
        rules = head.next_rules if head.number else self._genesis.rules
        misleads = is_outdated(head.header.base_fee, rules) and bool(self._shards.present)
        spreads = self.has_room and self._spreader.can_go_on(head, self._shards)
        return self.pace.due_ms(
            awake,
            head.number,
            heartbeat_ms=None if self.has_room else 0,
            is_awaited=self._is_awaited or misleads or spreads,
            has_dormant=len(awake) < len(self._shards),
        )

    def next_plan(self, now_ms: int, head: RootBlock, clock_ms: int) -> EpochPlan | None:
        """Start the next attempt at the epoch after `head`, and return its plan. Return None if no epoch is due, or
        too few tickets are reserved yet. `clock_ms` is the chain's time, for the block's timestamp."""
        due_ms = self.due_ms(head)
        if due_ms is None or now_ms < due_ms:
            return None
        self._tickets.reserve(len(self._shards))
        tickets = self._tickets.grant(self._shards.present, self._term)
        if tickets is None:
            return None
        self.pace.opened(now_ms)
        epoch_round = self.next_round(head)
        rules = self._rule_changes.rules_after(head)
        home, awake = coinbase_home(head), self._shards.awake
        taking_part = participants([*awake, self._shards[home]], home)
        has_started = head.number >= self._genesis.empty_until
        has_work = has_started and bool(self._shards.ready)
        is_idle = not (head.fees_pending or has_work)
        if is_idle and not self._is_awaited and rules is not None:
            taking_part = ()
        step = self._spreader.next_step(head, self._shards, has_room=self.has_room)
        if step is not None and not (step.quota or taking_part):
            # A paused spreading only tracks changed slots, and an empty block changes none.
            step = None
        taking_part = tuple(sorted({*taking_part, *shards_of_step(step, head.shard_count)}))
        topology = self._rearrangement.topology
        slow = self.pace.slow_work(now_ms, self._shards.present, topology)
        plan = plan_epoch(head, epoch_round, taking_part, tickets, clock_ms, slow.takes_heavy)
        plan = plan._replace(
            turn=slow.turn,
            turn_gas=slow.turn_gas,
            spreading=step,
            takes_debtors=slow.takes_debtors,
        )
        has_sums = allows_sums(
            revision_of(rules), any_key=self._genesis.contract_calls == "any_key"
        )
        if has_sums and head.shard_count > 1:
            plan = plan._replace(summed_calls_min=leg_plan.SUMMED_CALLS_MIN)
        return plan.under(rules, head)

    def next_round(self, head: RootBlock) -> Round:
        """Return the identifier of the next attempt at the epoch after `head`: its epoch, term and attempt number."""
        return Round(Epoch(head.number + 1), self._term, self._attempt)

    def lanes_ended(self, now_ms: int, reports: Collection[LaneEnded]) -> None:
        """Record that the participants of the attempt have ended their last lane."""
        self.pace.lanes_ended(tuple(reports))
        self.minute.add(now_ms, {report.shard_id: report.tallies for report in reports})
        for report in reports:
            self._spreader.walked.note(now_ms, report.walked)
            if report.storage is not None:
                self.minute.add_storage(report.shard_id, report.storage)

    def aborted(self) -> None:
        """Record that the attempt has failed."""
        self._attempt += 1
        self._spreader.aborted()

    def committed(self, now_ms: int, block: RootBlock) -> None:
        """Record the committed `block` in the pacing, the shards' timeouts, the spreading and the load statistics."""
        self._attempt = 0
        self._spreader.committed(now_ms, block)
        for shard_id in block.participants:
            self._shards[shard_id].record_epoch(now_ms, now_ms - self.pace.opened_ms)
        count = sum(block.summaries[shard].transaction_count for shard in block.participants)
        has_room = block.demand == Demand.MET and 2 * block.gas_as_fullest < block.header.gas_limit
        least_ms = least_interval_ms(self._genesis, block)
        self.pace.committed(now_ms, count, has_room=has_room, least_ms=least_ms)
        self.minute.committed(count, block.header.gas_used / block.header.gas_limit)
        self.minute.use_gas_limit(rules_after(self._genesis, block).gas_limit)
        # Gateways from before RUNS_ANYWHERE never send Hurry, and transactions that didn't fit the block must not be
        # delayed.
        if count > 1 and has_room and block.revision >= RUNS_ANYWHERE:
            self.pace.linger(now_ms)
