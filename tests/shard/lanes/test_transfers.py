"""Lane 3: money leaves in nonce order and arrives exactly once, in the same epoch."""

from collections import Counter
from random import Random
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.legs import Credit, CreditsFrom
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.limits import RESEND_MS
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.transfers import TransferLane
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.types import Recipient, ShardId, ShardKey, Wei, home_key
from quarkparsec.wire import lanes
from quarkparsec.wire.amounts import to_amount
from tests.chain.signed import SENDER as NATIVE_SENDER
from tests.chain.signed import sign_native
from tests.runners.scene import ETHER, SENDER, Scene, recipient
from tests.shard.four_shards import PEOPLE, PRICE, FourShards, contract_at, nonce_for_home, sign
from tests.shard.programs import COUNTER, storing
from tests.shard.rounds import BASE_FEE

ALICE, BOB, _ = PEOPLE[0]
DORA, DAN, _ = PEOPLE[1]
EVE, FAYE = PEOPLE[2][0], PEOPLE[3][0]
FAR = contract_at(2)
SIGNER = Recipient(NATIVE_SENDER)
"""The account that signs transactions which name shard keys."""
FEE = 21_000 * PRICE
ELSEWHERE = create_address(ALICE.recipient, nonce_for_home(ALICE.recipient, 2))
"""A contract that Alice can create in shard 0. Its home is shard 2."""


def transfer(nonce: int, to: Recipient, value: int = 5, **fields: Any) -> Transaction:
    return sign(ALICE, nonce, to, value=value, gas_limit=21_000, **fields)


# --- whole rounds


def test_a_transfer_leaves_one_shard_and_arrives_in_another_in_the_same_epoch() -> None:
    shards = FourShards()
    sent = transfer(0, DORA.recipient)
    settled = shards.run(sent)
    shard_id, receipt = settled.done(sent)
    assert (shard_id, receipt.status, receipt.gas_used) == (0, 1, 21_000)
    assert shards.balance(ALICE.recipient) == ETHER - 5 - FEE
    assert shards.balance(DORA.recipient) == ETHER + 5
    assert settled.block(0).legs.transfer_count == 1
    credit = Credit(DORA.recipient, home_key(DORA.recipient), Wei(5))
    assert settled.block(1).legs.credits == (CreditsFrom(ShardId(0), (credit,)),)
    assert settled.block(1).entries == ()


def test_a_senders_transfers_to_several_shards_keep_their_order() -> None:
    shards = FourShards()
    people = (DORA, FAYE, EVE, DORA)
    sent = [transfer(nonce, who.recipient, 1 + nonce) for nonce, who in enumerate(people)]
    settled = shards.run(*sent)
    assert [entry.raw for entry in settled.block(0).entries] == [each.raw for each in sent]
    assert settled.block(0).legs.transfer_count == 4
    assert [shards.balance(who.recipient) - ETHER for who in (DORA, FAYE, EVE)] == [5, 2, 3]
    assert shards.nonce(ALICE.recipient) == 4


def test_a_transfer_within_the_shard_follows_one_that_leaves_without_any_ticket() -> None:
    shards = FourShards()
    people = (DORA, BOB, EVE)
    sent = [transfer(nonce, who.recipient, 1 + nonce) for nonce, who in enumerate(people)]
    settled = shards.run(*sent)
    assert [settled.done(each).shard_id for each in sent] == [0, 0, 0]
    assert [settled.done(each).receipt.gas_used for each in sent] == [21_000] * 3
    assert settled.block(0).legs.transfer_count == 3
    assert [shards.balance(who.recipient) - ETHER for who in people] == [1, 2, 3]


def test_money_that_a_sender_pays_to_itself_is_there_for_its_next_transfer() -> None:
    shards = FourShards()
    amounts = ((DORA, 1), (ALICE, ETHER // 2), (EVE, ETHER // 2))
    sent = [transfer(nonce, who.recipient, wei) for nonce, (who, wei) in enumerate(amounts)]
    settled = shards.run(*sent)
    assert [settled.done(each).receipt.status for each in sent] == [1, 1, 1]


def test_a_transfer_creates_a_missing_account_at_its_home() -> None:
    shards = FourShards()
    nobody = recipient(77, home=0x1002)
    shards.run(transfer(0, nobody, 9), transfer(1, recipient(78, home=3), 0))
    account = shards.account(nobody, 2)
    assert account is not None
    assert (account.balance, account.shard_key) == (9, 0x1002)
    assert shards.account(recipient(78, home=3), 3) is None


def test_an_unaffordable_transfer_is_invalid_and_its_successors_wait() -> None:
    shards = FourShards()
    first, poor, after = (
        transfer(0, DORA.recipient),
        transfer(1, DORA.recipient, ETHER),
        transfer(2, DORA.recipient),
    )
    settled = shards.run(first, poor, after)
    assert settled.done(first).receipt.status == 1
    assert [each.transaction_hash for each in settled.invalid] == [poor.hash]
    assert settled.places(after) == []
    assert shards.nonce(ALICE.recipient) == 1


def test_a_call_behind_a_transfer_follows_in_the_same_epoch() -> None:
    shards = FourShards({FAR: COUNTER})
    sent, call = transfer(0, DORA.recipient), sign(ALICE, 1, FAR)
    settled = shards.run(sent, call)
    assert settled.done(sent).receipt.status == settled.done(call).receipt.status == 1


def test_a_transfer_behind_a_call_follows_in_the_same_epoch() -> None:
    shards = FourShards({FAR: COUNTER})
    call, sent = sign(ALICE, 0, FAR), transfer(1, DORA.recipient)
    settled = shards.run(call, sent)
    assert settled.done(call).receipt.status == settled.done(sent).receipt.status == 1


@pytest.mark.parametrize("seed", range(4))
def test_a_transfer_to_a_contract_is_refused_and_becomes_a_call(seed: int) -> None:
    shards = FourShards({FAR: COUNTER})
    call = sign(ALICE, 1, FAR, value=5)
    unaware = Candidate(call, home_key(FAR))
    before, after = transfer(0, DORA.recipient), transfer(2, EVE.recipient)
    settled = shards.run(before, unaware, after, random=Random(seed), repeated=0.2)
    assert settled.done(before).receipt.status == 1
    assert settled.places(call) == settled.places(after) == []
    assert settled.learned == [Candidate(call, home_key(FAR), runs_code=True)]
    assert (shards.balance(FAR), shards.balance(EVE.recipient)) == (ETHER, ETHER)
    assert shards.balance(DORA.recipient) == ETHER + 5
    again = shards.run(call, after)
    assert again.done(call).receipt.status == 1
    assert (shards.balance(FAR), shards.slot(FAR, 0)) == (ETHER + 5, 1)


def test_a_transfer_to_a_contract_that_lives_away_from_home_follows_it() -> None:
    shards = FourShards()
    create_elsewhere(shards)
    sent = sign(DORA, 0, ELSEWHERE, value=5)
    settled = shards.run(Candidate(sent, home_key(ELSEWHERE)))
    assert settled.learned == [Candidate(sent, home_key(ALICE.recipient), runs_code=True)]
    assert shards.balance(ELSEWHERE, 2) == 0
    assert shards.run(sent).done(sent).shard_id == 0
    assert shards.balance(ELSEWHERE, 0) == 5


def test_a_payment_under_an_explicit_key_stays_there() -> None:
    shards = FourShards(balances={(ALICE.recipient, 1): ETHER, (EVE.recipient, 1): 1})
    sent = sign(ALICE, 0, EVE.recipient, value=11, chain_id=20803 << 32 | 1, gas_limit=21_000)
    assert shards.run(shards.candidate(sent, key=1)).done(sent).shard_id == 1
    assert (shards.balance(EVE.recipient, 1), shards.balance(EVE.recipient)) == (12, ETHER)


def native(nonce: int, to: Recipient, to_key: int, value: int, data: bytes = b"") -> Transaction:
    """A transaction that names both keys, from the home account of SIGNER."""
    fields = {"nonce": nonce, "to": to, "value": value, "data": data, "maxFeePerGas": 100}
    keys = {"fromKey": home_key(SIGNER), "toKey": to_key, "maxPriorityFeePerGas": PRICE - BASE_FEE}
    return decode_transaction(sign_native(**fields, **keys))


@pytest.mark.parametrize("data", [b"", b"a memo"])
def test_money_moves_between_two_accounts_of_one_recipient(data: bytes) -> None:
    home = home_key(SIGNER)
    shards = FourShards(balances={(SIGNER, home): ETHER})
    away = 1 + home % 4
    moved = native(0, SIGNER, away, 50, data)
    after = native(1, EVE.recipient, home_key(EVE.recipient), 7)
    settled = shards.run(shards.candidate(moved, key=away), after)
    used = sum(settled.done(each).receipt.gas_used for each in (moved, after))
    assert shards.balance(SIGNER, away % 4) == 50
    assert shards.balance(SIGNER) == ETHER - 57 - used * PRICE
    assert shards.balance(EVE.recipient) == ETHER + 7


@given(
    st.lists(st.tuples(st.integers(0, 11), st.integers(0, 14), st.integers(0, 50)), max_size=20),
    st.integers(0, 2**32),
)
def test_random_transfers_arrive_once(intents: list[tuple[int, int, int]], seed: int) -> None:
    people = [wallet for group in PEOPLE for wallet in group]
    contracts = [contract_at(key) for key in (0, 1, 2)]
    shards = FourShards(dict.fromkeys(contracts, COUNTER))
    targets = [*[wallet.recipient for wallet in people], *contracts]
    nonces = dict.fromkeys(range(12), 0)
    sent = []
    for sender, target, value in intents:
        at = targets[target]
        made = sign(people[sender], nonces[sender], at, value=value, gas_limit=50_000)
        sent.append((made, Candidate(made, home_key(at))))
        nonces[sender] += 1
    settled = shards.run(*[each for _, each in sent], random=Random(seed), lost=0.2, repeated=0.2)
    expected = dict.fromkeys(targets, ETHER)
    for (made, _), to in zip(sent, [targets[target] for _, target, _ in intents], strict=True):
        for place in settled.places(made):
            expected[made.sender] -= made.value + place.receipt.gas_used * PRICE
            expected[to] += made.value
    assert {at: shards.balance(at) for at in targets} == expected


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_random_payments_under_keys_reach_users_there_and_contracts_where_they_live(seed) -> None:
    random, contracts = Random(seed), [contract_at(key) for key in range(4)]
    shards = FourShards(
        dict.fromkeys(contracts, b"\0"), balances={(SIGNER, home_key(SIGNER)): ETHER}
    )
    users = [recipient(7, home=home) for home in range(4)]
    expected, waiting = Counter({(each, home_key(each)): ETHER for each in contracts}), []
    for nonce in range(16):
        to, shard_id, value = random.choice(users + contracts), random.randrange(4), 2**nonce
        waiting.append(native(nonce, to, shard_id, value))
        expected[to, home_key(to) if to in contracts else shard_id] += value
    candidates = [Candidate(each, each.to_key) for each in waiting]
    for _ in range(2 * len(waiting)):
        settled = shards.run(*candidates, random=random, lost=0.2, repeated=0.2)
        learned = {each.transaction.hash: each for each in settled.learned}
        left = [each for each in candidates if not settled.places(each.transaction)]
        if not (candidates := [learned.get(each.transaction.hash, each) for each in left]):
            break
    found = Counter(
        {(to, at): shards.balance(to, at) for to in users + contracts for at in range(4)}
    )
    assert +found == expected


# --- one lane alone


HERE, THERE = ShardId(0), ShardId(2)
EVERYBODY = frozenset(map(ShardId, range(4)))


class Alone:
    """A TransferLane. The test plays the other shards."""

    def __init__(self, *candidates: Candidate) -> None:
        self.scene = Scene(shard_count=4)
        self.draft = BlockDraft(self.scene.working, self.scene.block)
        self.work = Worklist(self.draft)
        for candidate in candidates:
            self.work.defer(candidate)
        self.lane = TransferLane(self.work, LaneRouter(HERE, 4, EVERYBODY, True))

    def has_ended(self) -> bool:
        return self.lane.has_ended

    def step(self, now_ms: int, *items: tuple[int, lanes.LaneItem]) -> list[Any]:
        return self.lane.step(now_ms, [(ShardId(source), item) for source, item in items])


def candidate(scene: Scene, nonce: int, home: int, value: int = 1) -> Candidate:
    fields = {"nonce": nonce, "value": value, "hash": bytes((nonce + 1,)) * 32}
    return Candidate(scene.transaction(recipient(1, home=home), **fields), ShardKey(home))


def two_transfers() -> Alone:
    """To shards 2 and 3."""
    return Alone(candidate(Scene(), 0, 2), candidate(Scene(), 1, 3))


def test_the_lane_ends_when_every_destination_has_answered() -> None:
    alone = two_transfers()
    said = alone.step(0)
    assert [(shard, item.version) for shard, item in said] == [(2, 1), (3, 1)]
    assert alone.step(1, (2, lanes.CreditsResponse(1, ()))) == []
    assert not alone.has_ended()
    assert alone.draft.entries == []
    alone.step(2, (3, lanes.CreditsResponse(1, ())))
    assert alone.has_ended()
    assert alone.lane.wake_ms is None
    assert (len(alone.draft.entries), alone.draft.transfer_count) == (2, 2)


def test_messages_are_repeated_only_to_shards_that_have_not_answered() -> None:
    alone = two_transfers()
    said = alone.step(0)
    alone.step(1, (2, lanes.CreditsResponse(1, ())))
    assert alone.lane.wake_ms == RESEND_MS
    assert alone.step(RESEND_MS - 1) == []
    assert alone.step(RESEND_MS) == said[1:]


def test_after_a_refusal_every_shard_of_the_old_plan_gets_the_new_one() -> None:
    alone = two_transfers()
    alone.step(0)
    refusal = lanes.CreditsResponse(1, (lanes.RefusedCredit(0, ShardKey(0x12)),))
    said = alone.step(1, (2, refusal))
    assert said == [(2, lanes.Credits(2, ())), (3, lanes.Credits(2, ()))]
    assert alone.step(2, (2, refusal), (3, lanes.CreditsResponse(1, ()))) == []
    assert not alone.has_ended()
    alone.step(3, (2, lanes.CreditsResponse(2, ())), (3, lanes.CreditsResponse(2, ())))
    assert alone.has_ended()
    assert alone.draft.entries == []
    (call,) = alone.work.learned.values()
    assert (call.transaction.nonce, call.frame_key, call.runs_code) == (0, 0x12, True)
    assert alone.scene.working.changes() == {}


def under_key(key: int, home: int) -> Alone:
    transfer = Scene().transaction(recipient(1, home=home), value=1, from_key=0, to_key=key)
    return Alone(Candidate(transfer, ShardKey(key)))


@pytest.mark.parametrize(("key", "home", "asked"), [(2, 3, [2, 3]), (4, 3, [3]), (2, 0, [2])])
def test_a_transfer_under_a_key_waits_for_the_home_of_its_payee(key, home, asked) -> None:
    alone = under_key(key, home)
    credit = lanes.SentCredit(recipient(1, home=home), key, to_amount(1))
    assert alone.step(0) == [(shard, lanes.Credits(1, (credit,))) for shard in asked]
    for shard in asked:
        assert not alone.has_ended()
        alone.step(1, (shard, lanes.CreditsResponse(1, ())))
    assert alone.draft.transfer_count == 1


def test_a_shard_that_is_the_home_of_a_contract_sends_no_money_to_its_other_keys() -> None:
    alone = under_key(2, 0)
    alone.scene.contract(recipient(1, home=0), COUNTER)
    assert alone.step(0) == []
    (call,) = alone.work.learned.values()
    assert (call.frame_key, call.runs_code, alone.draft.entries) == (0, True, [])


def test_a_home_refuses_only_questions_about_contracts_and_takes_no_money() -> None:
    alone, user, contract = Alone(), recipient(1, home=0), recipient(2, home=0)
    alone.scene.contract(contract, COUNTER)
    asked = [lanes.SentCredit(each, 2, to_amount(1)) for each in (user, contract)]
    answer = lanes.CreditsResponse(1, (lanes.RefusedCredit(1, ShardKey(0)),))
    assert alone.step(0, (3, lanes.Credits(1, tuple(asked)))) == [(3, answer)]
    assert alone.draft.legs.credits == ()


def test_repeated_answers_have_no_effect() -> None:
    alone = two_transfers()
    alone.step(0)
    answers = [(2, lanes.CreditsResponse(1, ())), (3, lanes.CreditsResponse(1, ()))]
    alone.step(1, *answers, *answers)
    balance = alone.scene.entry(SENDER).balance
    assert alone.step(2, *answers) == []
    assert len(alone.draft.entries) == 2
    assert alone.scene.entry(SENDER).balance == balance


def test_a_shard_without_transfers_ends_at_once_but_still_accepts_credits() -> None:
    alone = Alone()
    assert alone.step(0) == []
    assert alone.has_ended()
    credit = lanes.SentCredit(recipient(5), ShardKey(0), to_amount(3))
    assert alone.step(1, (3, lanes.Credits(1, (credit,)))) == [(3, lanes.CreditsResponse(1, ()))]
    assert alone.draft.credits == {3: (Credit(recipient(5), ShardKey(0), Wei(3)),)}


def test_an_earlier_version_does_not_replace_a_later_one() -> None:
    alone = Alone()
    first, second = lanes.SentCredit(recipient(5), ShardKey(0), to_amount(3)), lanes.Credits(2, ())
    alone.step(0, (3, lanes.Credits(1, (first,))), (3, second))
    assert alone.step(1, (3, lanes.Credits(1, (first,)))) == []
    assert alone.step(2, (3, second)) == [(3, lanes.CreditsResponse(2, ()))]
    assert alone.draft.credits == {3: ()}


@pytest.mark.parametrize(
    ("code", "shard_key", "refused"),
    [
        (b"", 0, ()),
        (b"\0", 0, (lanes.RefusedCredit(0, ShardKey(0)),)),
        (b"", 4, (lanes.RefusedCredit(0, ShardKey(4)),)),
        (b"\0", 2, (lanes.RefusedCredit(0, ShardKey(2)),)),
    ],
    ids=["a user", "a contract", "a user of another key", "a contract elsewhere"],
)
def test_a_destination_refuses_money_for_contracts_and_for_accounts_elsewhere(
    code: bytes, shard_key: int, refused: tuple[lanes.RefusedCredit, ...]
) -> None:
    alone = Alone()
    alone.scene.state.put(recipient(5), 1, code=code, shard_key=shard_key)
    credit = lanes.SentCredit(recipient(5), ShardKey(0), to_amount(3))
    (answer,) = alone.step(0, (3, lanes.Credits(1, (credit,))))
    assert answer == (3, lanes.CreditsResponse(1, refused))


def test_a_new_account_gets_one_key_even_if_credits_name_several() -> None:
    alone, away = Alone(), recipient(5, home=1)
    first, second = (lanes.SentCredit(away, ShardKey(key), to_amount(3)) for key in (4, 8))
    (taken,) = alone.step(0, (3, lanes.Credits(1, (first,))))
    (refused,) = alone.step(1, (2, lanes.Credits(1, (second,))))
    assert taken == (3, lanes.CreditsResponse(1, ()))
    assert refused == (2, lanes.CreditsResponse(1, (lanes.RefusedCredit(0, ShardKey(4)),)))
    assert alone.step(2, (3, lanes.Credits(1, (first,)))) == [taken]


def create_elsewhere(shards: FourShards) -> None:
    """Alice creates ELSEWHERE in her shard."""
    nonce = nonce_for_home(ALICE.recipient, 2)
    before = [transfer(each, BOB.recipient) for each in range(nonce)]
    create = sign(ALICE, nonce, None, data=storing(1))
    assert shards.run(*before, create).done(create).receipt.contract == ELSEWHERE
