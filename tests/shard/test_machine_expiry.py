"""A transaction that has waited for its lifetime never runs, whatever happens next."""

from quarkparsec.operator_limits import DEFAULT_LIMITS
from tests.shard.cluster_of_one import ALICE, joined, summary_of

LIFETIME_MS = DEFAULT_LIMITS.pool_lifetime_ms


def test_closing_its_gap_does_not_revive_an_expired_transaction() -> None:
    driven = joined()
    driven.admit(ALICE, 1)
    driven.now_ms = LIFETIME_MS
    first = driven.admit(ALICE, 0)
    assert [each.hash for each in driven.machine.pool] == [first]


def test_no_round_takes_an_expired_transaction() -> None:
    for waited_ms, count in ((LIFETIME_MS - 1, 1), (LIFETIME_MS, 0)):
        driven = joined()
        driven.admit(ALICE, 0)
        driven.now_ms = waited_ms
        driven.open()
        (sealed,) = driven.seal()
        assert summary_of(sealed).transaction_count == count


def test_a_transaction_does_not_expire_while_a_round_has_it() -> None:
    driven = joined()
    running = driven.admit(ALICE, 0)
    driven.open()
    driven.now_ms = LIFETIME_MS
    driven.admit(ALICE, 1)
    assert driven.machine.pool.find(running) is not None
