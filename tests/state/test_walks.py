"""On generated calls, every long chain counts as a walk, and no call that names what it reads."""

from random import Random

import pytest

from quarkparsec.state.missing import MISSING_MAX
from quarkparsec.state.walks import WALK_SLOTS_MIN, walked_accounts

BOOK = b"\x70" * 20


def reads(random, count, word=1, account=BOOK):
    return [(account + random.randbytes(32), word) for _ in range(count)]


def surroundings(random):
    """What any call may read besides: accounts, and some slots of routers and tokens."""
    others = [random.randbytes(20) for _ in range(random.randrange(50))]
    words = [(account, 1) for account in (BOOK, *others)]
    for account in others:
        words += reads(random, random.randrange(WALK_SLOTS_MIN), account=account)
    return words


@pytest.mark.parametrize("seed", range(20))
def test_chains_and_scans_are_walks_but_payrolls_and_mints_are_not(seed):
    random = Random(seed)
    around, settings = surroundings(random), reads(random, random.randrange(10))
    arguments, payees = random.randrange(8), random.randrange(MISSING_MAX)
    chain = reads(random, random.randrange(WALK_SLOTS_MIN + arguments, 2_000))
    scan = reads(random, random.randrange(2 * MISSING_MAX, 6_000))
    payroll = reads(random, payees) + reads(random, payees, word=0)
    mint = reads(random, random.randrange(2_000), word=0)
    calls = (chain, arguments), (scan, len(scan)), (payroll, payees), (mint, 2)
    found = [
        walked_accounts(around + settings + words, bytes(4 + 32 * data_words))
        for words, data_words in calls
    ]
    assert found == [[BOOK], [BOOK], [], []]


@pytest.mark.parametrize(
    ("data_bytes", "named"),
    [(31, 0), (32, 1), (32 * MISSING_MAX, MISSING_MAX), (10**5, MISSING_MAX)],
)
def test_each_word_of_data_excuses_a_slot_up_to_a_limit(data_bytes, named):
    words = reads(Random(0), WALK_SLOTS_MIN + named)
    assert walked_accounts(words, bytes(data_bytes)) == [BOOK]
    assert walked_accounts(words[1:], bytes(data_bytes)) == []
