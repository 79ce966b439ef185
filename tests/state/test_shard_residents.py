"""Which entries of a shard are accounts that live there, and which only say where a contract lives."""

from typing import NamedTuple

import pytest

from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.types import Recipient, ShardKey, home_key
from tests.runners.dict_state import DictState
from tests.state.words import CODES, FRAME_KEY, PLACE, at_home, away

CODE, _, DELEGATION = CODES
FOREIGN_KEY = ShardKey(0x3003)


class Case(NamedTuple):
    """An entry in shard 1, and what it is."""

    who: Recipient
    shard_key: ShardKey | None
    """None if there is no entry."""
    code: bytes
    lives_here: bool
    is_reference: bool


CASES = {
    "a user at home": Case(at_home(1), home_key(at_home(1)), b"", True, False),
    "a user at home who delegates": Case(at_home(1), FRAME_KEY, DELEGATION, True, False),
    "nobody at home": Case(at_home(1), None, b"", True, False),
    "a contract at home": Case(at_home(1), FRAME_KEY, CODE, True, False),
    "a contract away from home": Case(away(1), FRAME_KEY, CODE, True, False),
    "a user away from home": Case(away(1), FRAME_KEY, b"", False, False),
    "a user away from home who delegates": Case(away(1), FRAME_KEY, DELEGATION, False, False),
    "nobody away from home": Case(away(1), None, b"", False, False),
    "a contract elsewhere": Case(at_home(1), FOREIGN_KEY, CODE, False, True),
    "a contract elsewhere without code": Case(at_home(1), FOREIGN_KEY, b"", False, True),
    "a contract of two other shards": Case(away(1), FOREIGN_KEY, CODE, False, True),
    "the nonce of a user elsewhere": Case(away(1), FOREIGN_KEY, b"", False, False),
}


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_key_home_and_code_decide_what_an_entry_is(case: Case) -> None:
    state = DictState()
    if case.shard_key is not None:
        state.put(case.who, nonce=1, code=case.code, shard_key=case.shard_key)
    shard = ShardReader(state, PLACE)
    row = shard.row(case.who)
    assert shard.is_resident(row) == (case.who in shard.entries) == case.lives_here
    assert shard.is_reference(row) == case.is_reference
