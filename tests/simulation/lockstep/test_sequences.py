"""Whatever kinds of transactions a sender has in a row, some lane takes each of them."""

from itertools import product

import pytest

from quarkparsec.shard.candidate import Candidate
from quarkparsec.types import home_key
from tests.simulation.contracts import CHILD, words
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.place_scenes import AWAY, genesis_for
from tests.simulation.lockstep.scenes import GAS, user
from tests.simulation.scenery import ledger_of

SENDER = user(0)
HOME = home_key(SENDER.recipient)


def payment(to):
    return lambda nonce: Candidate(SENDER.sign(nonce, to, 1, b"", 21_000), home_key(to))


def keyed(to, key):
    return lambda nonce: Candidate(SENDER.sign_native(nonce, HOME, to, key, 1, 21_000), key)


def call(to, data):
    key = HOME if to is None else home_key(to)
    return lambda nonce: Candidate(SENDER.sign(nonce, to, 0, data, GAS), key, True)


KINDS = {
    "a near payment": payment(user(0, 1).recipient),
    "a far payment": payment(user(1).recipient),
    "its own other account": keyed(SENDER.recipient, 1),
    "a near key": keyed(user(2).recipient, 4),
    "a far key": keyed(user(2).recipient, 3),
    "a contract's wrong key": keyed(AWAY, 2),
    "a near call": call(ledger_of(0), words(0)),
    "a far call": call(ledger_of(2), words(0)),
    "a creation": call(None, CHILD + words(user(3).recipient)),
}


@pytest.mark.parametrize("first", KINDS)
def test_every_pair_of_kinds_is_executed_and_followed(first):
    genesis = genesis_for(4)
    disks = new_disks(genesis)
    producer, follower = Cluster(genesis, disks), Cluster(genesis, disks, follows=True)
    for index, (one, other) in enumerate(product([KINDS[first]], KINDS.values())):
        producer.send([one(2 * index), other(2 * index + 1)])
    numbers = range(1, producer.chain.head_number() + 1)
    assert sum(len(producer.results(each)) for each in numbers) == 2 * len(KINDS)
    assert follower.follow(list(map(producer.block, numbers))) is None
