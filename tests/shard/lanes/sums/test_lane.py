"""What runs by sums, and what takes a ticket. `SummingShards` compares each round with a follower and a plain EVM."""

from itertools import permutations, product
from random import Random
from unittest.mock import MagicMock

import pytest

from quarkparsec.chain.permissions import Permissions
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidBlock, InvariantBroken
from quarkparsec.limits import RESEND_MS
from quarkparsec.shard.lanes.sums import borrower, lane, leg, source
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.state.spreading import SENDER_LIST, SPREAD_ADDRESS, SWITCH_ON, part_of
from quarkparsec.types import WORD_MAX
from quarkparsec.wire.load import LegPlan
from quarkparsec.wire.sums import Promise
from tests.plants import Symptom, expect
from tests.shard import shuffling
from tests.shard.four_shards import ETHER, SHARDS, home_of
from tests.shard.lanes.sums import dapps
from tests.shard.lanes.sums.dapps import (
    AWAY_ROBOT,
    DELEGATING,
    GOLD,
    MERCHANT,
    NOBODY,
    ROBOT,
    SPREAD_ROBOT,
    TWIN_ROBOT,
    USERS,
    WHALE,
    Do,
    robot,
    transfer,
)
from tests.shard.lanes.sums.summing_shards import SummingShards, legs_at
from tests.shard.rounds import COINBASE
from tests.shard.shuffling import ShufflingNetwork
from tests.simulation.contracts import CHILD, words
from tests.simulation.tokens import order

ANN, BOB, CAT, DAN = FOUR = [USERS[each][0] for each in SHARDS]
PAYMENT = transfer(MERCHANT, 5)
COUNT = (Do.ADD, 0, 1), (Do.LOAD, 0)
NEW_PART = part_of(SPREAD_ROBOT, words(7))

EVERY_LEG = pytest.mark.parametrize("place", SHARDS)


def spread(*steps):
    return robot(*steps, at=SPREAD_ROBOT)


BARRED = {
    "a creation": robot((Do.CREATE,)),
    "a creation in a frame that fails": robot((Do.CALL, TWIN_ROBOT), (Do.CREATE,), (Do.REVERT,)),
    "a deletion": robot((Do.PAY, MERCHANT, 100), (Do.BEQUEATH, NOBODY)),
    "an empty account": robot((Do.PAY, dapps.EMPTY, 0)),
    "a contract without code": robot((Do.PAY, dapps.NO_CODE, 1)),
    "a word set and cleared in a missing part": spread((Do.STORE, 7, 1), (Do.STORE, 7, 0)),
    "a missing part as an account": spread((Do.STORE, 7, 1), (Do.PAY, NEW_PART, 1)),
    "the history contract": robot((Do.CALL, HISTORY_ADDRESS)),
    "a contract of roles": (SENDER_LIST, order("setNone(address)", DAN.recipient)),
    "the switch for spreading": (SPREAD_ADDRESS, SWITCH_ON),
    "a transaction that creates": (None, CHILD),
}

SUMMED = {
    "a contract away from its home": robot(*COUNT, (Do.PAY, NOBODY, 1), at=AWAY_ROBOT),
    "two contracts with one code": robot((Do.CALL, TWIN_ROBOT, 1), *COUNT),
    "borrowed code": spread((Do.BORROW, AWAY_ROBOT), *COUNT),
    "contracts that don't run": robot((Do.BALANCE, GOLD), (Do.CODE_HASH, SPREAD_ROBOT)),
    "a code that is only measured": robot((Do.CODE_SIZE, SPREAD_ROBOT)),
    "a delegation": robot(*COUNT, at=DELEGATING.recipient),
    "a delegation in an inner frame": spread((Do.CALL, DELEGATING.recipient, 1), *COUNT),
    "the coinbase": robot((Do.CALL, COINBASE), (Do.LOAD, 1)),
    "a precompile": robot((Do.PAY, 4, 0), (Do.PAY, 2, 1)),
    "a frame that fails": robot((Do.CALL, AWAY_ROBOT, 1), *COUNT, (Do.REVERT,)),
    "a payment of nothing to nobody": robot((Do.PAY, NOBODY, 0), (Do.CODE_HASH, NOBODY)),
    "a new account": robot((Do.CODE_HASH, NOBODY), (Do.PAY, NOBODY, 1)),
    "a bequest to oneself": robot((Do.BEQUEATH, ROBOT)),
    "the senders' balances": robot(*[(Do.BALANCE, each.recipient) for each in (ANN, BOB)]),
    "a word that wraps around": robot((Do.ADD, 1, WORD_MAX), (Do.LOAD, 1)),
    "a word set and cleared in a contract": robot((Do.STORE, 7, 1), (Do.STORE, 7, 0)),
    "a word set and cleared in a part": spread((Do.STORE, 1, 5), (Do.STORE, 1, 0)),
}


@EVERY_LEG
@pytest.mark.parametrize("name", BARRED)
def test_what_sums_cant_express_takes_a_ticket(name, place):
    intents = (ANN, PAYMENT), (BOB, BARRED[name]), (BOB, PAYMENT), (CAT, PAYMENT)
    played = SummingShards(history_since=1).play(*intents, plan=legs_at(0, place, place))
    assert played.ways == "stts"
    assert played.settled.done(played.calls[1]).receipt.status


@pytest.mark.parametrize("legs", [SHARDS, (0,), (3, 3, 2, 2)], ids=str)
@pytest.mark.parametrize("name", SUMMED)
def test_anything_else_runs_by_sums(name, legs):
    played = SummingShards().play(*[(each, SUMMED[name]) for each in FOUR], plan=legs_at(*legs))
    assert (played.ways, played.statuses) == ("ssss", [1] * 4)


@pytest.mark.parametrize("legs", [*product(range(3), repeat=2)], ids=str)
def test_a_word_that_one_call_sets_and_another_clears_runs_by_sums(legs):
    shards, steps = SummingShards(), [(Do.ADD, 7, 1), (Do.ADD, 7, WORD_MAX), (Do.LOAD, 7)]
    intents = zip((ANN, BOB, CAT), map(spread, steps), strict=True)
    assert shards.play(*intents, plan=legs_at(*legs, 3)).ways == "sss"
    assert shards.account(NEW_PART, home_of(NEW_PART)) is None


def test_a_call_with_too_many_keys_takes_a_ticket(monkeypatch):
    monkeypatch.setattr(leg, "KEYS_MAX", 20)
    wide = robot(*[(Do.LOAD, slot) for slot in range(30)])
    assert SummingShards().play((ANN, wide), (CAT, PAYMENT)).ways == "ts"


def test_a_call_with_too_much_code_takes_a_ticket(monkeypatch):
    monkeypatch.setattr(borrower, "FETCHED_CODE_BYTES_MAX", len(dapps.ROBOT_CODE) - 1)
    assert SummingShards().play((DAN, robot(*COUNT)), (CAT, PAYMENT)).ways == "ts"


@pytest.mark.parametrize(("spare_bytes", "ways"), [(0, "ss"), (-1, "ts")])
def test_all_the_codes_that_a_leg_borrows_count_together(spare_bytes, ways, monkeypatch):
    shards = SummingShards()
    limit = sum(len(dapps.ACCOUNTS[at].code) for at in (ROBOT, SPREAD_ROBOT)) + spare_bytes
    monkeypatch.setattr(borrower, "FETCHED_CODE_BYTES_MAX", limit)
    call = robot((Do.CALL, SPREAD_ROBOT), *COUNT)
    assert shards.play((DAN, call), (CAT, PAYMENT)).ways == ways


@pytest.mark.parametrize(("spare_bytes", "ways"), [(0, "ss"), (-1, "st")])
def test_a_source_offers_a_quarter_of_a_frame(spare_bytes, ways, monkeypatch):
    shards = SummingShards()
    calls = shards.signed((ANN, PAYMENT), (ANN, PAYMENT))
    size = sum(len(call.raw) for call in calls)
    monkeypatch.setattr(source, "FRAME_BYTES_MAX", 4 * size + spare_bytes)
    assert shards.play_signed(calls).ways == ways


@pytest.mark.parametrize(("spare_wei", "ways"), [(0, "s"), (-1, "-")])
def test_a_sender_needs_exactly_the_value_and_all_its_gas(spare_wei, ways):
    shards = SummingShards()
    (usual,) = shards.signed((ANN, robot()))
    value = ETHER - usual.gas_limit * usual.max_fee_per_gas - spare_wei
    assert shards.play((ANN, robot(), {"value": value})).ways == ways


@pytest.mark.parametrize(("keys_max", "ways"), [(4, "s-"), (6, "ss")])
def test_a_leg_takes_calls_until_their_keys_fill_half_of_the_table(keys_max, ways, monkeypatch):
    """The first call is predicted to use its sender and its contract."""
    monkeypatch.setattr(leg, "KEYS_MAX", keys_max)
    intents = (ANN, robot(at=TWIN_ROBOT)), (USERS[0][1], robot(at=TWIN_ROBOT))
    assert SummingShards().play(*intents).ways == ways


@pytest.mark.parametrize(("spare_keys", "ways"), [(0, "s"), (-1, "t")])
def test_a_run_on_guesses_may_fill_the_table(spare_keys, ways, monkeypatch):
    """The keys are the sender, the contract and the slots."""
    monkeypatch.setattr(leg, "KEYS_MAX", 2 + 30 + spare_keys)
    wide = robot(*[(Do.LOAD, slot) for slot in range(30)])
    assert SummingShards().play((ANN, wide)).ways == ways


def test_a_leg_closes_after_its_open_exchanges_and_ends_at_the_last_one(monkeypatch):
    """Each link of the list takes one exchange."""

    def play():
        played = SummingShards().play((ANN, dapps.chase(1, 3), {"gas_limit": 200_000}))
        return played.ways, played.exchanges

    _, needed = play()
    monkeypatch.setattr(lane, "OPEN_EXCHANGES", needed - 1)
    assert play() == ("s", needed)
    monkeypatch.setattr(lane, "OPEN_EXCHANGES", needed - 2)
    assert play()[0] == "t"
    monkeypatch.setattr(lane, "OPEN_EXCHANGES", needed)
    monkeypatch.setattr(lane, "EXCHANGES_MAX", needed)
    assert play() == ("s", needed)
    monkeypatch.setattr(lane, "EXCHANGES_MAX", needed - 1)
    assert play() == ("t", needed - 1)


def test_a_leg_takes_a_call_whose_gas_limit_just_fits():
    calls = [
        leg.Call(call, 30_000, 0, 0) for call in SummingShards().signed(*[(ANN, PAYMENT)] * 2)
    ]
    needed = 30_000 + calls[1].transaction.gas_limit
    assert lane._fitting([calls], needed, 1) == calls
    assert lane._fitting([calls], needed - 1, 1) == calls[:1]


def test_a_request_is_resent_once_it_has_waited_for_its_time():
    tickets, plan = MagicMock(), LegPlan((1,), (1,), 1)
    open_round = MagicMock(**{"lane_router.shard_id": 0, "source.deal.return_value": {1: []}})
    open_round.work.draft.context.fork = "prague"
    source_only = lane.SumLane(open_round, plan, tickets)
    times_ms = 5, 4 + RESEND_MS, 5 + RESEND_MS, 6 + RESEND_MS
    assert [len(source_only.step(now_ms, [])) for now_ms in times_ms] == [1, 0, 1, 0]


def _adds_one_more(self):
    key = max(self.sums, key=len)
    self.sums[key] += self.is_complete


def _keeps_an_outdated_run(self):
    for call in self._calls if self.is_complete else ():
        call.run.seen[max(call.run.seen, key=len)] += 1


@pytest.mark.parametrize(
    ("spoil", "symptom"),
    [
        (_adds_one_more, "what its calls have added"),
        (_keeps_an_outdated_run, "earlier calls leave"),
    ],
)
def test_a_leg_whose_sums_differ_from_its_runs_gets_into_no_block(spoil, symptom, monkeypatch):
    def make_pass(self, *arguments, usual=leg.Leg.make_pass, **options):
        usual(self, *arguments, **options)
        spoil(self)

    monkeypatch.setattr(leg.Leg, "make_pass", make_pass)
    with pytest.raises(InvariantBroken, match=symptom):
        SummingShards().play((ANN, PAYMENT))


@pytest.mark.parametrize("step", [(Do.BALANCE, CAT.recipient), (Do.PAY, AWAY_ROBOT, 1)])
def test_a_shard_that_is_down_holds_up_only_the_calls_that_need_it(step):
    shards = SummingShards()
    calls = shards.signed((ANN, robot(*COUNT, step)), (BOB, robot(*COUNT)), (DAN, robot(*COUNT)))
    assert shards.play_signed(calls, present=(0, 1, 3)).ways == "-ss"
    assert shards.play_signed(calls[:1]).statuses == [1]


def test_a_credit_for_a_shard_that_is_down_waits():
    shards = SummingShards()
    shards.play(*[(each, (GOLD, order("mint(uint256)", 9))) for each in (ANN, BOB)])
    calls = [(GOLD, order("transfer(address,uint256)", it.recipient, 1)) for it in (DAN, CAT)]
    assert shards.play((ANN, calls[0]), (BOB, calls[1]), present=(0, 1, 2)).ways == "-s"


@EVERY_LEG
def test_rows_and_credits_of_lua_run_by_sums(place):
    shards = SummingShards()
    for data in (
        order("mint(uint256)", 100),
        order("transfer(address,uint256)", BOB.recipient, 30),
        order("collect(address[],uint256)", 64, 70, 1, BOB.recipient),
    ):
        played = shards.play(*[(each, (GOLD, data)) for each in FOUR], plan=legs_at(place, 1))
        assert (played.ways, played.statuses) == ("ssss", [1] * 4)


@EVERY_LEG
def test_a_changed_delegation_counts_at_once(place):
    shards, own = SummingShards(), robot(*COUNT, at=DELEGATING.recipient)
    for delegate in (AWAY_ROBOT, bytes(20), ROBOT):
        assert shards.play((ANN, own), (DELEGATING, own), plan=legs_at(place)).ways == "ss"
        permission = DELEGATING.authorize(delegate, shards.nonce(DELEGATING.recipient))
        change = BOB, PAYMENT, {"authorizations": (permission,)}
        assert shards.play(change, (ANN, own), plan=legs_at(place)).ways == "ts"


def test_an_authorization_in_lane_1_may_take_the_nonce_of_an_offered_call():
    change = USERS[1][1], PAYMENT, {"authorizations": (BOB.authorize(ROBOT, 0),)}
    assert SummingShards().play(change, (BOB, PAYMENT), (BOB, PAYMENT)).ways == "t-s"


@EVERY_LEG
def test_only_senders_with_roles_run(place):
    shards = SummingShards(permissions=Permissions(sender_roles=True))
    revoke = BOB, (SENDER_LIST, order("setNone(address)", DELEGATING.recipient))
    intents = (DELEGATING, PAYMENT), (ANN, robot(*COUNT, at=DELEGATING.recipient))
    assert shards.play(*intents, (WHALE, PAYMENT), revoke, plan=legs_at(place)).ways == "ss-t"
    assert shards.play(*intents, plan=legs_at(place)).ways == "-s"
    assert shards.slot(DELEGATING.recipient, 0) == 1


def test_a_code_is_borrowed_once():
    shards = SummingShards()
    for expected in ({SPREAD_ROBOT, AWAY_ROBOT}, set()):
        played = shards.play((ANN, spread((Do.CALL, AWAY_ROBOT), *COUNT)))
        assert played.ways == "s"
        assert {it.recipient for it in played.settled.calls[0].borrowed if it.code} == expected


def test_no_call_keeps_a_run_on_a_stale_code_of_the_coinbase():
    """The coinbase is always warm, and later calls find its code in the interpreter's cache."""
    shards, code = SummingShards(), b"\x5b\x00"
    stale = shards.account(COINBASE, 1)._replace(code_hash=keccak(code))
    shards.caches[0].stale.remember_contract(COINBASE, stale, code)
    intents = [(each, robot((Do.CALL, COINBASE), at=TWIN_ROBOT)) for each in USERS[0]]
    assert shards.play(*intents, (BOB, PAYMENT)).ways == "tttts"


def test_a_word_in_an_access_list_is_confirmed_like_any_other():
    listing = {"listed": (ROBOT, AWAY_ROBOT, NOBODY), "slots": (words(1), words(9))}
    reader = robot((Do.LOAD, 1))
    intents = (
        (ANN, robot((Do.FOLLOW, 5, 1), (Do.ADD, 1, 1))),
        (DAN, reader),
        (DAN, reader, listing),
    )
    assert SummingShards().play(*intents).ways == "sss"


@pytest.mark.parametrize("legs", [*permutations((0, 1, 3))], ids=str)
def test_a_huge_balance_is_spent_once_and_only_after_it_has_arrived(legs):
    huge = {"value": 2**255 - ETHER}
    gift = WHALE, robot((Do.PAY, ANN.recipient, huge["value"])), huge
    intents = gift, gift, (ANN, robot(), huge), (BOB, robot((Do.BALANCE, ROBOT)))
    played = SummingShards().play(*intents, plan=legs_at(*SHARDS, order=legs))
    assert played.ways == ("s-ss" if legs.index(3) < legs.index(0) else "s-ts")


def test_owners_join_when_a_leg_needs_them():
    call = robot((Do.CALL, AWAY_ROBOT), *COUNT)
    played = SummingShards().play((ANN, call), plan=legs_at(0, is_sparse=True))
    assert played.ways == "s"
    assert {it for each in played.promises for it in each.standing.new_owners} >= {2, 3}


@pytest.mark.slow
@pytest.mark.parametrize("mishap", ["lost", "repeated in the end"])
def test_no_single_message_decides_a_block(mishap, monkeypatch):
    def play():
        intents = (ANN, dapps.swap(5)), (BOB, dapps.swap(7))
        return SummingShards().play(*intents, plan=legs_at(1, 0, is_sparse=True), random=Random(1))

    def step(network, lanes, shard_id, items):
        if items and len(network.delivered) == number:
            held.append((lanes, shard_id, items))
            items = [] if mishap == "lost" else items
        usual_step(network, lanes, shard_id, items)
        if held and all(each.has_ended for each in lanes.values()):
            usual_step(network, *held.pop())

    usual, usual_step, held = play(), ShufflingNetwork._step, []
    monkeypatch.setattr(ShufflingNetwork, "_step", step)
    assert usual.ways == "ss"
    for number in range(1, 1 + len(usual.settled.network.delivered)):
        blocks = map(play().settled.block, SHARDS)
        assert [*blocks] == [*map(usual.settled.block, SHARDS)], f"message {number}"


def test_a_leg_that_forgets_a_cleared_word_is_found(monkeypatch):
    monkeypatch.setattr(leg, "CLEARED", 0)
    check = test_a_word_that_one_call_sets_and_another_clears_runs_by_sums
    expect(
        Symptom("a follower refuses", InvalidBlock), lambda place: check((place, place)), range(3)
    )


def test_an_owner_that_answers_only_once_is_found(monkeypatch):
    def hear(self, source, item):
        if not isinstance(item, Promise) or (self, source, item.exchange) not in heard:
            usual(self, source, item)
        if isinstance(item, Promise):
            heard.add((self, source, item.exchange))

    def play(seed):
        SummingShards().play((ANN, PAYMENT), random=Random(seed), lost=0.3)

    usual, heard = lane.SumLane._receive, set()
    monkeypatch.setattr(shuffling, "STEPS_MAX", 1_000)
    play(0)
    monkeypatch.setattr(lane.SumLane, "_receive", hear)
    expect(Symptom("the lanes never end", AssertionError), play, range(5))
