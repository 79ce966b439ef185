"""A token is spread under calls, pauses, splits and crashes. Its users see what they would on one plain shard."""

from functools import cached_property
from random import Random

import pytest

from quarkparsec.chain.live_spreading import LAST_SLOT, Spreading, Stage
from quarkparsec.chain.rules import RuleChange
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import Rejected
from quarkparsec.root.load import leg_plan
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.live_spreading import SpreadingRun
from quarkparsec.state.account import Spread
from quarkparsec.state.journal import Journal
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.spreading import outbox_of
from quarkparsec.state.view import StateView
from quarkparsec.types import Address, home_key
from tests.serializability.violation import Violation, require
from tests.settings import amount
from tests.simulation.contracts import DEPLOYER
from tests.simulation.lockstep.cluster import MASTER, Cluster, new_disks
from tests.simulation.lockstep.scenes import ENTRANCE, GOLD, TABLE, Clients, user
from tests.simulation.lockstep.spreading import (
    HOLDERS,
    KEY,
    TOKEN,
    Producer,
    accounts_of,
    check_copy,
    exported_storage,
    follower_of,
    genesis_with_token,
    random_calls,
    take,
)
from tests.simulation.lockstep.verdicts import shown_of
from tests.simulation.spread_tokens import MINT
from tests.simulation.tokens import order

pytestmark = pytest.mark.slow


def entries_of(cluster, recipient):
    views = [StateView(cluster.disks[shard_id], None) for shard_id in cluster.shards]
    return [account for view in views if (account := view.account(recipient))]


def check_ordinary(cluster):
    forms = {
        (account.spread, account.storage_root, account.shard_key)
        for account in entries_of(cluster, TOKEN)
    }
    require(forms == {(Spread.STORAGE, EMPTY_TRIE_ROOT, KEY)}, "it is no ordinary spread contract")
    require(not entries_of(cluster, outbox_of(TOKEN, KEY)), "the outbox is left")


def spread_beside_one_shard(seed):
    random, clients = Random(seed), Clients()
    many, one = Producer(genesis_with_token(2)), Producer(genesis_with_token(1))
    many.spread()
    for turn in range(60):
        if turn == 1 + seed % 12:
            many.quotas[:] = [2] * (seed % 3)
            many.split()
        has_ended = many.progress is not None and many.progress.has_ended
        first, sent = many.chain.head_number() + 1, random_calls(random, clients, 5)
        many.step(random.choice((0, 2, 3, 6)), sent)
        by_raw = {call.transaction.raw: call.transaction for call in sent}
        for number in range(first, many.chain.head_number() + 1):
            for entry, receipt in many.results(number):
                one.send([Candidate(by_raw.pop(entry.raw), 0, True)])
                ((_, alone),) = one.results(one.chain.head_number())
                require(shown_of(receipt) == shown_of(alone), "a receipt differs")
        check_copy(many)
        require(not (by_raw or many.faults), "a call has failed")
        require(exported_storage(many) == exported_storage(one), "the storage differs")
        if has_ended:
            break
    check_ordinary(many)
    assert exported_storage(follower_of(many)) == exported_storage(one)


@pytest.mark.parametrize("summed_calls_min", [1, 1_000], ids=["sums", "tickets"])
@pytest.mark.parametrize("seed", range(amount("SPREADING_SEEDS", 24, gate=2)))
def test_calls_have_the_receipts_and_the_state_of_one_plain_shard(
    seed, summed_calls_min, monkeypatch
):
    monkeypatch.setattr(leg_plan, "SUMMED_CALLS_MIN", summed_calls_min)
    spread_beside_one_shard(5 * seed)


def _without_effect(_):
    return lambda *_: None


def _without_outbox(words_after):
    return lambda state, holder, *rest: (
        words_after(state, holder, *rest) if holder == TOKEN else {}
    )


def _without_last(next_words):
    def planted(run, count):
        words, cursor = next_words(run, count)
        return dict([*words.items()][:-1]), cursor

    return planted


PLANTED = {
    "nothing is cleared": (Journal, "clear_words", _without_effect, "no ordinary"),
    "the outbox is never sent": (ShardState, "words_after", _without_outbox, "storage differs"),
    "a slot is skipped": (SpreadingRun, "_next_words", _without_last, "copy is wrong"),
}


@pytest.mark.parametrize("name", PLANTED)
def test_a_planted_bug_is_found(name, monkeypatch):
    owner, method, spoil, symptom = PLANTED[name]
    monkeypatch.setattr(owner, method, spoil(getattr(owner, method)))
    with pytest.raises(Violation, match=symptom):
        list(map(spread_beside_one_shard, range(4)))


class Crashing(Producer):
    """Counts what its machines do, and loses one of them at one of these moments."""

    moments, doom = 0, (None, None)

    def _work(self, name, machine, step):
        self.moments += 1
        if self.moments == self.doom[0]:
            self._stop(self.doom[1], RuntimeError("killed"))
        super()._work(name, machine, step)


@pytest.mark.parametrize("victim", [MASTER, 0, 1])
def test_a_crash_at_any_moment_changes_nothing(victim):
    begun = Producer(genesis_with_token(2))
    begun.spread()
    begun.step(3)

    def finish(moment):
        producer, clients = Crashing(begun.genesis, begun.disks), Clients()
        producer.moments, producer.doom = 0, (moment, victim)
        for payer, payee in ((0, 1), (1, 15), (2, 3), (15, 0)):
            producer.step(6, [take(clients, user(1), HOLDERS[payer], HOLDERS[payee])])
        while not producer.progress.has_ended:
            producer.step(6)
        check_ordinary(producer)
        return producer

    whole = finish(None)
    for moment in range(1, whole.moments, amount("CRASH_STRIDE", 1, gate=13)):
        crashed = finish(moment)
        assert len(crashed.faults) == 1
        assert exported_storage(crashed) == exported_storage(whole)


def test_a_plain_contract_does_not_wait_for_a_shard_that_only_has_its_parts():
    producer = Producer(genesis_with_token(2))
    producer.spread()
    producer.step(100)
    assert producer.progress.stage is Stage.COPIED
    producer._stop(0, RuntimeError("killed"))
    del producer._failures[0]
    producer.quotas[:] = [100] * 10
    producer._admit(1, [take(Clients(), user(1), HOLDERS[0], HOLDERS[1])])
    producer.run(lambda: producer.chain.head().header.gas_used)
    assert (producer.progress.stage, producer.progress.quota) == (Stage.COPYING, 0)
    expected = exported_storage(producer)
    producer._open(0)
    producer.run(lambda: producer.progress.has_ended)
    check_ordinary(producer)
    assert exported_storage(follower_of(producer)) == expected


def with_outbox(word_count):
    """A producer that has copied everything, and has then paused until its outbox has so many words."""
    producer, clients = Producer(genesis_with_token(2)), Clients()
    producer.spread()
    producer.step(100)
    mints = [order(MINT, holder, 7) for holder in HOLDERS[: word_count - 1]]  # and the supply
    producer.step(0, [clients.call(user(1), TOKEN, data) for data in mints])
    assert len(accounts_of(producer).storage_in(1, outbox_of(TOKEN, KEY))) == word_count
    return producer


@pytest.mark.parametrize(("word_count", "steps"), [(2, 1), (3, 2), (4, 2), (6, 3), (10, 4)])
def test_the_copy_is_complete_once_the_outbox_has_fewer_words_than_the_quota(word_count, steps):
    producer, stages = with_outbox(word_count), []
    expected = exported_storage(producer)
    for _ in range(steps):
        producer.step(3)
        stages.append(producer.progress.stage)
    assert stages == [Stage.COPYING] * (steps - 1) + [Stage.COPIED]
    while not producer.progress.has_ended:
        producer.step(3)
    check_ordinary(producer)
    assert exported_storage(follower_of(producer)) == expected


def test_no_node_switches_while_the_outbox_has_words(monkeypatch):
    def hasty(run, copy=SpreadingRun._copy.func):
        amounts, progress = copy(run)
        is_at_end = progress.quota and progress.cursor == LAST_SLOT
        return amounts, progress._replace(stage=Stage.COPIED) if is_at_end else progress

    planted = cached_property(hasty)
    planted.__set_name__(SpreadingRun, "_copy")
    monkeypatch.setattr(SpreadingRun, "_copy", planted)
    with monkeypatch.context() as patch:
        patch.setattr(SpreadingRun, "_check_all_is_sent", lambda _: None)
        unchecked = with_outbox(7)
        unchecked.step(3)
        unchecked.step(3)
    switch = unchecked.chain.head_number()
    assert not unchecked.progress.is_plain
    producer = with_outbox(7)
    producer.step(3)
    producer.quotas[:] = [3]
    producer.run(lambda: producer.faults)
    follower = Cluster(unchecked.genesis, new_disks(unchecked.genesis), follows=True)
    follower.follow([unchecked.block(number) for number in range(1, switch)])
    with pytest.raises(Violation, match="no liveness"):
        follower.follow([unchecked.block(switch)])
    for node in producer, follower:
        assert "its partitions have every word" in str(node.faults[0])
        assert node.chain.head_number() == switch - 1


def test_the_copy_overtakes_a_contract_that_grows_faster_than_the_quota():
    producer, clients, random = Producer(genesis_with_token(1)), Clients(), Random(1)
    producer.spread()
    for _ in range(12):
        mints = [order(MINT, random.randbytes(20), 1) for _ in range(6)]
        producer.step(1, [clients.call(user(1), TOKEN, data) for data in mints])
    assert not producer.progress.is_plain


def test_an_idle_chain_makes_the_blocks_for_a_spreading_and_then_rests():
    genesis = genesis_with_token(4)
    producer = Cluster(genesis, new_disks(genesis))
    producer.machines[MASTER].spreader.want(producer.chain.head(), Address(TOKEN, KEY))
    producer.run(lambda: producer.now_ms > 30_000)
    stages = [producer.chain.require(number).spreading.stage for number in (1, 2, 3)]
    assert (stages, producer.chain.head_number()) == (
        [Stage.COPIED, Stage.CLEARING, Stage.DONE],
        3,
    )
    check_ordinary(producer)


@pytest.mark.parametrize(
    "contract",
    [user(1).recipient, b"\x99" * 20, GOLD, TABLE, DEPLOYER, TOKEN],
    ids=["a user", "nobody", "in Lua", "spread", "in every shard", "under another key"],
)
def test_a_shard_refuses_what_cannot_be_spread(contract):
    producer = Producer(genesis_with_token(2))
    before = producer.state
    producer.machines[MASTER].spreader.wanted = Spreading(contract, home_key(contract))
    producer.step(5)
    assert producer.progress.stage is Stage.REFUSED
    assert follower_of(producer).state == before


@pytest.mark.parametrize(
    ("fields", "reason"),
    [({"live_spreading": False}, "change-rules"), ({"contract_calls": "same_key"}, "same_key")],
)
def test_other_chains_stay_as_they_are(fields, reason):
    with pytest.raises(Rejected, match=reason):
        Producer(genesis_with_token(2, **fields)).spread()


def test_a_chain_with_same_key_cannot_adopt_the_rule():
    producer = Producer(genesis_with_token(2, contract_calls="same_key", live_spreading=False))
    with pytest.raises(Rejected, match="same_key"):
        producer.machines[MASTER].check_change(RuleChange(0, live_spreading=True))


def test_a_second_contract_must_wait():
    producer = Producer(genesis_with_token(2))
    producer.spread()
    producer.step(1)
    producer.spread()
    with pytest.raises(Rejected, match="one contract at a time"):
        producer.spread(ENTRANCE, 0)
