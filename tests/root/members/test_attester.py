"""A member's key signs only while the chain has the highest block that it has signed."""

from itertools import permutations
from types import SimpleNamespace

import pytest

from quarkparsec.chain.members.attestations import Statement
from quarkparsec.interfaces.effects import Effects
from quarkparsec.interfaces.store import MemoryStore
from quarkparsec.root.members.attester import Attester
from quarkparsec.root.members.pool import roundings

MEMBER = b"\x11" * 20
SIGNED = [Statement(0, number, bytes([number]) * 32) for number in range(8)]


def started(store, chain, effects):
    """The attester of a master that has these blocks, and was shown no attestations."""
    certifier = SimpleNamespace(
        head=len(chain) - 1,
        has=lambda statement: statement in chain,
        contradicts=lambda statement: statement.number < len(chain) and statement not in chain,
        strays=lambda _: [],
        ahead=lambda _: [],
    )
    attester = Attester(store, certifier, effects)
    attester.keys = (MEMBER,)
    return attester


@pytest.mark.parametrize("at_once", [False, True])
@pytest.mark.parametrize("numbers", list(permutations(roundings(7, 0))), ids=str)
def test_a_rewind_below_the_highest_signed_block_stops_the_key(numbers, at_once):
    store, effects = MemoryStore(), Effects()
    attester = started(store, SIGNED, effects)
    attester.begin(MEMBER)
    wanted = [(MEMBER, SIGNED[number]) for number in numbers]
    for statements in [wanted] if at_once else [[each] for each in wanted]:
        attester.reserve(statements)
    for write in effects.take():
        store.write(write.batch, sync=write.sync)
    rewound, forked = SIGNED[:7], [*SIGNED[:7], Statement(0, 7, b"\xff" * 32)]
    assert started(store, SIGNED, effects).obstacle(MEMBER) == ""
    assert "waits for block 7" in started(store, rewound, effects).obstacle(MEMBER)
    assert "block 7 of another history" in started(store, forked, effects).obstacle(MEMBER)
