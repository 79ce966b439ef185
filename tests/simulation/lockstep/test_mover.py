"""Wherever a producer runs a transaction, and whatever account it gives it, it is caught or changes no result."""

from copy import copy
from functools import cache

import orjson
import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.runners import dispatch
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.shard.calls.messages import parameters_of
from quarkparsec.shard.calls.state_reader import KeptRows, StateReader
from quarkparsec.shard.calls.tracing import trace_transactions
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.checks import importing, loans
from quarkparsec.shard.lanes.tickets.decider import Decider
from quarkparsec.state.tables import account_key
from quarkparsec.types import Address, Lane, home_key
from quarkparsec.wire.traces import PastBlock, TraceOptions, TraceTransactions
from tests.serializability.violation import Violation, require
from tests.simulation.contracts import CHILD, words
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.forger import epoch_of
from tests.simulation.lockstep.mover import Move, late_credits_of, moved, moves, without_garbage
from tests.simulation.lockstep.place_scenes import (
    AWAY,
    DELEGATING,
    MAKER,
    MONEY,
    NAMES,
    NO_CODE,
    SPREAD_FACTORY,
    TWICE,
    genesis_for,
    scenes_of,
)
from tests.simulation.lockstep.scenes import GAS, GOLD, Scene, user
from tests.simulation.lockstep.verdicts import ForgeryChecker, shown_of
from tests.simulation.scenery import ledger_of


@cache
def honest(scene):
    """A follower after the scene's own block."""
    follower = Cluster(scene.genesis, scene.disks, follows=True)
    assert follower.follow([scene.block]) is None
    return follower


@cache
def forgeries(scene):
    """The blocks of all moves that change a result, and of those that don't."""
    checker, follower, found = ForgeryChecker(scene), honest(scene), ({}, {})
    right = (
        [shown_of(it) for _, it in follower.results(scene.block.root.number)],
        without_garbage(follower.state, len(follower.shards)),
        late_credits_of(epoch_of(scene).bodies),
    )
    for move in moves(checker, scene):
        if (made := moved(checker, scene, move)) is not None:
            found[made[1:] == right].setdefault(made.block.root.hash, (move, made.block))
    return [[*each.values()] for each in found]


def judge(scene):
    checker = ForgeryChecker(scene)
    for move, block in forgeries(scene)[0]:
        require(checker.fault_of(block), f"it is accepted with a false result: {move}")


@pytest.mark.parametrize(("chain", "name"), NAMES)
def test_every_move_that_changes_a_result_is_proved(chain, name):
    scene = scenes_of(chain)[name]
    checker, (false, harmless) = ForgeryChecker(scene), forgeries(scene)
    judge(scene)
    assert not all(checker.fault_of(block) for _, block in harmless), (
        "the mover makes no valid block"
    )
    for _, block in false[-1:]:
        assert checker.verdict(block) == "evidence"


def account(chain, name, recipient, shard_id):
    return honest(scenes_of(chain)[name]).state.get((shard_id, account_key(recipient)))


def entry_of(scene):
    ((entry, receipt),) = honest(scene).results(scene.block.root.number)
    assert receipt.status == 1
    return entry


HOME = home_key(user(0).recipient)
KEYS = {
    "a creation": (HOME, HOME, 0),
    "a creation with a list": (1, 1, 1),
    "a creation that requests": (7, HOME, 0),
    "the deployer": (HOME, HOME, 0),
    "the deployer with a list": (1, 1, 1),
    "a creation with mentions": (2, HOME, 0),
    "the deployer with mentions": (2, HOME, 0),
    "a factory": (1, 1, 1),
    "a spread factory": (home_key(user(2).recipient), 1, 1),
}


@pytest.mark.parametrize("name", KEYS)
def test_the_shards_find_the_key_of_a_creation_whatever_the_gateway_has_guessed(name):
    scenes = [scenes_of(chain)[name] for chain in ("any_key", "same_key", "same_key, common")]
    assert tuple(entry_of(scene).frame_key for scene in scenes) == KEYS[name]


@pytest.mark.parametrize("guess", [1, 5, 2, HOME])
def test_a_creation_gets_the_key_of_the_first_anchor_that_it_mentions_whatever_the_guess(guess):
    genesis = genesis_for(4)
    others = user(3).recipient, 7, GOLD, SPREAD_FACTORY
    disks, data = new_disks(genesis), CHILD + words(*others, AWAY, ledger_of(2))
    candidate = Candidate(user(0).sign(0, None, 0, data, GAS), guess, True)
    scene = Scene(Cluster(genesis, disks), Cluster(genesis, disks, follows=True), [candidate])
    assert entry_of(scene).frame_key == 1
    assert honest(scene).state[1, account_key(create_address(user(0).recipient, 0))]


def test_a_creation_runs_once_although_its_mentions_are_in_other_shards(monkeypatch):
    genesis, runs, run = genesis_for(4), [], Decider._run
    monkeypatch.setattr(Decider, "_run", lambda *each: runs.append(each) or run(*each))
    data = CHILD + words(*(user(each).recipient for each in range(4)), 10**18 + 1)
    creation = Candidate(MAKER.sign(0, None, 0, data, GAS), home_key(MAKER.recipient), True)
    producer = Cluster(genesis, new_disks(genesis))
    producer.send([creation])
    assert len(producer.results(1)) == len(runs) == 1


def test_money_for_a_key_reaches_a_users_account_there_and_a_contract_wherever_it_lives():
    chain = "keyed accounts"
    assert (
        account(chain, "a payment between own accounts", TWICE.recipient, 3).balance == 2 * MONEY
    )
    name = "a payment to a key, with gas to spare"
    assert account(chain, name, DELEGATING.recipient, 3).balance == MONEY
    names = "a delegation at home", "a key of a user who delegates at home"
    before, after = (account(chain, each, TWICE.recipient, 3).balance for each in names)
    assert after == before + 5
    assert account(chain, "a contract under another key", AWAY, 1).balance == 5
    assert account(chain, "a contract under another key", AWAY, 2) is None
    scene = scenes_of(chain)["portable code under a key"]
    assert honest(scene).results(scene.block.root.number)[0][1].gas_used > 30_000


def test_a_payment_without_gas_reaches_a_contract_under_any_key():
    chain, name = "keyed accounts", "a contract under another key, without gas"
    scene = scenes_of(chain)[name]
    ((_, receipt),) = honest(scene).results(scene.block.root.number)
    assert receipt.status == 0
    assert account(chain, name, AWAY, 2) is None
    name = "a contract without code under another key"
    assert account(chain, name, NO_CODE, home_key(MAKER.recipient) % 4).balance == 9 + 5


@pytest.mark.parametrize("name", ["a payment to a key", "a first payment within a key's shard"])
def test_a_payment_under_a_key_takes_no_ticket(name):
    bodies = epoch_of(scenes_of("keyed accounts")[name]).bodies
    assert [body.legs.transfer_count for body in bodies if body.entries] == [1]


def test_a_first_payment_within_the_shard_of_its_key_can_be_traced():
    scene = scenes_of("keyed accounts")["a first payment within a key's shard"]
    root, follower = scene.block.root, honest(scene)
    block = PastBlock(root.number, root.hash, 4, 0, participants=root.participants)
    query = TraceTransactions(0, 4, block, 0, TraceOptions(), "")
    chain, disk = parameters_of(scene.genesis), follower.disks[0].snapshot()
    reader = StateReader(disk, None, KeptRows(), query.shard_count, query.environment.epoch)
    (trace,) = trace_transactions(chain, reader, query, lambda: False).traces
    assert orjson.loads(trace.json)["gas"] == 21_000


@pytest.mark.parametrize(
    ("name", "late"),
    [
        ("a credit for a neighbour", 0),
        ("a credit for another shard", 1),
        ("a credit for the relay's shard", 1),
        ("a credit for the sender's shard, through a relay", 0),
    ],
)
def test_only_a_credit_outside_the_senders_shard_waits_for_the_end_of_the_block(name, late):
    assert len(late_credits_of(epoch_of(scenes_of("credits")[name]).bodies)) == late


def test_credits_that_depend_on_the_executing_shard_are_noticed(monkeypatch):
    scene = copy(scenes_of("credits")["a credit for another shard"])
    honest(scene)
    monkeypatch.setattr(BlockContext, "credits_by_sender", False)
    with pytest.raises(Violation, match="accepted with a false result"):
        judge(scene)


@pytest.mark.parametrize("chain", ["keyed accounts", "a split"])
def test_the_home_of_a_contract_without_code_takes_part_when_that_is_paid(chain):
    scene = scenes_of(chain)["a payment to a contract without code"]
    assert home_key(NO_CODE) % 4 in scene.block.root.participants
    paid = [it for (_, key), it in honest(scene).state.items() if key == account_key(NO_CODE)]
    assert sorted(each.balance for each in paid) == [0, 9]


def test_a_lender_tells_that_a_copy_hides_its_delegation():
    scene = scenes_of("keyed accounts")["an heir with a second account"]
    checker, stand_in = ForgeryChecker(scene), Address(DELEGATING.recipient, 3)
    made = moved(checker, scene, Move(Lane.TICKETS, 1, stand_in, hides_code=True))
    assert checker.fault_of(made.block).endswith("and hid its delegation")


def test_a_transfer_for_one_key_does_not_end_in_the_account_with_another():
    """The payee has key 3 in the shard of key 7, so an honest producer refuses the payment."""
    scene = copy(scenes_of("keyed accounts")["a payment from a key"])
    sent = user(1).sign_native(0, home_key(user(1).recipient), TWICE.recipient, 7, 5, 21_000)
    scene.candidates, checker = [Candidate(sent, 7)], ForgeryChecker(scene)
    made = moved(checker, scene, Move(Lane.TRANSFERS, 7, enlists_all=True))
    assert checker.fault_of(made.block).endswith(
        "under a key that differs from its account's in this shard"
    )


def _skip(*_, **__):
    return None


KEYED = "keyed accounts"
KEY, HOMES = (importing._Import, "_check_last_key"), (loans.Loans, "check_homes")
PLANTS = {
    "a call may have any key": (KEY, "same_key", "a call"),
    "a creation may have any key": (KEY, "same_key, common", "a creation"),
    "a list decides nothing": (KEY, "any_key", "the deployer with a list"),
    "a mention decides nothing": (KEY, "any_key", "a creation with mentions"),
    "a named key decides nothing": (KEY, KEYED, "a payment to a key"),
    "a nonce makes a contract": (HOMES, KEYED, "a user with a second account"),
    "a new nonce makes a sender": (
        (importing._Import, "_check_nonces"),
        KEYED,
        "an authority with a second account",
    ),
    "a split makes a contract": (HOMES, "a split", "a user with a nonce in the other half"),
    "a delegation makes a contract": (
        (importing, "delegate_of"),
        KEYED,
        "an heir with a second account",
    ),
    "a contract may be missed": (
        (dispatch, "find_target"),
        KEYED,
        "a contract under another key",
    ),
    "lane 3 may miss a contract": (
        (importing, "key_of_contract"),
        KEYED,
        "a contract under another key, without gas",
    ),
    "lane 3 needn't ask the home": (
        (importing, "may_miss_contract"),
        KEYED,
        "a contract under another key, without gas",
    ),
    "a call may pay its sender": (
        (importing, "is_between_own_accounts"),
        KEYED,
        "a payment between own accounts",
    ),
}


@pytest.mark.parametrize("name", PLANTS)
def test_a_check_that_is_left_out_is_missed(monkeypatch, name):
    check, chain, scene = PLANTS[name]
    judge(scenes_of(chain)[scene])
    monkeypatch.setattr(*check, _skip)
    with pytest.raises(Violation, match="accepted with a false result"):
        judge(scenes_of(chain)[scene])


@pytest.mark.parametrize(("calls", "key"), [("any_key", 2), ("same_key", 2), ("same_key", None)])
def test_a_follower_accepts_several_transfers_of_one_shard(calls, key):
    genesis, payer, payee = genesis_for(4, contract_calls=calls), user(3), user(1).recipient
    disks, home = new_disks(genesis), home_key(payer.recipient)
    if key is None:
        sent = [payer.sign(nonce, payee, 5, b"", 21_000) for nonce in range(2)]
    else:
        sent = [payer.sign_native(nonce, home, payee, key, 5, 21_000) for nonce in range(2)]
    candidates = [Candidate(each, key or home_key(payee)) for each in sent]
    scene = Scene(Cluster(genesis, disks), Cluster(genesis, disks, follows=True), candidates)
    assert not ForgeryChecker(scene).fault_of(scene.block)
