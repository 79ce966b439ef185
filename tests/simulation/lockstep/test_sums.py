"""The real machines run contended calls by sums. A follower agrees, and no forgery of such a block gets through."""

from random import Random

import pytest

from quarkparsec.primitives.effects import Send
from quarkparsec.root.load import leg_plan
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.wire.sums import Copies, Deal, Outcomes, Promise, Words
from tests.settings import amount
from tests.simulation.contracts import CHILD, DEPLOYER, TALLY, TILL, words
from tests.simulation.lockstep.cluster import MASTER, Cluster, new_disks
from tests.simulation.lockstep.forger import Forger
from tests.simulation.lockstep.scenes import GOLD, TABLE, Clients, Scene, genesis_with, user
from tests.simulation.lockstep.verdicts import ForgeryChecker
from tests.simulation.scenery import factory_of, ledger_of, relay_of
from tests.simulation.tokens import order

pytestmark = pytest.mark.slow

USERS = [user(shard_id, index) for shard_id in range(4) for index in range(3)]


@pytest.fixture(autouse=True)
def _always_sums(monkeypatch):
    monkeypatch.setattr(leg_plan, "SUMMED_CALLS_MIN", 1)


class Producer(Cluster):
    """A cluster that can lose a process when a shard sends a certain kind of message."""

    doom = None
    """A kind of message, and who is killed when it is sent."""

    def said(self, kind):
        return [it for each in self.sent for it in getattr(each, "sums", ()) if type(it) is kind]

    @property
    def summed(self):
        """How many calls of the chain have run by sums."""
        tickets = {each.standing.ticket for each in self.said(Promise)}
        blocks = [
            BlockStore(self.disks[each]).block(number)
            for number in range(1, self.chain.head_number() + 1)
            for each in self.chain.require(number).participants
        ]
        return sum(leg.size for it in blocks for leg in it.legs.calls if leg.ticket in tickets)

    def _carry_out(self, name, effect):
        if name not in self.machines:
            return
        super()._carry_out(name, effect)
        items = getattr(effect.message, "sums", ()) if isinstance(effect, Send) else ()
        if self.doom and self.doom[0] in map(type, items):
            victims = {"sender": name, "receiver": effect.message.shard_id, "master": MASTER}
            victim, self.doom = victims[self.doom[1]], None
            self._stop(victim, RuntimeError("killed"))


def clusters(shard_count=4):
    genesis = genesis_with(shard_count)
    disks = new_disks(genesis)
    return Producer(genesis, disks), Cluster(genesis, disks, follows=True)


def contended(clients, random):
    calls = []
    for sender in 2 * USERS:
        payee, group = random.choice(USERS).recipient, random.randrange(4)
        menu = [
            (relay_of(group), words(ledger_of(2), payee, 1, 0, payee), 3),
            (ledger_of(group), words(payee, 5)),
            (TALLY, words(0)),
            (TILL, words(2), 9),
            (TABLE, words(group, random.randrange(2))),
            (GOLD, order("mint(uint256)", 50)),
            (GOLD, order("transfer(address,uint256)", payee, 30)),
            (factory_of(group), words(random.getrandbits(64), 1)),
        ]
        calls.append(clients.call(sender, *random.choice(menu)))
    return calls


@pytest.mark.parametrize("victim", ["sender", "receiver", "master"])
@pytest.mark.parametrize("kind", [Deal, Promise, Words, Copies, Outcomes])
def test_a_follower_agrees_after_kills_and_a_split(kind, victim):
    (producer, follower), clients, sent = clusters(2), Clients(), []
    random = Random(kind.__name__ + victim)
    for splits in (True, False):
        producer.doom, summed = (kind, victim), producer.summed
        while producer.doom and len(sent) < 200:
            sent += (calls := contended(clients, random))
            producer.send(calls)
        assert producer.summed > summed
        if splits:
            producer.split()
    assert [*map(str, producer.faults)] == ["killed"] * 2
    check_chain(producer, follower, sent)


def check_chain(producer, follower, sent):
    """Each call is in one block, and a follower gets the same state."""
    numbers = range(1, producer.chain.head_number() + 1)
    included = [entry.raw for each in numbers for entry, _ in producer.results(each)]
    assert sorted(included) == sorted(each.transaction.raw for each in sent)
    assert follower.follow([*map(producer.block, numbers)]) is None
    assert follower.state == producer.state


def test_forgeries_of_a_block_with_several_legs_are_proved_or_harmless():
    (producer, follower), call = clusters(), Clients().call
    menu = [(TALLY, words(0)), (TILL, words(2), 9), (ledger_of(1), words(TABLE[::-1], 5))]
    calls = [call(each, *menu[index % 3], gas_limit=160_000) for index, each in enumerate(USERS)]
    scene = Scene(producer, follower, calls)
    assert producer.summed > len(calls) / 2
    assert len({each.standing.ticket for each in producer.said(Promise)}) > 1
    checker, every = ForgeryChecker(scene), [*Forger(scene).forgeries()]
    assert checker.verdict(scene.block) == "harmless"
    for forgery in Random(0).sample(every, min(len(every), amount("FORGERIES", 300, gate=50))):
        checker.check(forgery)
    assert checker.verdicts["evidence"]


def test_a_dormant_owner_is_enlisted_late_and_the_others_sleep_on():
    (producer, follower), call = clusters(), Clients().call
    producer.send([call(user(0), ledger_of(0), words(0))])
    before = producer.summed
    scene = Scene(producer, follower, [call(user(0), relay_of(0), words(ledger_of(2), 0, 0))])
    assert producer.summed == before + 1
    assert min(it.exchange for it in producer.said(Promise) if ledger_of(2) in it.amounts) > 1
    assert scene.block.root.participants == (0, 2)
    assert ForgeryChecker(scene).verdict(scene.block) == "harmless"


def test_well_known_contracts_run_by_sums_unless_they_create():
    (producer, follower), call = clusters(), Clients().call
    calls = [call(user(each), TILL, words(2), 9) for each in range(4)]
    calls.append(call(user(0, 1), DEPLOYER, words(1) + CHILD))
    producer.send(calls)
    assert producer.summed == len(calls) - 1
    check_chain(producer, follower, calls)
