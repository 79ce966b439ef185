"""Every reader of blocks shows what one plain EVM does, on contended chains with sums, spreading and a split.

QUARKPARSEC_READ_CHAINS sets the number of chains.
"""

from functools import cache
from itertools import islice

import pytest
from msgspec.structs import replace

from quarkparsec.chain.genesis import sum_up
from quarkparsec.chain.live_spreading import Stage
from quarkparsec.errors import Rejected
from quarkparsec.maintenance.audit.auditor import Auditor, Databases
from quarkparsec.primitives.progress import untracked
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls import past_epoch
from quarkparsec.shard.calls.past_epoch import PastEpoch
from quarkparsec.shard.calls.tracers.table import TRACERS
from quarkparsec.shard.candidate import Candidate
from quarkparsec.state.view import StateView
from quarkparsec.types import home_key
from quarkparsec.wire.sums import Promise
from quarkparsec.wire.traces import REPLAY_PARTS, TraceOptions
from tests.conformance.blocks.contention import AUTHORITIES, CONTRACTS, SPREAD_LATER, Contention
from tests.plants import Symptom, expect
from tests.serializability.violation import Violation
from tests.settings import amount
from tests.simulation.lockstep.cluster import MASTER
from tests.simulation.lockstep.readers import PlainChain
from tests.simulation.lockstep.scenes import genesis_with
from tests.simulation.lockstep.spreading import Producer, follower_of

pytestmark = pytest.mark.slow

SUMMED_MIN = 30
"""Calls that must have run by sums before the split, and again after it."""
ROUNDS_MAX = 20
ACCOUNTS = {
    "prestate": TraceOptions("prestateTracer"),
    "diffMode": TraceOptions("prestateTracer", diff_mode=True),
}
EVERY_TRACER = ACCOUNTS | {
    name or "steps": TraceOptions(name, with_log=True, parts=frozenset(REPLAY_PARTS))
    for name in TRACERS
    if name != "prestateTracer"
}
COINBASES = b"\xc0" * 20, AUTHORITIES[1].recipient, CONTRACTS[0]
STORAGES = *CONTRACTS, *(wallet.recipient for wallet in AUTHORITIES)


@cache
def contended_chain(seed):
    """Many of its calls have run by sums, before and after a split, and a contract has been spread meanwhile."""
    load = Contention(seed)
    fields = {"archive": True, "live_spreading": True, "coinbase": COINBASES[seed % 3]}
    genesis = genesis_with((2, 4)[seed % 2])
    producer = Producer(replace(genesis, alloc=sum_up(load.alloc), gas_limit=30_000_000, **fields))

    def nonce_of(recipient):
        disk = producer.disks[home_key(recipient) % len(producer.shards)]
        return StateView(disk, None).account(recipient).nonce

    def play(*, spreads):
        first = producer.chain.head_number() + 1
        if spreads:
            producer.spread(SPREAD_LATER, home_key(SPREAD_LATER))
        for _ in range(ROUNDS_MAX):
            producer.step(64, [*map(_candidate, load.transactions(40, nonce_of))])
            numbers = range(first, producer.chain.head_number() + 1)
            is_spread = not spreads or producer.progress.stage is Stage.DONE
            if (
                is_spread
                and sum(summed_calls(producer, number) for number in numbers) >= SUMMED_MIN
            ):
                return
        pytest.fail("too few calls have run by sums, or the contract isn't spread")

    play(spreads=seed % 4 < 2)
    producer.split()
    play(spreads=seed % 4 >= 2)
    return producer


def _candidate(transaction):
    runs_at = transaction.to or transaction.sender
    return Candidate(transaction, home_key(runs_at), bool(transaction.data))


def summed_calls(producer, number):
    said = (item for message in producer.sent for item in getattr(message, "sums", ()))
    tickets = {item.standing.ticket for item in said if isinstance(item, Promise)}
    shards = producer.chain.require(number).participants
    blocks = [BlockStore(producer.disks[shard_id]).block(number) for shard_id in shards]
    return sum(leg.size for it in blocks for leg in it.legs.calls if leg.ticket in tickets)


@pytest.mark.parametrize("seed", range(1, 1 + amount("READ_CHAINS", 4, gate=1)))
def test_every_reader_shows_what_a_plain_evm_does(seed):
    producer = contended_chain(seed)
    plain = PlainChain(producer, EVERY_TRACER, STORAGES)
    for number in range(1, producer.chain.head_number() + 1):
        plain.check_block(number)
        plain.check_export(number)
    assert follower_of(producer).state == producer.state
    disks = {shard_id: {"leader": producer.disks[shard_id]} for shard_id in producer.shards}
    root, genesis = producer.disks[MASTER], producer.genesis
    auditor = Auditor(
        Databases(genesis, root, disks, (), True, lambda _: MemoryStore()), untracked
    )
    auditor.check(0, auditor.head(), replay=True)
    assert not auditor.findings.noted


def _first_codes(count, codes_of=PastEpoch._codes_of):
    return lambda *arguments: islice(codes_of(*arguments), count)


def _code_after_the_block(past, account, _):
    return past.after.code_of(account)


MISSING = Symptom("the code .* is missing", Rejected)
PLANTS = {
    "takes a borrowed account's code from after the block": (
        (PastEpoch, "code", _code_after_the_block),
        Symptom("the block can't be run again|, code: shown", (Rejected, Violation)),
    ),
    "looks for a code only at the block's ends": (
        (PastEpoch, "_codes_of", _first_codes(2)),
        MISSING,
    ),
    "overlooks authorizations": ((past_epoch, "DELEGATION_PREFIX", b""), MISSING),
}


@pytest.mark.parametrize("plant", PLANTS)
def test_a_planted_bug_is_found(plant, monkeypatch):
    change, symptom = PLANTS[plant]
    monkeypatch.setattr(*change)

    def run(seed):
        producer = contended_chain(seed)
        plain = PlainChain(producer, ACCOUNTS, ())
        for number in range(1, producer.chain.head_number() + 1):
            plain.check_block(number)

    expect(symptom, run, range(1, 20))
