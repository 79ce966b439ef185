"""Transactions that return to a pool keep their order, and undo nothing."""

from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.stranded import Stranded, in_nonce_order, is_new_to, is_superseded
from tests.shard.txpool.senders import ALICE, BOB, FREE_RULES, KEY, RULES, add, signed


def stranded(transaction, *replaced):
    return Stranded(Candidate(transaction, KEY), 0, tuple(each.hash for each in replaced))


def test_senders_keep_their_places_and_their_nonces_are_sorted():
    arrived = [(ALICE, 2), (BOB, 5), (ALICE, 1), (BOB, 4), (ALICE, 0)]
    ordered = in_nonce_order(stranded(signed(*each)) for each in arrived)
    found = [
        (each.candidate.transaction.sender, each.candidate.transaction.nonce) for each in ordered
    ]
    assert found == [(ALICE, 0), (BOB, 4), (ALICE, 1), (BOB, 5), (ALICE, 2)]


def test_at_the_same_price_only_a_known_replacement_displaces_what_waits():
    pool, held, other = Pool(FREE_RULES), signed(value=1), signed(value=2)
    assert not is_superseded(stranded(other), pool)
    add(pool, held)
    assert is_superseded(stranded(other), pool)
    assert not is_superseded(stranded(other, held), pool)
    assert not is_superseded(stranded(signed(price=110)), pool)


def test_a_copy_of_what_a_pool_has_or_has_dropped_is_not_new():
    pool, first, second = Pool(RULES), signed(), signed(price=200)
    assert is_new_to(pool, stranded(first))
    add(pool, first)
    add(pool, second)
    assert not is_new_to(pool, stranded(first))
    assert not is_new_to(pool, stranded(second))
