"""Calls through a router borrow little, and new contracts get the same keys in whichever leg their calls begin."""

import pytest
from msgspec.structs import replace

from quarkparsec.chain.creation import PLACEMENT, create2_address
from quarkparsec.root.load.leg_plan import plan_legs
from quarkparsec.shard.candidate import MISSES_MAX
from quarkparsec.types import LockType, home_key
from quarkparsec.wire.lanes import TryLock
from tests.runners.assembler import assemble
from tests.shard.four_shards import DEPLOYER, PEOPLE, FourShards, contract_at, salt_for_home, sign
from tests.shard.programs import COUNTER, CREATE2_DEPLOYER
from tests.simulation.contracts import CHILD, FACTORY, ROUTER, labelled, words

ENTRANCE, MAKER = contract_at(0), contract_at(1, 3)
MARKETS = [contract_at(shard, 2) for shard in range(4)]
ALICE, BOB, CAROL = PEOPLE[2]


def exchange(before="", more=(), **terms):
    """A market in each shard, and a router in shard 0 that runs `before` first."""
    contracts = {ENTRANCE: assemble(before) + ROUTER, MAKER: FACTORY}
    return FourShards(contracts | dict.fromkeys(MARKETS, COUNTER) | dict(more), **terms)


def order(shards, sender, *arguments, to=ENTRANCE, **fields):
    return sign(sender, shards.nonce(sender.recipient), to, data=words(*arguments), **fields)


def shard_that_runs(shards, call, **terms):
    settled = shards.run(call, **terms)
    if not settled.places(call):
        settled = shards.run(*settled.learned, **terms)
    assert settled.done(call).receipt.status == 1
    return settled.done(call).shard_id


def trade(shards, sender, market, **fields):
    return shard_that_runs(shards, order(shards, sender, MARKETS[market], **fields))


def in_leg(shard_id):
    """The terms of a round whose calls are all dealt to this shard."""

    def plan(census, participants, _, *rest):
        return plan_legs(census, participants, [shard_id], *rest)

    return {"sums_from": 1, "plan": plan}


def delivered(settled, kind):
    items = [item for message in settled.network.delivered for item in message.items]
    return [item for item in items if isinstance(item, kind)]


def locks_in(settled):
    return {need.key: need.lock_type for it in delivered(settled, TryLock) for need in it.needs}


def test_after_one_trade_a_call_runs_once_after_one_round_of_locks_at_a_new_market(runs):
    shards = exchange()
    trade(shards, ALICE, 1)
    settled = shards.run(call := order(shards, CAROL, MARKETS[3]))
    assert (settled.done(call).shard_id, runs[call.hash]) == (0, 1)
    assert len(delivered(settled, TryLock)) == 2, "one for the sender, and one for the market"
    assert [shards.slot(each, 0) for each in MARKETS] == [0, 1, 0, 1]


def test_the_shard_of_a_sender_knows_where_the_receipt_of_a_dealt_call_is():
    shards = exchange()
    assert shard_that_runs(shards, call := order(shards, ALICE, MARKETS[3]), **in_leg(3)) == 3
    assert shards.caches[2].dealt.get(call.hash) == 3


def test_a_router_is_borrowed_once_and_then_its_shard_may_be_away():
    shards = exchange(more={MARKETS[2]: assemble("0 SLOAD POP") + ROUTER})
    for _ in range(2):
        assert (
            shard_that_runs(shards, order(shards, ALICE, ENTRANCE, BOB.recipient, to=MARKETS[2]))
            == 2
        )
    call = order(shards, ALICE, ENTRANCE, BOB.recipient, to=MARKETS[2])
    settled = shards.run(call, present=(1, 2))
    assert (settled.done(call).shard_id, settled.network.delivered) == (2, [])


def test_an_account_that_delegates_gets_no_reference_because_its_code_can_change():
    shards, owner = exchange(), PEOPLE[3][0]
    for nonce, delegate in enumerate((MARKETS[1], MAKER)):
        permission = owner.authorize(delegate, nonce)
        shards.run(order(shards, PEOPLE[3][1], to=MARKETS[3], authorizations=(permission,)))
        shard_that_runs(shards, order(shards, ALICE, owner.recipient))
    assert [shards.account(owner.recipient, each) for each in range(3)] == [None] * 3
    assert shards.slot(owner.recipient, 0) == 1
    assert shards.slot(owner.recipient, 1), "the second code has run"


def test_what_a_router_puts_back_is_locked_only_for_reading():
    shards = exchange("2 5 SSTORE 0 5 SSTORE")
    for _ in range(3):
        settled = shards.run(shards.candidate(order(shards, ALICE, MARKETS[2], value=9)).pinned(2))
    assert locks_in(settled) == dict.fromkeys((ENTRANCE, ENTRANCE + words(5)), LockType.READ)
    assert shards.slot(MARKETS[2], 0) == 3


@pytest.mark.parametrize("terms", [{"any_key": False}, {"revision": 1}], ids=str)
def test_other_rules_have_no_references_and_no_requested_keys(terms):
    shards = exchange()
    shards.context = lambda: FourShards.context(shards)._replace(**terms)
    assert [trade(shards, ALICE, 3) for _ in range(2)] == [0, 0]
    assert shards.account(MARKETS[3], 0) is None
    call = order(shards, ALICE, 7, to=MAKER, listed=(PLACEMENT,), slots=(words(3),))
    assert shard_that_runs(shards, call) == 1


ENTRY_POINT = labelled(
    """
    4 :next
    DUP1 CALLDATALOAD 0 MSTORE 1 32 MSTORE 64 0 SHA3
    DUP1 SLOAD DUP3 32 ADD CALLDATALOAD EQ @valid JUMPI 0 0 REVERT :valid
    DUP1 SLOAD 1 ADD SWAP1 SSTORE
    64 ADD DUP1 CALLDATASIZE GT @next JUMPI
    """
)
"""(account, nonce, …): like ERC-4337's, it fails at the first operation whose nonce is wrong."""


def test_the_bundles_of_a_busy_entry_point_run_once_in_their_bundlers_shards(runs):
    def one_leg_each(census, *rest):
        return plan_legs({it: replace(census[it], calls=100) for it in census}, *rest)

    shards, ran = exchange(more={ENTRANCE: ENTRY_POINT}), []
    for nonce in range(3):
        sent = []
        for home, (bundler, *_) in enumerate(PEOPLE):
            accounts = [contract_at(home, 100 * nonce + each) for each in range(10, 20)]
            data = bytes.fromhex("765e827f") + b"".join([words(each, 0) for each in accounts])
            sent.append(sign(bundler, nonce, ENTRANCE, data=data, gas_limit=400_000))
        settled = shards.run(*sent, sums_from=1, plan=one_leg_each)
        ran.append([settled.done(each).shard_id for each in sent])
        assert all(settled.done(each).receipt.status for each in sent)
    assert [runs[each.hash] for each in sent] == [1] * 4, "all shards have the code by now"
    assert ran[-1] == [0, 1, 2, 3]


# --- new contracts


@pytest.mark.parametrize("market", [2, 3], ids=["the sender's", "another"])
def test_a_contract_gets_the_key_of_the_router_although_its_creation_was_dealt_to_a_leg(market):
    maker = contract_at(market, 3)
    shards = exchange(more={maker: FACTORY})
    assert (
        shard_that_runs(shards, order(shards, ALICE, MARKETS[market]), **in_leg(market)) == market
    )
    salt = next(
        it for it in range(99) if home_key(create2_address(maker, it, CHILD)) % 4 == market
    )
    assert shard_that_runs(shards, order(shards, ALICE, maker, salt), **in_leg(market)) == 0
    assert shards.contracts[create2_address(maker, salt, CHILD)] == home_key(ENTRANCE)


def test_a_deployer_in_every_shard_gives_its_child_the_senders_key_in_spite_of_a_leg():
    shards, usual_key = exchange(deployer=CREATE2_DEPLOYER), home_key(ALICE.recipient)
    salt = salt_for_home(CHILD, 2)
    call = sign(ALICE, 0, DEPLOYER, data=words(salt) + CHILD)
    waiting = [call]
    for _ in range(MISSES_MAX):
        settled = shards.run(*waiting, **in_leg(3))
        if settled.places(call):
            break
        waiting = settled.learned
    assert shards.contracts[create2_address(DEPLOYER, salt, CHILD)] == usual_key


@pytest.mark.parametrize("is_known", [True, False], ids=["known factory", "new factory"])
@pytest.mark.parametrize(
    ("word", "key"), [(7, 7), (5, 5), (BOB.recipient, home_key(BOB.recipient))]
)
def test_a_factory_gives_its_child_the_requested_key(word, key, is_known):
    shards = exchange()
    if not is_known:
        del shards.contracts[MAKER]
    call = order(shards, ALICE, 1, 6, to=MAKER, listed=(PLACEMENT,), slots=(words(word),))
    shard_that_runs(shards, call)
    child = create2_address(MAKER, 1, CHILD)
    assert (shards.contracts[child], shards.balance(child, key % 4)) == (key, 6)


@pytest.mark.parametrize("keys", [(7, 5), (5, 7)])
def test_sorting_an_access_list_does_not_change_the_requested_key(keys):
    shards = exchange()
    request = {"listed": (PLACEMENT,), "slots": tuple(map(words, keys))}
    shard_that_runs(shards, order(shards, ALICE, 1, to=MAKER, **request))
    assert shards.contracts[create2_address(MAKER, 1, CHILD)] == 5


def test_a_request_without_a_key_divides_the_children_among_all_shards():
    shards = exchange()
    for salt in range(20):
        shard_that_runs(shards, order(shards, ALICE, salt, to=MAKER, listed=(PLACEMENT,)))
    children = [create2_address(MAKER, salt, CHILD) for salt in range(20)]
    assert {shards.contracts[each] % 4 for each in children} == {0, 1, 2, 3}
