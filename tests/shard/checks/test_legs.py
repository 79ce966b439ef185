"""A shard takes exactly the credits that another has sent it."""

from itertools import product

import pytest

from quarkparsec.chain.legs import Credit, CreditsFrom, Legs
from quarkparsec.shard.checks.legs import LegAgreement
from quarkparsec.wire.borrowing import RowCredit
from tests.runners.scene import recipient

PAYEE = recipient(1, home=1)
MONEY, ROW = Credit(PAYEE, 1, 5), RowCredit.of(PAYEE + bytes(32), 5)
MISMATCH = ["shard 0 shipped other credits than shard 1 took"]


def taking(taken):
    return Legs(credits=(CreditsFrom(0, taken),) if taken else ())


def noted(legs, transfers):
    reasons = []
    LegAgreement(legs, transfers, 2).check(reasons.append)
    return reasons


@pytest.mark.parametrize(
    "taken", [(), (MONEY,), (ROW,), (MONEY, ROW), (ROW, MONEY), (MONEY, MONEY)]
)
def test_the_source_finds_any_difference_between_sent_and_taken_credits(taken):
    for money, rows in product([(), (MONEY,)], [(), (ROW,)]):
        legs = {0: Legs(row_credits=rows), 1: taking(taken)}
        assert noted(legs, {0: money}) == ([] if taken == money + rows else MISMATCH)


@pytest.mark.parametrize("credit", [MONEY, ROW], ids=["money", "row"])
def test_the_destination_finds_credits_from_a_shard_that_took_no_part(credit):
    assert noted({1: taking((credit,))}, {1: ()}) == MISMATCH
