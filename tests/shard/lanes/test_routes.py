"""Calls through a router run where they write, and new contracts live where they would without routes."""

import pytest
from msgspec.structs import replace

from quarkparsec.chain.creation import PLACEMENT, create2_address
from quarkparsec.shard.candidate import MISSES_MAX, Stage
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.routes import HOPS_MAX
from quarkparsec.types import LockType, home_key
from quarkparsec.wire.lanes import Submit, TryLock
from quarkparsec.wire.routing import NO_ROUTES, Routes
from tests.runners.assembler import assemble
from tests.shard.lanes.ledgers import COIN, Ledgers, entry
from tests.shard.neighbours import DEPLOYER, PEOPLE, Neighbours, contract_at, salt_for_home, sign
from tests.shard.programs import COUNTER, CREATE2_DEPLOYER
from tests.simulation.contracts import CHILD, FACTORY, ROUTER, labelled, words

ENTRANCE, MAKER = contract_at(0), contract_at(1, 3)
MARKETS = [contract_at(shard, 2) for shard in range(4)]
ALICE, BOB, CAROL = PEOPLE[2]
BY_NUMBER = assemble(f"0 0 0 0 0 0x{MARKETS[0].hex()} 0 CALLDATALOAD ADD GAS CALL")
"""A router whose calls name their market only by its number."""


def exchange(before="", more=(), **terms):
    """A market in each shard, and a router in shard 0 that runs `before` first."""
    contracts = {ENTRANCE: assemble(before) + ROUTER, MAKER: FACTORY}
    return Neighbours(contracts | dict.fromkeys(MARKETS, COUNTER) | dict(more), **terms)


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


def delivered(settled, kind):
    items = [item for message in settled.network.delivered for item in message.items]
    return [item for item in items if isinstance(item, kind)]


def locks_in(settled):
    return {need.key: need.lock_type for it in delivered(settled, TryLock) for need in it.needs}


def test_after_one_trade_the_calls_of_a_shard_run_at_markets_that_it_has_never_seen():
    shards = exchange()
    assert trade(shards, ALICE, 1) == 0
    assert [trade(shards, CAROL, market) for market in (3, 1, 2, 0)] == [3, 1, 2, 0]
    assert [shards.slot(each, 0) for each in MARKETS] == [1, 2, 1, 1]


def test_a_shard_is_taught_the_first_call_that_is_routed_to_it(runs):
    """Each market calls a token in yet another shard, which the router's shard has had to find by running."""
    token = contract_at(0, 5)
    market = assemble(f"0 0 0 0 0 0x{token.hex()} GAS CALL POP") + COUNTER
    shards = exchange(more={**dict.fromkeys(MARKETS, market), token: assemble("0 SLOAD POP")})
    trade(shards, ALICE, 1)
    call = order(shards, BOB, MARKETS[3])
    settled = shards.run(call)
    (submit,) = delivered(settled, Submit)
    assert (settled.done(call).shard_id, len(submit.lessons)) == (3, 1)
    assert runs[call.hash] == 2, "the first run has lacked only the codes"
    (submit,) = delivered(shards.run(order(shards, CAROL, MARKETS[3])), Submit)
    assert not submit.lessons


def test_a_routed_call_that_fails_in_a_shard_that_knows_nothing_does_not_end_the_route():
    shards = exchange(
        more={ENTRANCE: labelled("CALLVALUE ISZERO @on JUMPI 0 0 REVERT :on") + ROUTER}
    )
    assert [trade(shards, ALICE, 3) for _ in range(2)] == [0, 3]
    shards.caches[3] = LaneCaches()
    failing = order(shards, ALICE, MARKETS[3], value=1)
    assert shards.run(failing).done(failing).receipt.status == 0
    assert trade(shards, BOB, 3) == 3


def test_a_call_whose_hot_slots_meet_in_two_shards_runs_with_the_hottest_of_all():
    shards = exchange(f"0 0 0 0 0 0x{MARKETS[1].hex()} GAS CALL POP")
    routes = Routes({MARKETS[each] + words(0): each for each in (0, 1, 3)})
    assert [trade(shards, ALICE, 3) for _ in range(2)] == [0, 1]
    assert shard_that_runs(shards, order(shards, ALICE, MARKETS[3]), routes=routes) == 0


def test_the_home_of_a_market_says_where_that_lives():
    shards = exchange(keys={MARKETS[1]: 3})
    trade(shards, ALICE, 0)
    trade(shards, ALICE, 3)
    assert [trade(shards, each, 1) for each in (BOB, CAROL)] == [1, 3]


def test_a_home_also_says_where_the_markets_live_that_other_shards_have_sought():
    near = contract_at(1, 4)
    shards = exchange(more={near: COUNTER}, keys={MARKETS[1]: 3, near: 3})
    other = PEOPLE[0][0]
    for sender in ALICE, other:
        trade(shards, sender, 2)
        trade(shards, sender, 3)
    assert shard_that_runs(shards, order(shards, other, near)) == 1
    assert trade(shards, BOB, 1) == 1
    assert shard_that_runs(shards, order(shards, CAROL, near)) == 3


def test_the_shard_of_a_sender_knows_where_the_receipt_of_a_routed_call_is():
    shards = exchange()
    trade(shards, ALICE, 3)
    shards.run(call := order(shards, ALICE, MARKETS[3]))
    assert shards.caches[2].routed.get(call.hash) == home_key(MARKETS[3])


def test_a_market_that_the_data_does_not_name_is_remembered_by_sender():
    shards = exchange(more={ENTRANCE: BY_NUMBER})
    numbers = 3, 3, 1, 1, 0, 0
    ran = [shard_that_runs(shards, order(shards, ALICE, each)) for each in numbers]
    assert ran == [0, 3, 3, 1, 1, 0]


@pytest.mark.parametrize("twin", [{}, {contract_at(2, 9): ROUTER}], ids=["new code", "known code"])
def test_a_router_is_borrowed_once_and_then_its_shard_may_be_away(twin):
    shards = exchange(more=twin)
    assert [trade(shards, ALICE, 2) for _ in range(2)] == [0, 2]
    call = order(shards, ALICE, MARKETS[2])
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
    assert [trade(shards, ALICE, 2, value=9) for _ in range(2)] == [0, 2]
    locks = locks_in(shards.run(order(shards, ALICE, MARKETS[2], value=9)))
    assert locks == dict.fromkeys((ENTRANCE, ENTRANCE + words(5)), LockType.READ)
    assert shards.slot(MARKETS[2], 0) == 3


@pytest.mark.parametrize(
    ("before", "shard"),
    [
        ("0 SLOAD 1 ADD 0 SSTORE", 0),
        ("CALLER SLOAD 1 ADD CALLER SSTORE", 3),
        ("0 SLOAD POP", 3),
    ],
    ids=["counts all calls", "counts by caller", "reads"],
)
def test_calls_have_their_home_with_a_router_only_if_they_change_a_variable_of_it(before, shard):
    shards = exchange(before)
    assert [trade(shards, ALICE, 3) for _ in range(3)] == [0, shard, shard]


@pytest.mark.parametrize("terms", [{"any_key": False}, {"revision": 1}], ids=str)
def test_other_rules_have_no_routes_no_references_and_no_requested_keys(terms):
    shards = exchange()
    shards.context = lambda: Neighbours.context(shards)._replace(**terms)
    assert [trade(shards, ALICE, 3) for _ in range(2)] == [0, 0]
    assert shards.account(MARKETS[3], 0) is None
    call = order(shards, ALICE, 7, to=MAKER, listed=(PLACEMENT,), slots=(words(3),))
    assert shard_that_runs(shards, call) == 1


def test_no_call_waits_for_an_absent_shard_because_of_a_route():
    shards = exchange(more={ENTRANCE: BY_NUMBER})
    assert [shard_that_runs(shards, order(shards, ALICE, 3)) for _ in range(2)] == [0, 3]
    assert shard_that_runs(shards, order(shards, ALICE, 1), present=(0, 1, 2)) == 0


@pytest.mark.parametrize(
    ("stage", "present"), [(Stage.NEEDS_TURN, range(4)), (Stage.ORDINARY, range(3))]
)
def test_a_waiting_call_leaves_a_route_that_needs_a_turn_or_an_absent_shard(stage, present):
    shards = exchange()
    call = order(shards, ALICE, MARKETS[0])
    routed = replace(shards.candidate(call), frame_key=3, usual_key=0, stage=stage)
    assert shards.run(routed, present=present).done(call).shard_id == 0


@pytest.mark.parametrize(
    ("hops", "routes", "place"),
    [
        (HOPS_MAX, NO_ROUTES, None),
        (HOPS_MAX + 1, NO_ROUTES, 2),
        (HOPS_MAX + 1, Routes({MARKETS[each] + words(0): each for each in (3, 1)}), 3),
    ],
    ids=["few changes", "its own shard", "that of the hottest slot"],
)
def test_the_calls_of_a_sender_that_keeps_changing_markets_run_in_one_shard(hops, routes, place):
    shards = exchange()
    trade(shards, ALICE, 1)
    trade(shards, BOB, 3)
    markets = ([1, 3] * hops)[: hops + 1]
    calls = [sign(CAROL, at, ENTRANCE, data=words(MARKETS[it])) for at, it in enumerate(markets)]
    settled = shards.run(*calls, routes=routes)
    assert [settled.done(each).shard_id for each in calls] == [place or it for it in markets]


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
    shards, ran = exchange(more={ENTRANCE: ENTRY_POINT}), []
    for nonce in range(3):
        sent = []
        for home, (bundler, *_) in enumerate(PEOPLE):
            accounts = [contract_at(home, 100 * nonce + each) for each in range(10, 20)]
            data = bytes.fromhex("765e827f") + b"".join([words(each, 0) for each in accounts])
            sent.append(sign(bundler, nonce, ENTRANCE, data=data, gas_limit=400_000))
        settled = shards.run(*sent, routes=Routes(leaving={ENTRANCE: True}))
        ran.append([settled.done(each).shard_id for each in sent])
        assert all(settled.done(each).receipt.status for each in sent)
    assert [runs[each.hash] for each in sent] == [1] * 4, "all shards have the code by now"
    assert ran == [[0, 0, 0, 0], [0, 1, 2, 3], [0, 1, 2, 3]]


# --- by the load

SHOP = contract_at(1, 50)


def pay(shards, routes, payee=None):
    """The shards in which a payment of each shard runs."""
    senders = [group[2] for group in PEOPLE]
    calls = [shards.call(it, COIN, payee or it.recipient[::-1]) for it in senders]
    return shards.shards_of(*calls, routes=routes)


@pytest.mark.parametrize(
    ("routes", "expected"),
    [
        (NO_ROUTES, [0, 0, 0, 0]),
        (Routes(leaving={COIN: True}), [0, 1, 2, 3]),
        (Routes(crowded=(0,)), [0, 1, 2, 3]),
        (Routes(crowded=(1,)), [0, 0, 0, 0]),
        (Routes(leaving={COIN: False}, crowded=(0,)), [0, 0, 0, 0]),
    ],
)
def test_after_one_lesson_the_calls_of_a_busy_contract_run_with_their_senders(routes, expected):
    shards = Ledgers()
    assert [pay(shards, routes) for _ in range(2)] == [[0, 0, 0, 0], expected]
    assert pay(shards, NO_ROUTES) == [0, 0, 0, 0]


@pytest.mark.parametrize("place", [0, 2])
def test_calls_that_change_a_hot_slot_meet_while_the_others_leave(place):
    shards, routes = Ledgers().teach(COIN, SHOP), Routes({entry(COIN, SHOP): place}, {COIN: True})
    assert pay(shards, routes, SHOP) == [place] * 4
    assert pay(shards, routes) == [0, 1, 2, 3]


def test_where_calls_take_no_routes_those_of_a_busy_contract_keep_to_lane_1():
    shards = Ledgers()
    shards.any_key = False
    assert shards.shards_of(shards.call(PEOPLE[0][0], COIN, SHOP)) == [0]
    assert not shards.last.calls


def test_a_call_that_has_waited_takes_the_route_of_the_present_epoch():
    shards = Ledgers().teach(COIN, SHOP)
    call = shards.call(ALICE, COIN, SHOP)
    waiting = shards.candidate(call).routed(3, None)
    assert shards.run(waiting).done(call).shard_id == 0


# --- new contracts


@pytest.mark.parametrize("market", [2, 3], ids=["lane 1", "lane 2"])
def test_a_contract_gets_the_key_of_the_router_although_its_creation_had_a_route(market):
    maker = contract_at(market, 3)
    shards = exchange(more={maker: FACTORY})
    assert [trade(shards, ALICE, market) for _ in range(2)] == [0, market]
    salt = next(
        it for it in range(99) if home_key(create2_address(maker, it, CHILD)) % 4 == market
    )
    assert shard_that_runs(shards, order(shards, ALICE, maker, salt)) == 0
    assert shards.contracts[create2_address(maker, salt, CHILD)] == home_key(ENTRANCE)


def test_a_deployer_in_every_shard_gives_its_child_the_senders_key_in_spite_of_a_route():
    shards, usual_key = exchange(deployer=CREATE2_DEPLOYER), home_key(ALICE.recipient)
    salt = salt_for_home(CHILD, 2)
    call = sign(ALICE, 0, DEPLOYER, data=words(salt) + CHILD)
    waiting = [replace(shards.candidate(call), frame_key=3, usual_key=usual_key)]
    for _ in range(MISSES_MAX):
        settled = shards.run(*waiting)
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
