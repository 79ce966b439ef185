"""Whatever links are broken, hosts that reach each other keep the chain running if they are a majority.

With three hosts, the cases are all sets of one-way links, for the bus and for etcd, with each host as the leader. A
seeded sample of those with a majority runs, a few of the others, and a sample for five hosts.
QUARKPARSEC_LIVENESS_CASES=12288 runs all cases for three hosts.
"""

from functools import cache
from itertools import combinations, product
from random import Random

import pytest

from quarkparsec.root.failover import promotions
from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.failover.leader_transfer import LeaderTransfer
from tests.plants import Symptom, expect
from tests.settings import amount
from tests.simulation.replicas.broken_links import Breaks, links_of
from tests.simulation.replicas.liveness import LivenessWorld, majorities

CASES = amount("LIVENESS_CASES", 9)
NONE = frozenset()

BETWEEN_STANDBYS = Breaks(3, 1, frozenset({(0, 2), (2, 0)}), frozenset({(0, 2), (2, 0)}))
LEADER_WITHOUT_BUS = Breaks(3, 0, frozenset({(1, 0), (2, 0)}), NONE)
LEADER_AT_AN_END = Breaks(3, 0, frozenset({(0, 2)}), NONE)


@cache
def all_of_three():
    """Shuffled, but of each nine cases the first eight have a majority, as long as there are such."""
    links = links_of(3)
    sets = [
        frozenset(some) for size in range(len(links) + 1) for some in combinations(links, size)
    ]
    cases = [Breaks(3, *each) for each in product(range(3), sets, sets)]
    Random(0).shuffle(cases)
    having, lacking = [
        [it for it in cases if bool(majorities(it)) == has] for has in (True, False)
    ]
    return [
        (having if having and number % 9 != 8 else lacking).pop() for number in range(len(cases))
    ]


def of_five(seed):
    """Three hosts keep their links, and each other link breaks with one chance for the case."""
    random = Random(seed)
    kept, chance = random.sample(range(5), 3), random.choice((0.1, 0.3, 0.6))
    others = [link for link in links_of(5) if not {*link} <= {*kept}]
    bus, etcd = (frozenset(it for it in others if random.random() < chance) for _ in range(2))
    return Breaks(5, random.randrange(5), bus, etcd)


def run(breaks, seed):
    try:
        LivenessWorld(breaks, seed).run()
    except Exception as error:
        error.add_note(f"{breaks}, seed {seed}")
        raise


def test_the_cases_of_three_hosts_are_all_there_are():
    assert len(set(all_of_three())) == 3 * 2**6 * 2**6


@pytest.mark.parametrize("number", range(min(CASES, 3 * 2**12)))
def test_every_majority_of_three_hosts_is_served(number):
    run(all_of_three()[number], number)


@pytest.mark.parametrize("seed", range(min(CASES // 4, 500)))
def test_a_majority_of_five_hosts_is_served(seed):
    run(of_five(seed), seed)


@pytest.mark.parametrize(
    "breaks", [BETWEEN_STANDBYS, LEADER_WITHOUT_BUS, LEADER_AT_AN_END], ids=str
)
def test_the_cases_that_show_the_planted_bugs_pass_without_them(breaks):
    run(breaks, 0)


PLANTED = {
    "a master never gives way": (LeaderTransfer, "yields_leadership", False, LEADER_WITHOUT_BUS),
    "a master is content with a majority": (LeaderTransfer, "asks", False, LEADER_AT_AN_END),
    "an unable leader stays": (promotions, "with_unable_leaders", [], BETWEEN_STANDBYS),
    "broken links are ignored": (Eligibility, "unreachable", (), BETWEEN_STANDBYS),
}


@pytest.mark.parametrize("bug", PLANTED)
def test_a_planted_bug_leaves_a_host_without_receipts(bug, monkeypatch):
    owner, name, result, breaks = PLANTED[bug]
    monkeypatch.setattr(owner, name, lambda *_: result)
    expect(Symptom("of a majority isn't served"), lambda seed: run(breaks, seed), [0])
