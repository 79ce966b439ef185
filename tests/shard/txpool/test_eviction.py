"""The pool admits, replaces, promotes and evicts as a plain model of geth's rules does.

The model keeps only a list, and scans it for every question. It leaves geth where the manual says so: a pending
transaction needs money for all before it, a full pool is fair before it compares prices, and no fee cap makes up for
a lower tip. QUARKPARSEC_POOL_SEEDS sets the number of sequences.
"""

from collections import Counter
from heapq import heapify
from random import Random
from unittest.mock import Mock

import pytest

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import Rejected
from quarkparsec.operator_limits import Limits
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool import eviction, rules
from quarkparsec.shard.txpool import pool as pool_module
from quarkparsec.shard.txpool.account_queue import AccountQueue
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.state.account import Account
from tests.plants import Symptom, expect
from tests.serializability.violation import require
from tests.settings import amount
from tests.shard.txpool.senders import ALICE, BOB, CAROL, KEY, RICH, RULES, signed

SEEDS = range(amount("POOL_SEEDS", 200, quick=20))
SENDERS = [bytes([number]) * 20 for number in range(1, 8)]
UNIT = 21_000 * 100


def offer(pool, transaction, base_fee=0, nonce=0, balance=RICH):
    """Why the pool refuses `transaction`, without the details; "" if it admits it."""
    account = Account(nonce, balance, EMPTY_TRIE_ROOT, EMPTY_HASH, KEY)
    try:
        pool.add(Candidate(transaction, KEY), account, 0, 1, base_fee)
    except Rejected as refusal:
        return str(refusal).split(";")[0].split(":")[0]
    return ""


def cost_of(*transactions):
    return sum(each.gas_limit * each.max_fee_per_gas + each.value for each in transactions)


class Model:
    def __init__(self, limits):
        self.limits, self.base_fee, self.waiting = limits, 50, []
        self.nonces, self.balances = dict.fromkeys(SENDERS, 0), dict.fromkeys(SENDERS, 12 * UNIT)
        self.seen = Counter()

    def of(self, sender):
        own = (each for each in self.waiting if each.sender == sender)
        return sorted(own, key=lambda each: each.nonce)

    def pending(self, sender):
        found = []
        for each in self.of(sender):
            is_next = each.nonce == self.nonces[sender] + len(found)
            if not is_next or cost_of(*found, each) > self.balances[sender]:
                break
            found.append(each)
        return found

    def queued(self, sender):
        return self.of(sender)[len(self.pending(sender)) :]

    def waits_for_money(self, sender):
        return any(each.nonce == self.pending_nonce(sender) for each in self.of(sender))

    def pending_nonce(self, sender):
        return self.nonces[sender] + len(self.pending(sender))

    def price(self, transaction):
        fee_cap, tip = transaction.max_fee_per_gas, transaction.max_priority_fee_per_gas
        return min(fee_cap, self.base_fee + tip), fee_cap, tip

    def offer(self, new):
        sender, next_nonce = new.sender, self.pending_nonce(new.sender)
        held = next((each for each in self.of(sender) if each.nonce == new.nonce), None)
        others = [each for each in self.pending(sender) if each is not held]
        if new == held:
            return "already known"
        if new.nonce < self.nonces[sender]:
            return "nonce too low"
        if held and not _is_bumped(held, new):
            return "replacement transaction underpriced"
        if cost_of(new, *others * (new.nonce <= next_nonce)) > self.balances[sender]:
            return "insufficient funds for gas * price + value"
        if held:
            self.waiting.remove(held)
        elif len(self.waiting) == self.limits.pool_transactions:
            refusal = "txpool is full" if new.nonce > next_nonce else self._evict_for(new)
            if refusal:
                return refusal
        self.waiting.append(new)
        is_freed = held and new.nonce < next_nonce < self.pending_nonce(sender)
        self.seen["a replacement frees money"] += bool(is_freed)
        return ""

    def _evict_for(self, new):
        """A sender below its guarantee tries the other accounts first, if its own transaction would be the first to
        go."""
        others = [each for each in SENDERS if each != new.sender]
        is_spared = len(self.of(new.sender)) < self.limits.account_guaranteed
        if is_spared and self._first(SENDERS).sender == new.sender and any(map(self.of, others)):
            refusal = self._evict_from(self._first(others), new)
            self.seen["spared"] += not refusal
            if not (refusal and self.queued(new.sender)):
                return refusal
        return self._evict_from(self._first(SENDERS), new)

    def _first(self, senders):
        def excess(sender):
            return max(0, len(self.of(sender)) - self.limits.account_guaranteed)

        def rank(each):
            standing = not self.queued(each.sender), -excess(each.sender)
            return standing, self.price(each), -each.nonce, -self.waiting.index(each)

        tails = [self.of(each)[-1] for each in senders if self.queued(each) or excess(each)]
        return min(tails or [each for each in self.waiting if each.sender in senders], key=rank)

    def _evict_from(self, first, new):
        own = self.of(first.sender)
        if self.queued(first.sender):
            reason, gone = "queued", first
        elif first.sender == new.sender:
            return "txpool is full"
        elif len(own) > max(self.limits.account_guaranteed, len(self.of(new.sender)) + 1):
            reason, gone = "too many", first
        elif self.price(new) <= self.price(first):
            return "transaction underpriced"
        elif self.price(new) > self.price(own[-1]):
            reason, gone = "outbid", own[-1]
        else:
            reason, gone = "outbid before a better one", first
        self.seen[reason] += 1
        self.waiting.remove(gone)
        return ""

    def commit(self, sender, nonce, balance):
        """geth drops what an account can't pay for alone. Here that is looked for once a pending one lacks money."""
        kept = [each for each in self.pending(sender) if each.nonce >= nonce]
        limit = balance if cost_of(*kept) > balance else float("inf")
        for each in self.of(sender):
            if each.nonce < nonce or cost_of(each) > limit:
                self.waiting.remove(each)
        self.nonces[sender], self.balances[sender] = nonce, balance


def _is_bumped(held, new):
    names = "max_fee_per_gas", "max_priority_fee_per_gas"
    prices = [(getattr(held, name), getattr(new, name)) for name in names]
    return all(now > was and now >= was * 110 // 100 for was, now in prices)


def draw(dice, model):
    """A transaction that is next, leaves a gap, or comes close to replacing another."""
    lacking = [each for each in SENDERS if model.waits_for_money(each)]
    sender = dice.choice(lacking if lacking and dice.random() < 0.5 else SENDERS)
    value = dice.choice((0, 0, 0, 5 * UNIT, model.balances[sender] * 2 // 3))
    if dice.random() < 0.25 and (own := model.of(sender)):
        held = dice.choice(own)
        prices = held.max_fee_per_gas, held.max_priority_fee_per_gas
        fee_cap, tip = (max(1, each * 110 // 100 + dice.choice((-1, 0, 0, 1))) for each in prices)
        return signed(sender, held.nonce, fee_cap, min(tip, fee_cap), value=value)
    nonce = max(0, model.pending_nonce(sender) + dice.choice((*6 * [0], 1, 1, -2)))
    fee_cap = dice.choice((45, 60, 100, dice.randint(20, 200)))
    tip = min(fee_cap, dice.choice((1, 10, fee_cap, dice.randint(1, 60))))
    return signed(sender, nonce, fee_cap, tip, value=value)


def run(seed):
    dice = Random(seed)
    limits = Limits(pool_transactions=dice.randint(3, 14), account_guaranteed=dice.choice((2, 16)))
    pool, model = Pool(RULES, limits), Model(limits)
    for step in range(200):
        if dice.random() < 0.1:
            model.base_fee, sender = dice.randint(10, 120), dice.choice(SENDERS)
            nonce = dice.randint(model.nonces[sender], model.pending_nonce(sender) + 1)
            model.commit(sender, nonce, dice.randint(0, 16) * UNIT)
            pool.update(sender, nonce, model.balances[sender])
        else:
            new = draw(dice, model)
            account = model.nonces[new.sender], model.balances[new.sender]
            said, right = offer(pool, new, model.base_fee, *account), model.offer(new)
            require(said == right, f"step {step}: the answer is {said!r}, not {right!r}")
            model.seen[right] += 1
        _compare(pool, model, step)
    return model.seen


def _compare(pool, model, step):
    differing = {each.hash for each in pool} ^ {each.hash for each in model.waiting}
    require(not differing, f"step {step}: the contents differ in {differing}")
    for sender in SENDERS:
        right = model.pending_nonce(sender) if model.of(sender) else None
        require(pool.pending_nonce(sender) == right, f"step {step}: a wrong pending nonce")
    queued = sum(len(model.queued(sender)) for sender in SENDERS)
    require(pool.count_queued() == queued, f"step {step}: a wrong number of queued ones")


@pytest.mark.parametrize("stale_max", [eviction._STALE_ENTRIES_MAX, 0])
def test_the_pool_does_what_the_model_does(stale_max, monkeypatch):
    monkeypatch.setattr(eviction, "_STALE_ENTRIES_MAX", stale_max)
    seen = sum(map(run, SEEDS), Counter())
    evictions = {"queued", "too many", "outbid", "outbid before a better one"}
    refusals = {"transaction underpriced", "replacement transaction underpriced", "txpool is full"}
    assert seen.keys() >= {*evictions, *refusals, "a replacement frees money"}
    assert seen["spared"]


def _priced_by(price_of):
    return [(eviction, "price_of", price_of), (pool_module, "price_of", price_of)]


def _replace_without_promoting(queue, held, item, replace=AccountQueue.replace):
    queued, queue.queued = queue.queued, [] if held in queue.pending else queue.queued
    replace(queue, held, item)
    queue.queued = queued


PLANTS = {
    "only fee caps count": _priced_by(lambda each, _: each.max_fee_per_gas),
    "the base fee doesn't count": _priced_by(lambda each, _, of=eviction.price_of: of(each, 0)),
    "both heaps are by tip": [(eviction, "_fee_cap_first", lambda entry: entry)],
    "a cancellation frees no money": [(AccountQueue, "replace", _replace_without_promoting)],
    "a bump is rounded up": [(rules, "_bumped", lambda price, _: -(-price * 110 // 100))],
}


@pytest.mark.parametrize("plant", PLANTS)
def test_a_planted_bug_is_found(plant, monkeypatch):
    for change in PLANTS[plant]:
        monkeypatch.setattr(*change)
    expect(Symptom("the answer is|the contents differ|a wrong pending nonce"), run, range(300))


@pytest.mark.parametrize(
    ("fee_cap", "tip", "is_taken"),
    [
        (300, 10, False),
        (300, 11, True),
        (301, 10, True),
        (111, 100, True),
        (110, 100, False),
        (3_000, 9, False),
    ],
)
def test_a_full_pool_compares_the_tips_of_the_next_block(fee_cap, tip, is_taken):
    pool = Pool(RULES, Limits(pool_transactions=2))
    better = signed(BOB, price=200, tip=100)
    for each in (signed(ALICE, price=300, tip=10), better):
        offer(pool, each, 100)
    said = offer(pool, signed(CAROL, price=fee_cap, tip=tip), 100)
    assert said == ("" if is_taken else "transaction underpriced")
    assert pool.find(better.hash)


@pytest.mark.parametrize(("own_nonce", "new_nonce"), [(0, 1), (1, 0)], ids=["the next", "a gap"])
def test_a_high_offer_evicts_another_account_instead_of_its_own(own_nonce, new_nonce):
    pool = Pool(RULES, Limits(pool_transactions=2))
    own, new = signed(ALICE, own_nonce, 100, 1), signed(ALICE, new_nonce, 100, 90)
    for each in (own, signed(BOB, price=100, tip=2), new):
        assert not offer(pool, each)
    assert ({each.hash for each in pool}, pool.pending_nonce(ALICE)) == ({own.hash, new.hash}, 2)


def test_a_new_base_fee_sorts_nothing_again_and_outdated_entries_do_not_pile_up(monkeypatch):
    monkeypatch.setattr(eviction, "heapify", sort := Mock(wraps=heapify))
    pool, count = Pool(RULES, Limits(pool_transactions=100)), 5_000
    for number in range(100):
        offer(pool, signed(number.to_bytes(20), price=200))
    for number in range(100, count):
        sender, base_fee = number.to_bytes(20), number % 90
        assert offer(pool, signed(ALICE, price=100), base_fee) == "transaction underpriced"
        assert not offer(pool, signed(sender, price=300), base_fee)
        pool.update(sender, 1, RICH)  # its entries never reach the top
        assert not offer(pool, signed(sender, 1, price=200), base_fee, nonce=1)
        assert len(pool._order._by_tip) <= 3 * 100 + eviction._STALE_ENTRIES_MAX + 2
    assert 2 < sort.call_count <= 2 * (1 + 2 * count // eviction._STALE_ENTRIES_MAX)
