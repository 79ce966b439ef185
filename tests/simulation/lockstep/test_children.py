"""Under `children_at_home`, a factory's children live at home, wherever the call runs, and followers check it."""

from random import Random

import pytest

from quarkparsec.chain.creation import create2_address, create_address
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.frame_keys import FrameKeys
from quarkparsec.shard.lanes.tickets.decider import Decider
from quarkparsec.state import journal
from quarkparsec.state.account import Spread
from quarkparsec.state.tables import STORAGE, account_key
from quarkparsec.types import home_key
from tests.settings import amount
from tests.simulation.contracts import BY_NONCE, CHILD, DEPLOYER, words
from tests.simulation.lockstep import children
from tests.simulation.lockstep.children import NURSERY, child_of, order, salt_for
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.forger import Forger
from tests.simulation.lockstep.mover import without_garbage
from tests.simulation.lockstep.place_scenes import NAMES, SPREAD_FACTORY, genesis_for, scenes_of
from tests.simulation.lockstep.scenes import ENTRANCE, GAS, Clients, user
from tests.simulation.lockstep.verdicts import ForgeryChecker, shown_of
from tests.simulation.scenery import factory_of

CHAIN = "children at home"
SAMPLE = amount("FORGERIES", 100, gate=25)


def after(name):
    """A follower after a scene."""
    scene = scenes_of(CHAIN)[name]
    follower = Cluster(scene.genesis, scene.disks, follows=True)
    assert follower.follow([scene.block]) is None
    return follower


def entries_of(cluster, recipient):
    """The entries that count for an address, by shard."""
    state = cluster.state.items()
    return {shard_id: entry for (shard_id, key), entry in state if key == account_key(recipient)}


def words_of(cluster, recipient):
    state = cluster.state.items()
    return sorted((at, row) for (at, key), row in state if key.startswith(STORAGE + recipient))


def _of(init):
    return child_of(salt_for(2, 0, init), init)


AT_HOME = {
    "a child": [child_of(children.FAR)],
    "a child in its factory's shard": [child_of(children.NEAR)],
    "a funded child": [child_of(children.FUNDED)],
    "siblings": [child_of(children.SIBLINGS), child_of(children.SIBLINGS + 1)],
    "a child through a router": [child_of(children.ROUTED)],
    "a child without code": [_of(children.WITHOUT_CODE)],
    "a child in Lua": [_of(children.IN_LUA)],
    "a factory that Lua calls": [create_address(children.CLONER, 1)],
    "a spread child": [child_of(children.SPREAD)],
    "a spread factory": [create2_address(SPREAD_FACTORY, 5, CHILD)],
}
WITHOUT_CODE = "a child without code", "a factory that Lua calls"


@pytest.mark.parametrize("name", AT_HOME)
def test_a_child_has_its_home_key(name):
    follower = after(name)
    for child in AT_HOME[name]:
        ((shard_id, entry),) = entries_of(follower, child).items()
        assert (shard_id, entry.shard_key) == (home_key(child) % 4, home_key(child))
        assert (entry.nonce, entry.has_code) == (1, name not in WITHOUT_CODE)
        assert (entry.spread is Spread.STORAGE) == (name == "a spread child")


def test_a_child_gets_home_with_its_storage_and_with_the_money_that_has_waited():
    follower, child = after("a funded child"), child_of(children.FUNDED)
    assert entries_of(follower, child)[2].balance == 5 + 3
    assert words_of(follower, child) == [(2, b"\1"), (2, b"\x08")]


@pytest.mark.parametrize(
    ("name", "child"),
    [
        ("a factory that reverts", child_of(children.UNDONE)),
        ("a child that destroys itself", _of(children.FLEETING)),
        ("a child that fails", _of(children.FAILING)),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_creation_that_is_undone_leaves_nothing_at_home(name, child):
    follower = after(name)
    assert 2 in scenes_of(CHAIN)[name].block.root.participants
    assert (entries_of(follower, child), words_of(follower, child)) == ({}, [])


KEPT = {
    "a child with a requested key": (child_of(children.PLACED), 7),
    "a child under a named key": (child_of(children.NAMED), 1),
    "the deployer": (create2_address(DEPLOYER, 1, CHILD), home_key(user(0).recipient)),
}


@pytest.mark.parametrize("name", KEPT)
def test_chosen_keys_and_deployments_stay_as_they_are(name):
    child, key = KEPT[name]
    assert {each.shard_key for each in entries_of(after(name), child).values()} == {key}


@pytest.mark.parametrize(
    "fields",
    [{}, {"children_at_home": True, "contract_calls": "same_key"}],
    ids=["off", "same_key"],
)
def test_a_child_has_its_factorys_key_without_the_rule_and_under_same_key(fields):
    genesis = genesis_for(4, **fields)
    producer = Cluster(genesis, new_disks(genesis))
    producer.send([Clients().call(user(1), NURSERY, order(children.FAR))])
    found = entries_of(producer, child_of(children.FAR))
    assert {at: each.shard_key for at, each in found.items()} == {1: 1, 2: 1}


@pytest.mark.parametrize("name", [name for chain, name in NAMES if chain == CHAIN])
def test_a_sample_of_forgeries_is_proved_or_harmless(name):
    scene = scenes_of(CHAIN)[name]
    checker, every = ForgeryChecker(scene), list(Forger(scene).forgeries())
    for forgery in Random(name).sample(every, min(SAMPLE, len(every))):
        checker.check(forgery)
    assert checker.verdicts["evidence"]


LIES = {
    "its factory's key": (BlockContext, "creates_at_home", lambda *_: False),
    "another key of its home": (journal, "home_key", lambda each: home_key(each) ^ 256),
}


@pytest.mark.parametrize("name", ["a child", "a child in its factory's shard"])
@pytest.mark.parametrize("lie", LIES)
def test_a_child_with_another_key_ends_in_evidence(monkeypatch, lie, name):
    scene, (child,) = scenes_of(CHAIN)[name], AT_HOME[name]
    with monkeypatch.context() as patch:
        patch.setattr(*LIES[lie])
        producer = Cluster(scene.genesis, scene.producer_disks)
        producer.send(scene.candidates)
    (key,) = {each.shard_key for each in entries_of(producer, child).values()}
    assert key != home_key(child)
    assert ForgeryChecker(scene).verdict(producer.block(scene.block.root.number)) == "evidence"


@pytest.mark.parametrize("key", range(4))
def test_a_call_that_creates_children_runs_in_any_shard_without_going_back(key, monkeypatch):
    scene = scenes_of(CHAIN)["siblings"]
    producer, number = Cluster(scene.genesis, scene.producer_disks), scene.block.root.number
    monkeypatch.setattr(FrameKeys, "corrected_key", lambda *_: key)
    producer.send(scene.candidates)
    assert [entry.frame_key for entry, _ in producer.results(number)] == [key]
    assert ForgeryChecker(scene).verdict(producer.block(number)) == "harmless"


@pytest.mark.parametrize("by_nonce", [0, BY_NONCE])
def test_the_rule_costs_a_busy_factory_no_run_and_no_block(monkeypatch, by_nonce):
    def cost(**fields):
        genesis, runs, clients = genesis_for(4, **fields), [], Clients()
        producer = Cluster(genesis, new_disks(genesis))
        with monkeypatch.context() as patch:
            run = Decider._run
            patch.setattr(Decider, "_run", lambda *each: runs.append(each) or run(*each))
            data = [words(salt, 0, by_nonce) for salt in range(100, 124)]
            producer.send(
                [clients.call(user(at % 4), factory_of(1), it) for at, it in enumerate(data)]
            )
        assert entries_of(producer, factory_of(1))[1].nonce == 1 + 24
        return len(runs), producer.chain.head_number()

    (runs, blocks), (runs_before, blocks_before) = cost(children_at_home=True), cost()
    assert runs <= runs_before
    assert blocks <= blocks_before


# --- as on one shard

_INITS = (*[children.COUNTER] * 4, children.WITHOUT_CODE, children.FLEETING, children.FAILING)


def _random_call(source, clients):
    """Few salts, so that calls, payments and creations meet at the same addresses in one block."""
    sender, salt = user(source.randrange(4), source.randrange(3)), source.randrange(10)
    init, value = source.choice(_INITS), source.choice((0, 3))
    data = order(salt, init, children=source.choice((1, 1, 2)), fails=source.random() < 0.1)
    clone = create_address(factory_of(1), 1 + salt)
    to, data = source.choice(
        [
            (NURSERY, data),
            (ENTRANCE, words(NURSERY) + data),
            (ENTRANCE, words(child_of(salt))),
            (child_of(salt), words(0)),
            (child_of(salt, init), b""),
            (factory_of(1), words(0, value, BY_NONCE)),
            (clone, b""),
        ]
    )
    return clients.call(sender, to, data, value, gas_limit=GAS)


def _contracts_of(cluster):
    """The entries and words of contracts, whatever their shards. Users have paid other fees."""
    state = without_garbage(cluster.state, len(cluster.shards))
    users = {user(shard_id, index).recipient for shard_id in range(4) for index in range(3)}
    users.add(cluster.genesis.coinbase)
    return {
        key: row
        for (shard_id, key), row in state.items()
        if key[1:21] not in users
        and (key.startswith(STORAGE) or row.shard_key % len(cluster.shards) == shard_id)
    }


@pytest.mark.parametrize("seed", range(amount("CHILDREN_SEEDS", 6, gate=2)))
def test_children_have_the_receipts_and_the_state_of_one_shard_also_across_a_split(seed):
    source, clients = Random(seed), Clients()
    genesis, small = (genesis_for(count, children_at_home=True) for count in (2, 1))
    many, one = Cluster(genesis, new_disks(genesis)), Cluster(small, new_disks(small))
    for step in range(4):
        if step == 2:
            many.split()
        first, sent = (
            many.chain.head_number() + 1,
            [_random_call(source, clients) for _ in range(16)],
        )
        many.send(sent)
        by_raw = {each.transaction.raw: each for each in sent}
        for number in range(first, many.chain.head_number() + 1):
            for entry, receipt in many.results(number):
                candidate = by_raw.pop(entry.raw)
                one.send([Candidate(candidate.transaction, candidate.frame_key, True)])
                ((_, alone),) = one.results(one.chain.head_number())
                assert shown_of(receipt) == shown_of(alone)
        assert not by_raw
        assert _contracts_of(many) == _contracts_of(one)
    born = [child_of(salt) for salt in range(11)]
    homes = {at for each in born for at, it in entries_of(many, each).items() if it.has_code}
    assert homes - {1}, "no child has left its factory's shard"
    follower = Cluster(genesis, new_disks(genesis), follows=True)
    for number in range(1, many.chain.head_number() + 1):
        assert follower.follow([many.block(number)]) is None
    assert _contracts_of(follower) == _contracts_of(many)
    assert not many.faults
