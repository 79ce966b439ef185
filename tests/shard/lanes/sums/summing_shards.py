"""Four shards that run their calls by sums, and one plain EVM that runs each block again in its order."""

from collections import Counter
from contextlib import nullcontext
from functools import cache
from typing import NamedTuple

from msgspec.structs import replace

from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.primitives.store import prefix_stop
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.outcome import Done
from quarkparsec.shard.blocks.building import build_block
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.state.account import Spread, is_portable
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.spreading import by_part
from quarkparsec.state.stored import decode_account
from quarkparsec.state.tables import ACCOUNT
from quarkparsec.types import home_key
from quarkparsec.wire.load import LegPlan
from quarkparsec.wire.sums import Promise
from tests.serializability.violation import require
from tests.shard.four_shards import SHARD_COUNT, SHARDS, FourShards, sign
from tests.shard.lanes.sums.dapps import ACCOUNTS
from tests.shard.rounds import RoundResult, genesis_store

_ALL_GAS = 10**9


def legs_at(*leg_of_source, order=SHARDS, is_sparse=False):
    """A plan that gives all calls of each source to one leg. If it `is_sparse`, other shards join when needed."""

    def plan(census, _, present, *__):
        dealt = {it: leg_of_source[it % len(leg_of_source)] for it in census if census[it].calls}
        legs = tuple([each for each in order if each in dealt.values()])
        owners = tuple(sorted({*legs, *census})) if is_sparse else present
        plans = {}
        for each in present if legs else ():
            sources = tuple([it for it in dealt if dealt[it] == each])
            gas = {dealt[each]: _ALL_GAS} if each in dealt else {}
            places = dict.fromkeys(census[each].homes, dealt[each]) if gas else {}
            plans[each] = LegPlan(legs, owners, 1.0, sources, places, gas, gas)
        return plans

    return plan


AT_HOME = legs_at(*SHARDS)


class Played(NamedTuple):
    """A round, as its blocks and messages show it."""

    calls: list
    settled: RoundResult

    @property
    def promises(self):
        items = [item for each in self.settled.network.delivered for item in each.sums]
        return [each for each in items if isinstance(each, Promise)]

    @property
    def exchanges(self):
        return max([each.exchange for each in self.promises], default=0)

    @property
    def ways(self):
        """A letter for each call: s if it has run by sums, t if in another way, and - if no block has it."""
        tickets = {each.standing.ticket for each in self.promises}
        found = {
            entry.raw: "s" if ticket in tickets else "t"
            for (_, _, ticket), entry, _ in _in_order(self.settled)
        }
        return "".join([found.get(each.raw, "-") for each in self.calls])

    @property
    def shards(self):
        return [self.settled.done(each).shard_id for each in self.calls]

    @property
    def statuses(self):
        return [self.settled.done(each).receipt.status for each in self.calls]


class _CountedTime(BlockTime):
    """Budgets on one clock for all lanes, which these rounds don't divide into jobs."""

    def __init__(self, clock):
        super().__init__()
        self._stopwatch, self._since_ms = Stopwatch(clock, clock), clock()

    def job(self, _watch):
        return nullcontext()


class SummingShards(FourShards):
    """Four shards with the accounts of `dapps`. `rules`: other fields of the blocks' context."""

    def __init__(self, **rules):
        super().__init__()
        self.chain = self.chain._replace(**rules)
        self.rewind()

    def clock(self):
        """The milliseconds that all shards have worked. A test may replace this."""
        return 0

    def block_time(self):
        return _CountedTime(lambda: self.clock())

    def rewind(self):
        """Go back to the first state. The shards keep what they remember, as after aborted rounds."""
        self.contracts = {at: each.shard_key for at, each in ACCOUNTS.items() if each.code}
        for shard_id in SHARDS:
            self.open(shard_id, _first_store(shard_id, SHARD_COUNT).snapshot())
        self._plain_store = _first_store(0, 1).snapshot()
        self._plain = self.read_state(0, self._plain_store)
        self.epoch = 0

    def candidate(self, transaction, key=None):
        """Portable code has its sender's key at once. A ticket would take a round to find that."""
        usual, entry = super().candidate(transaction, key), ACCOUNTS.get(transaction.to)
        if entry and (entry.spread or is_portable(entry.code)):
            return replace(usual, frame_key=transaction.origin_key)
        return usual

    def signed(self, *intents):
        """An intent is a sender, (recipient, data), and perhaps further fields."""
        calls, earlier = [], Counter()
        for sender, (to, data), *more in intents:
            nonce = self.nonce(sender.recipient) + earlier[sender]
            calls.append(sign(sender, nonce, to, data=data, **dict(*more)))
            earlier[sender] += 1
        return calls

    def play(self, *intents, **options):
        return self.play_signed(self.signed(*intents), **options)

    def play_signed(self, calls, plan=AT_HOME, **options):
        """Run a round. Raises InvalidBlock if a follower refuses it, and Violation if a plain EVM differs."""
        settled = self.run(*calls, sums_from=1, plan=plan, **options)
        self._compare(settled)
        return Played(calls, settled)

    def _compare(self, settled):
        context, plain = self.context(), self._plain
        draft = BlockDraft(context.working_state(plain, plain.place), context)
        draft.state.shard.shard_count = SHARD_COUNT  # which decides when a row is credited
        for _, entry, receipt in _in_order(settled):
            call = decode_transaction(entry.raw, entry.sender)
            done = execute(draft.state, call, entry.frame_key, context)
            require(isinstance(done, Done), "a plain EVM refuses a call")
            shown = [(each.status, each.gas_used, each.logs) for each in (done, receipt)]
            require(shown[0] == shown[1], "a plain EVM gives another receipt")
            draft.include(call, entry.frame_key, done)
        draft.credits = {0: draft.sent_row_credits}
        built = build_block(plain, draft, draft.tips, self.opening())
        self._plain_store.write(built.state.batch, sync=False)
        plain.commit(built.state)
        is_same = _residents(self.stores) == _residents({0: self._plain_store})
        require(is_same, "a plain EVM gives another state")


def _in_order(settled):
    """(lane, position, ticket), entry and receipt of each transaction."""
    found = []
    for built in settled.blocks.values():
        block = built.block
        places = [(1, 0, None)] * block.in_shard_count
        places += [(2, it.position, it.ticket) for it in block.legs.calls for _ in range(it.size)]
        places += [(3, 0, None)] * (len(block.entries) - len(places))
        found += zip(places, block.entries, built.receipts, strict=True)
    return sorted(found, key=lambda each: each[0])


def _residents(stores):
    """All accounts, with the roots of their storage."""
    return {
        key: account
        for shard_id, store in stores.items()
        for key, row in store.scan(ACCOUNT, prefix_stop(ACCOUNT))
        if (account := decode_account(row)).shard_key % len(stores) == shard_id
    }


@cache
def _first_store(shard_id, count):
    entries, own = dict(ACCOUNTS), {}
    for at, entry in ACCOUNTS.items():
        if entry.spread is Spread.STORAGE:
            entries[at] = entry._replace(storage={})
            for part, some in by_part(at, entry.storage).items():
                entries[part] = GenesisEntry(home_key(part), 0, 0, b"", some)
    for at, entry in entries.items():
        if entry.shard_key % count == shard_id:
            own[at] = entry
        elif home_key(at) % count == shard_id:
            own[at] = entry._replace(balance=0, storage={})
    return genesis_store(Place(shard_id, count), own)
