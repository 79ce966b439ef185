"""The loan of a turn finds an account wherever it lives, and keeps what the turn has changed."""

from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.fetching_loan import FetchingLoan
from quarkparsec.types import ShardKey, home_key
from quarkparsec.wire.borrowing import EntryCopy
from tests.shard.four_shards import PEOPLE, SHARD_COUNT
from tests.shard.lanes.tickets.deciding import ALL_SHARDS, HERE, user
from tests.state.words import new_account

WHO = PEOPLE[1][0].recipient
OTHER_KEY = ShardKey(2)


def loan_of(copies):
    """`copies`: what each shard answers. Returns the loan, and a list of the shards that it asks."""
    asked = []

    def fetch(needs):
        asked.extend(needs)
        return {shard: [copies[shard]] for shard in needs}

    return FetchingLoan(LaneRouter(HERE, SHARD_COUNT, ALL_SHARDS), fetch), asked


def test_a_reference_to_a_contract_without_code_is_followed_in_the_same_run():
    account = new_account(OTHER_KEY)._replace(nonce=1)
    reference = EntryCopy(WHO, account.encode(), is_reference=True)
    real = EntryCopy(WHO, account._replace(balance=5).encode())
    loan, asked = loan_of({1: reference, 2: real})
    assert loan.account(WHO, None) == real
    assert asked == [1, 2]


def test_a_changed_account_is_not_fetched_again_although_it_is_named_under_another_key():
    loan, asked = loan_of({1: user(WHO, 5), 2: EntryCopy(WHO, b"", is_reference=True)})
    assert loan.account(WHO, None) == user(WHO, 5)
    loan.keep()
    loan.settle(1, 1, [user(WHO, 4)])
    loan.begin({})
    assert loan.account(WHO, OTHER_KEY) is None
    loan.begin({})
    assert loan.account(WHO, home_key(WHO)) == user(WHO, 4)
    assert asked == [1]
