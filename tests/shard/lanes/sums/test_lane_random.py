"""Random calls in random legs give the results of one plain EVM, however the messages arrive."""

from random import Random

import pytest

from quarkparsec.chain.rows import row_of
from quarkparsec.root.load.leg_plan import plan_legs
from quarkparsec.state.spreading import part_of
from quarkparsec.types import WORD_MAX
from tests.settings import amount
from tests.shard.four_shards import SHARDS
from tests.shard.lanes.sums import dapps
from tests.shard.lanes.sums.dapps import DELEGATING, GOLD, SPREAD_ROBOT, USERS, Do
from tests.shard.lanes.sums.summing_shards import SummingShards, legs_at
from tests.shard.rounds import COINBASE
from tests.simulation.contracts import words
from tests.simulation.tokens import order

pytestmark = pytest.mark.slow

SEEDS = amount("SIMULATION_SEEDS", 100, gate=20)

SENDERS = [*[USERS[each][0] for each in SHARDS], USERS[0][1], DELEGATING, dapps.WHALE]
PEOPLE = [each.recipient for each in SENDERS]
ROBOTS = [dapps.ROBOT, dapps.TWIN_ROBOT, dapps.AWAY_ROBOT, COINBASE, DELEGATING.recipient]
ROBOTS += [SPREAD_ROBOT] * 3
ODD = [dapps.NOBODY, dapps.EMPTY, dapps.NO_CODE, GOLD, (4).to_bytes(20)]
ODD += [part_of(SPREAD_ROBOT, words(slot)) for slot in range(3)]
ODD += [row_of(GOLD, PEOPLE[0], bytes(32)).account]


def draw_step(random):
    (what,) = random.choices([*Do], [0.2 if each >= Do.CREATE else 1 for each in Do])
    if what in (Do.LOAD, Do.STORE, Do.ADD, Do.FOLLOW):
        return what, random.randrange(3), random.choice([0, 0, 1, 2, WORD_MAX])
    among = ROBOTS if what in (Do.CALL, Do.BORROW) else random.choice([PEOPLE, ROBOTS, ODD])
    return what, random.choice(among), random.choice([0, 0, 1, 60])


def draw_wish(random, shards):
    person, size = random.choice(PEOPLE), random.choice([0, 7, 600, 1_200])
    steps = [draw_step(random) for _ in range(random.randint(1, 4))]
    usual = [
        dapps.transfer(person, size),
        dapps.transfer(person, size, dapps.SPREAD_TOKEN),
        dapps.swap(size),
        dapps.mint(),
        (person, b""),
        (GOLD, order("mint(uint256)", size)),
        (GOLD, order("transfer(address,uint256)", person, size)),
        (GOLD, order("collect(address[],uint256)", 64, size, 1, person)),
    ]
    call = random.choice([random.choice(usual), dapps.robot(*steps, at=random.choice(ROBOTS))])
    authority = random.choice(SENDERS)
    delegate = random.choice([*ROBOTS, bytes(20)])
    fields = [
        {"value": 5},
        {"value": 6 * 10**17},
        {"tip": 9},
        {"gas_limit": random.randrange(30_000, 60_000)},
        {"listed": (random.choice(ROBOTS), call[0]), "slots": (words(1),)},
        {"authorizations": (authority.authorize(delegate, shards.nonce(authority.recipient)),)},
    ]
    return random.choice(SENDERS), call, random.choice([*fields, *[{}] * 12])


def play(seed):
    random, shards, ways = Random(seed), SummingShards(), ""
    for _ in range(4):
        intents = [draw_wish(random, shards) for _ in range(random.randint(2, 12))]
        # Equal calls find their words and codes in the interpreter's cache.
        intents += [(each, *intents[0][1:]) for each in random.sample(SENDERS, 3)]
        legs, is_sparse = random.choices(SHARDS, k=4), random.random() < 0.5
        plan = legs_at(*legs, order=random.sample(SHARDS, 4), is_sparse=is_sparse)
        lost, repeated = random.choice([(0, 0), (0.2, 0.2)])
        plan = random.choice([plan, plan, plan_legs])
        ways += shards.play(*intents, plan=plan, random=random, lost=lost, repeated=repeated).ways
        if random.random() < 0.2:
            shards.rewind()
    return ways


@pytest.mark.parametrize("seed", range(SEEDS))
def test_random_calls_give_the_results_of_a_plain_evm(seed):
    assert "s" in play(seed)
