"""The pool: which transactions it admits, in which order it returns them, and which ones it evicts."""

from collections import Counter
from collections.abc import Iterable
from contextlib import nullcontext
from unittest.mock import Mock

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule
from msgspec.structs import replace

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Rejected
from quarkparsec.limits import (
    FREE_REPLACEMENTS_MAX,
)
from quarkparsec.operator_limits import DEFAULT_LIMITS, Limits
from quarkparsec.shard.candidate import HEAVY_GAS_MIN, Candidate, Stage
from quarkparsec.shard.txpool.pool import HEAVY_CANDIDATES_MAX, Pool
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.rules import AdmissionRules, rules_of
from quarkparsec.state.account import Account
from quarkparsec.types import Epoch, Gas, Nonce, Recipient, ShardId, ShardKey, Wei
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.epoch import Work
from tests.chain.genesis_text import text
from tests.shard.txpool.senders import (
    ALICE,
    BOB,
    CAROL,
    COINBASE,
    FREE_RULES,
    KEY,
    RICH,
    RULES,
    add,
    signed,
)

DELEGATED = Account(Nonce(0), RICH, EMPTY_TRIE_ROOT, keccak(b"\xef\1\0" + CAROL), KEY)


def chosen(pool: Pool, base_fee: int = 1, count_max: int = 100) -> list[tuple[Recipient, int]]:
    return [
        (Recipient(candidate.sender), candidate.nonce)
        for candidate in pool.candidates(Wei(base_fee), count_max)
    ]


def test_candidates_are_ordered_by_tip_and_each_sender_by_nonce() -> None:
    pool = Pool(RULES)
    add(pool, signed(ALICE, 0, price=10))
    add(pool, signed(ALICE, 1, price=90))
    add(pool, signed(BOB, 0, price=50))
    assert chosen(pool) == [(BOB, 0), (ALICE, 0), (ALICE, 1)]


def test_new_rules_drop_what_they_dont_admit_and_the_later_nonces_wait() -> None:
    pool = Pool(RULES)
    first, large, last = signed(ALICE, 0), signed(ALICE, 1, gas_limit=800_000), signed(ALICE, 2)
    for each in (first, large, last):
        add(pool, each)
    label = _found(pool, first).label
    pool.change_rules(RULES._replace(transaction_gas_limit=Gas(700_000), coinbase=BOB))
    assert (chosen(pool), pool.is_queued(_found(pool, last))) == ([(ALICE, 0)], True)
    assert "(cap: 700000, tx: 800000), since the rules" in pool.refusals.find(large.hash).reason
    assert _found(pool, first).label != label  # it pays the coinbase now


def test_a_transaction_is_queued_if_a_nonce_or_money_is_missing() -> None:
    pool = Pool(RULES)
    later, gapped = signed(ALICE, 0), signed(ALICE, 2)
    for each in (later, gapped):
        add(pool, each)
    assert [pool.is_queued(_found(pool, each)) for each in (later, gapped)] == [False, True]
    add(pool, signed(ALICE, 1))
    assert not pool.is_queued(_found(pool, gapped))
    pool.update(ALICE, Nonce(0), Wei(_found(pool, later).cost))
    assert [pool.is_queued(_found(pool, each)) for each in (later, gapped)] == [False, True]


def _found(pool: Pool, transaction: Transaction) -> Pooled:
    item = pool.find(transaction.hash)
    assert item is not None
    return item


def test_the_earlier_arrival_is_first_among_equal_tips() -> None:
    pool = Pool(RULES)
    for sender in (CAROL, ALICE, BOB):
        add(pool, signed(sender))
    assert chosen(pool) == [(CAROL, 0), (ALICE, 0), (BOB, 0)]


@pytest.mark.parametrize(("tip", "place"), [(100, 3), (99, 10)])
def test_a_flood_of_one_contract_does_not_delay_a_call_of_another(tip: int, place: int) -> None:
    pool = Pool(RULES)
    for nonce in range(10):
        add(pool, signed(ALICE, nonce, gas_limit=200_000))
    add(pool, replace(signed(CAROL, tip=tip, gas_limit=200_000), to=ALICE))
    order = [each.transaction for each in pool.candidates(Wei(0), 48)]
    assert order.pop(place).sender == CAROL
    assert [each.nonce for each in order] == list(range(10))


def test_the_tip_is_what_the_fee_cap_leaves_above_the_base_fee() -> None:
    pool = Pool(RULES)
    add(pool, signed(ALICE, price=100, tip=90))
    add(pool, signed(BOB, price=120, tip=30))
    assert chosen(pool, base_fee=95) == [(BOB, 0), (ALICE, 0)]


def test_an_underpriced_transaction_waits_with_its_successors() -> None:
    pool = Pool(RULES)
    add(pool, signed(ALICE, 0, price=10))
    add(pool, signed(ALICE, 1, price=1_000))
    assert chosen(pool, base_fee=11) == []
    assert pool.work(Wei(11)) == Work.PATIENT
    assert pool.work(Wei(10)) == Work.READY


def test_the_missing_transaction_closes_a_gap() -> None:
    pool = Pool(RULES)
    add(pool, signed(nonce=1))
    assert chosen(pool) == []
    assert pool.work(Wei(1)) == Work.NONE
    assert pool.pending_nonce(ALICE) == 0
    add(pool, signed(nonce=0))
    assert chosen(pool) == [(ALICE, 0), (ALICE, 1)]
    assert pool.pending_nonce(ALICE) == 2


@pytest.mark.parametrize(
    ("transaction", "reason"),
    [
        (signed(chain_id=8), "invalid chain id for signer"),
        (signed(gas_limit=1_000_001), "exceeds block gas limit"),
        (signed(gas_limit=900_001), "transaction gas limit too high (cap: 900000, tx: 900001)"),
        (signed(gas_limit=20_999), "intrinsic gas too low"),
        (signed(gas_limit=22_000, data=b"\1" * 50), "insufficient gas for floor data gas cost"),
        (signed(nonce=4), "nonce too low: next nonce 5, tx nonce 4"),
        (signed(nonce=5, value=RICH), "insufficient funds for gas * price + value"),
    ],
)
def test_refusals_use_geths_messages(transaction: Transaction, reason: str) -> None:
    with pytest.raises(Rejected) as refusal:
        add(Pool(RULES), transaction, nonce=5)
    assert str(refusal.value).startswith(reason)


def test_the_same_transaction_is_already_known() -> None:
    pool = Pool(RULES)
    add(pool, signed())
    with pytest.raises(Rejected, match=r"^already known$"):
        add(pool, signed())


@pytest.mark.parametrize(("price", "tip"), [(109, 110), (110, 109), (100, 100)])
def test_a_replacement_must_raise_fee_cap_and_tip_by_a_tenth(price: int, tip: int) -> None:
    pool = Pool(RULES)
    add(pool, signed(price=100, tip=100))
    with pytest.raises(Rejected, match=r"^replacement transaction underpriced$"):
        add(pool, signed(price=price, tip=tip, value=1))
    add(pool, signed(price=110, tip=110, value=1))
    assert len(pool) == 1
    assert pool.candidates(Wei(1), 9)[0].candidate.transaction.value == 1


def test_where_gas_is_free_an_account_without_ether_replaces_a_limited_number_of_times() -> None:
    pool = Pool(FREE_RULES)
    versions = [signed(price=0, gas_limit=21_000 + n) for n in range(FREE_REPLACEMENTS_MAX + 2)]
    for transaction in versions[:-1]:
        add(pool, transaction, balance=0)
        assert [each.transaction for each in pool] == [transaction]
    with pytest.raises(Rejected, match="underpriced: after 16 replacements"):
        add(pool, versions[-1], balance=0)
    pool.update(ALICE, Nonce(0), RICH)
    add(pool, signed(price=1))
    with pytest.raises(Rejected, match="underpriced: after 16 replacements"):
        add(pool, signed(price=1, value=1))


def test_sending_a_cancelled_transaction_again_does_not_undo_its_free_replacement() -> None:
    pool, cancelled = Pool(FREE_RULES), signed(price=0, gas_limit=50_000)
    add(pool, cancelled)
    add(pool, signed(price=0))
    with pytest.raises(Rejected, match="underpriced: it has been replaced itself"):
        add(pool, cancelled)


@pytest.mark.parametrize(
    ("base_fee", "held", "offered", "is_taken"),
    [
        (0, (0, 0), (0, 0), True),
        (0, (100, 50), (100, 50), True),
        (0, (100, 50), (99, 50), False),
        (0, (100, 50), (100, 49), False),
        (7, (0, 0), (0, 0), False),
    ],
)
def test_only_a_chain_with_free_gas_takes_a_replacement_at_the_same_price(
    base_fee: int, held: tuple[int, int], offered: tuple[int, int], is_taken: bool
) -> None:
    pool = Pool(rules_of(parse_genesis(text(chain_id=7, base_fee=base_fee))))
    add(pool, signed(ALICE, 0, *held))
    with nullcontext() if is_taken else pytest.raises(Rejected, match=r"underpriced$"):
        add(pool, signed(ALICE, 0, *offered, value=1))


def test_an_account_must_be_able_to_pay_for_all_its_pending_transactions() -> None:
    pool = Pool(RULES)
    one = 21_000 * 100
    add(pool, signed(nonce=0), balance=2 * one - 1)
    with pytest.raises(Rejected, match=f"queued cost {one}, tx cost {one}, overshot 1"):
        add(pool, signed(nonce=1), balance=2 * one - 1)


def test_a_commit_drops_stale_transactions_and_those_without_funds() -> None:
    pool = Pool(RULES)
    for nonce in range(3):
        add(pool, signed(nonce=nonce))
    pool.update(ALICE, Nonce(2), Wei(0))
    assert chosen(pool) == []
    assert len(pool) == 0
    add(pool, signed(nonce=3), nonce=2)
    pool.update(ALICE, Nonce(3), RICH)
    assert chosen(pool) == [(ALICE, 3)]


def test_a_transaction_that_a_commit_drops_keeps_its_reason() -> None:
    pool = Pool(RULES)
    ran, late, dear = (signed(ALICE, nonce) for nonce in range(3))
    for transaction in (ran, late, dear):
        add(pool, transaction)
    pool.update(ALICE, Nonce(2), Wei(0), lambda transaction: transaction is ran)
    assert pool.refusals.find(ran.hash) is None
    for transaction, reason in ((late, "nonce too low"), (dear, "insufficient funds")):
        refusal = pool.refusals.find(transaction.hash)
        assert refusal is not None
        assert refusal.reason.startswith(reason)


def test_an_invalid_transaction_is_dropped_and_its_successors_wait() -> None:
    pool = Pool(RULES)
    for nonce in range(3):
        add(pool, signed(nonce=nonce))
    pool.drop(signed(nonce=1).hash)
    assert chosen(pool) == [(ALICE, 0)]
    add(pool, signed(nonce=1, value=7))
    assert chosen(pool) == [(ALICE, 0), (ALICE, 1), (ALICE, 2)]


def test_old_transactions_expire() -> None:
    pool = Pool(RULES)
    add(pool, signed(ALICE), now_ms=1)
    add(pool, signed(BOB), now_ms=2)
    pool.expire(1 + DEFAULT_LIMITS.pool_lifetime_ms)
    assert chosen(pool) == [(BOB, 0)]


def test_only_the_queued_transactions_of_one_account_are_limited() -> None:
    pool = Pool(RULES)
    for nonce in range(5_000):
        add(pool, signed(nonce=nonce))
    assert (len(pool), pool.count_queued()) == (5_000, 0)
    for nonce in range(DEFAULT_LIMITS.account_queued):
        add(pool, signed(BOB, nonce=2 + nonce))
    with pytest.raises(Rejected, match="account limit exceeded"):
        add(pool, signed(BOB, nonce=2 + DEFAULT_LIMITS.account_queued))


def test_a_full_pool_evicts_from_the_account_with_the_most_transactions() -> None:
    pool = Pool(RULES, Limits(pool_transactions=40))
    for nonce in range(40):
        add(pool, signed(ALICE, nonce, price=1_000))
    add(pool, signed(BOB, price=1))
    assert len(pool) == 40
    assert (ALICE, 39) not in chosen(pool)
    assert (BOB, 0) in chosen(pool)


def test_a_full_pool_of_small_accounts_only_admits_a_higher_price() -> None:
    pool = Pool(RULES, Limits(pool_transactions=2))
    add(pool, signed(ALICE, price=20))
    add(pool, signed(BOB, price=30))
    with pytest.raises(Rejected, match=r"^transaction underpriced; .*globalslots is 2$"):
        add(pool, signed(CAROL, price=20))
    add(pool, signed(CAROL, price=21))
    assert chosen(pool) == [(BOB, 0), (CAROL, 0)]


def test_a_sender_that_returns_to_a_full_pool_is_ranked_by_its_new_price() -> None:
    pool = Pool(RULES, Limits(pool_transactions=2))
    add(pool, signed(ALICE, price=20))
    add(pool, signed(BOB, price=30))
    with pytest.raises(Rejected, match="underpriced"):
        add(pool, signed(CAROL, price=10))
    pool.update(ALICE, Nonce(1), RICH)
    add(pool, signed(ALICE, price=90))
    add(pool, signed(CAROL, price=50))
    assert chosen(pool) == [(ALICE, 0), (CAROL, 0)]


def add_delegated(pool: Pool, sender: Recipient, nonces: Iterable[int]) -> None:
    for nonce in nonces:
        pool.add(Candidate(signed(sender, nonce, price=9_999), KEY), DELEGATED, 0, Epoch(1))


def test_an_account_with_a_delegation_uses_free_room_until_it_is_drained() -> None:
    pool = Pool(RULES)
    add_delegated(pool, ALICE, range(100))
    assert len(chosen(pool)) == 100
    pool.follow({ALICE: DELEGATED._replace(balance=Wei(0))}, ())
    assert len(pool) == 0


def test_an_account_with_a_delegation_pushes_out_one_transaction_whatever_it_offers() -> None:
    pool = Pool(RULES, Limits(pool_transactions=40))
    for nonce in range(40):
        add(pool, signed(BOB, nonce, price=1))
    add_delegated(pool, ALICE, [0])
    with pytest.raises(Rejected, match="txpool is full: an account with a delegation"):
        add_delegated(pool, ALICE, [1])
    assert Counter(sender for sender, _ in chosen(pool)) == {ALICE: 1, BOB: 39}


@pytest.mark.parametrize("delegates_later", [False, True])
def test_all_but_the_first_transaction_of_a_delegated_account_give_way_to_cheaper_ones(
    delegates_later: bool,
) -> None:
    pool = Pool(RULES, Limits(pool_transactions=40))
    if delegates_later:
        for nonce in range(10):
            add(pool, signed(ALICE, nonce, price=9_999))
        pool.follow({ALICE: DELEGATED}, ())
    else:
        add_delegated(pool, ALICE, range(10))
    for nonce in range(39):
        add(pool, signed(BOB, nonce, price=1))
    add(pool, signed(CAROL, price=1))
    assert Counter(sender for sender, _ in chosen(pool)) == {ALICE: 1, BOB: 38, CAROL: 1}


def test_accounts_with_delegations_share_the_room_of_a_full_pool() -> None:
    pool = Pool(RULES, Limits(pool_transactions=10))
    add_delegated(pool, ALICE, range(10))
    add_delegated(pool, BOB, range(5))
    with pytest.raises(Rejected, match="txpool is full"):
        add_delegated(pool, BOB, [5])
    assert Counter(sender for sender, _ in chosen(pool)) == {ALICE: 5, BOB: 5}


def test_transactions_behind_a_gap_are_evicted_first_and_refused_when_full() -> None:
    pool = Pool(RULES, Limits(pool_transactions=2))
    add(pool, signed(ALICE, nonce=5, price=1_000))
    add(pool, signed(BOB, price=1))
    with pytest.raises(Rejected, match=r"^txpool is full; .*globalslots is 2$"):
        add(pool, signed(CAROL, nonce=3, price=9_999))
    add(pool, signed(CAROL, price=1))
    assert chosen(pool) == [(BOB, 0), (CAROL, 0)]


def test_the_pools_size_in_bytes_is_limited() -> None:
    pool = Pool(RULES, Limits(pool_bytes=1_000))
    add(pool, signed(ALICE, data=b"\0" * 800, gas_limit=100_000, price=5))
    with pytest.raises(Rejected, match="underpriced"):
        add(pool, signed(BOB, data=b"\0" * 800, gas_limit=100_000, price=5))
    assert pool.size_bytes <= 1_000


def test_a_transfer_that_turned_out_to_be_a_call_keeps_its_position() -> None:
    pool = Pool(RULES)
    first, call, after = (signed(nonce=nonce) for nonce in range(3))
    for transaction in (first, call, after):
        add(pool, transaction)
    account = Account(Nonce(1), RICH, EMPTY_TRIE_ROOT, EMPTY_HASH, KEY)
    unknown = signed(nonce=9)
    learned = [Candidate(each, ShardKey(9), runs_code=True) for each in (call, unknown)]
    pool.follow({ALICE: account}, (), learned)
    waiting = pool.candidates(Wei(1), 9)
    assert [each.candidate for each in waiting] == [
        Candidate(call, ShardKey(9), runs_code=True),
        Candidate(after, KEY),
    ]
    assert [each.label.is_whole for each in waiting] == [True, False]
    found = pool.find(call.hash)
    assert found is not None
    assert found.entry.frame_key == 9


def test_a_transaction_with_abandoned_runs_comes_after_others_at_the_same_price() -> None:
    pool = Pool(RULES)
    vain, patient = signed(ALICE), signed(BOB)
    for transaction in (vain, patient):
        add(pool, transaction)
    known = Candidate(vain, KEY, needs=(Need(CAROL, KEY),), misses=1)
    pool.follow({}, (), [known])
    assert chosen(pool) == [(BOB, 0), (ALICE, 0)]
    assert _found(pool, vain).candidate == known


def test_many_expensive_heavy_transactions_do_not_keep_a_light_one_out() -> None:
    gas_limit = Gas(HEAVY_GAS_MIN)
    pool = Pool(AdmissionRules(7, "prague", gas_limit, gas_limit, COINBASE))
    for number in range(HEAVY_CANDIDATES_MAX + 5):
        hog = Recipient(number.to_bytes(20, "big"))
        add(pool, signed(hog, price=900, gas_limit=HEAVY_GAS_MIN))
        add(pool, signed(hog, 1, price=900))
    add(pool, signed(CAROL, price=5))
    candidates = chosen(pool, count_max=1_000)
    assert len(candidates) == 2 * HEAVY_CANDIDATES_MAX + 1
    assert candidates[-1] == (CAROL, 0)


def test_the_most_urgent_transaction_decides_how_urgent_the_work_is() -> None:
    pool = Pool(AdmissionRules(7, "prague", Gas(HEAVY_GAS_MIN), Gas(HEAVY_GAS_MIN), COINBASE))
    assert pool.work(Wei(1)) == Work.NONE
    heavy = signed(ALICE, gas_limit=HEAVY_GAS_MIN, price=5)
    light = signed(BOB, price=5)
    for transaction, work in ((heavy, Work.HEAVY), (light, Work.READY)):
        add(pool, transaction)
        assert pool.work_of(transaction.sender, Wei(1)) == work
        assert pool.work(Wei(1)) == work
    assert pool.work(Wei(6)) == Work.PATIENT
    pool.follow({}, (), (), {light.hash})
    assert pool.work_of(BOB, Wei(1)) == Work.STUCK
    pool.follow({}, (), ())
    assert pool.work_of(BOB, Wei(1)) == Work.READY


def with_a_hog(count: int) -> Pool:
    """A pool with so many heavy transactions of Alice that pay well. The first one needs a turn."""
    pool = Pool(AdmissionRules(7, "prague", Gas(HEAVY_GAS_MIN), Gas(HEAVY_GAS_MIN), COINBASE))
    sent = [signed(ALICE, nonce, gas_limit=HEAVY_GAS_MIN, price=900) for nonce in range(count)]
    for each in sent:
        add(pool, each)
    pool.follow({}, (), [Candidate(sent[0], KEY, stage=Stage.NEEDS_TURN)])
    return pool


def test_the_tip_of_a_sender_that_waits_for_a_turn_keeps_nobody_out() -> None:
    pool = with_a_hog(HEAVY_CANDIDATES_MAX)
    add(pool, signed(BOB, gas_limit=HEAVY_GAS_MIN, price=5))
    assert chosen(pool, count_max=1_000) == [
        (ALICE, 0),  # lane 1 only lines it up
        (BOB, 0),
        *[(ALICE, nonce) for nonce in range(1, HEAVY_CANDIDATES_MAX)],
    ]


@pytest.mark.parametrize(("gas_limit", "work"), [(100_000, Work.HEAVY), (21_000, Work.READY)])
def test_a_replacement_needs_a_turn_too_unless_it_is_a_payment(gas_limit: int, work: Work) -> None:
    pool = with_a_hog(1)
    add(pool, signed(ALICE, gas_limit=gas_limit, price=2_000))
    assert pool.work(Wei(1)) == work


class PoolMachine(RuleBasedStateMachine):
    """The limits always hold, and executable transactions have consecutive nonces."""

    def __init__(self) -> None:
        super().__init__()
        self.pool = Pool(RULES, Limits(pool_transactions=24, pool_bytes=4_000))
        self.accounts = dict.fromkeys((ALICE, BOB, CAROL), (0, 50 * 21_000 * 100))

    @rule(
        sender=st.sampled_from((ALICE, BOB, CAROL)),
        ahead=st.integers(0, 30),
        price=st.integers(1, 300),
        value=st.integers(0, 10**7),
    )
    def arrive(self, sender: Recipient, ahead: int, price: int, value: int) -> None:
        nonce, balance = self.accounts[sender]
        transaction = signed(sender, nonce + ahead, price, value=value)
        before = len(self.pool)
        try:
            add(self.pool, transaction, nonce, balance)
        except Rejected:
            assert len(self.pool) <= before
        else:
            assert self.pool.find(transaction.hash) is not None

    @precondition(lambda self: len(self.pool) > 0)
    @rule(count=st.integers(1, 8), balance=st.integers(0, 60 * 21_000 * 100))
    def commit(self, count: int, balance: int) -> None:
        for sender, nonce in chosen(self.pool, count_max=count):
            self.accounts[sender] = nonce + 1, balance
            self.pool.update(sender, Nonce(nonce + 1), Wei(balance))

    @precondition(lambda self: len(self.pool.candidates(Wei(1), 1)) > 0)
    @rule()
    def find_invalid(self) -> None:
        self.pool.drop(self.pool.candidates(Wei(1), 1)[0].hash)

    @invariant()
    def is_within_bounds(self) -> None:
        assert len(self.pool) <= 24
        assert 0 <= self.pool.size_bytes <= 4_000

    @invariant()
    def executable_nonces_have_no_gap_and_are_payable(self) -> None:
        candidates = self.pool.candidates(Wei(0), 1_000)
        for sender, (nonce, balance) in self.accounts.items():
            mine = [each.candidate.transaction for each in candidates if each.sender == sender]
            assert [each.nonce for each in mine] == list(range(nonce, nonce + len(mine)))
            assert (
                sum(each.gas_limit * each.max_fee_per_gas + each.value for each in mine) <= balance
            )
            assert self.pool.pending_nonce(sender) in (None, nonce + len(mine))


TestPoolMachine = PoolMachine.TestCase


# --- splits


def test_a_split_takes_out_the_other_halfs_transactions_in_nonce_order() -> None:
    """On shard 0 of two. Alice's home is shard 1, Bob's is shard 0."""
    pool = Pool(RULES)
    replaced = signed(nonce=0, price=100)
    for transaction in (replaced, *(signed(nonce=nonce) for nonce in range(1, 400))):
        add(pool, transaction)
    raised = signed(nonce=0, price=200)
    add(pool, raised)
    add(pool, signed(nonce=500))
    add(pool, signed(BOB))
    given = pool.take_other_half(ShardId(0), 2)
    assert [each.transaction.nonce for each in given] == [*range(400), 500]
    assert given[0].transaction == raised
    assert [item.transaction.sender for item in pool] == [BOB]
    assert pool.size_bytes == len(signed(BOB).raw)


def test_a_slow_block_is_offered_as_many_heavy_transactions_as_the_quick_ones_in_its_time() -> (
    None
):
    pool = Pool(RULES)
    for nonce in range(400):
        add(pool, signed(nonce=nonce, gas_limit=500_000))
    offered = [len(pool.candidates(Wei(1), 1_000, pace_ms)) for pace_ms in (20, 100)]
    assert offered == [64, 300]


def test_transactions_from_an_earlier_pool_are_sorted_once_and_not_for_each(monkeypatch) -> None:
    sort = Mock(wraps=sorted)
    monkeypatch.setattr(f"{Pool.__module__}.sorted", sort, raising=False)
    pool = Pool(RULES)
    for nonce in range(50):
        pool.expire(100)  # as a shard does before each admission
        add(pool, transaction := signed(nonce=nonce), now_ms=100)
        pool.note_past(transaction.hash, 50 - nonce, ())
    pool.expire(10 + DEFAULT_LIMITS.pool_lifetime_ms)
    assert (len(pool), sort.call_count) == (40, 1)


def test_a_transaction_from_an_earlier_pool_keeps_its_age() -> None:
    pool, older = Pool(RULES), signed(BOB)
    add(pool, signed(ALICE), now_ms=10)
    add(pool, older, now_ms=11)
    pool.note_past(older.hash, 1, ())
    pool.expire(1 + DEFAULT_LIMITS.pool_lifetime_ms)
    assert chosen(pool) == [(ALICE, 0)]


@pytest.mark.parametrize(
    ("first", "base_fee", "lowest"),
    [("0x3b9aca00", 10**9, 10**6), ("0x3b9aca00", 10**6, 10**6), ("0x7", 7, 7), ("0x7", 9, 9)],
)
def test_a_price_to_which_the_base_fee_can_never_fall_is_refused(first, base_fee, lowest) -> None:
    rules = rules_of(parse_genesis(text(base_fee=first)), None, base_fee)
    pool = Pool(RULES._replace(least_base_fee=rules.least_base_fee))
    with pytest.raises(Rejected, match=f"underpriced.* lowest base fee, {lowest}$"):
        add(pool, signed(price=lowest - 1))
    add(pool, signed(price=lowest))
    pool.change_rules(pool.rules._replace(least_base_fee=lowest + 1))
    assert not pool
