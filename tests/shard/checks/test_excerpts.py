"""Shards that see only excerpts find the faults that they would in the whole legs."""

import pytest

from quarkparsec.chain.legs import Credit, CreditsFrom, ExecutionLeg, Legs, WriteSet
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.root.importing.relay import relay
from quarkparsec.shard.checks.excerpts import KnownLegs, OwnLegs
from quarkparsec.shard.checks.legs import LegAgreement
from quarkparsec.state.account import Account
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.epoch import LaneEnded
from tests.shard.four_shards import SHARD_COUNT, FourShards

CONTRACT = b"\x77" * 19 + b"\0"
"""An account without code, whose home is shard 0."""
AT_HOME, AWAY, USED = (
    EntryCopy(CONTRACT, Account(nonce, 1, EMPTY_TRIE_ROOT, EMPTY_HASH, key).encode())
    for nonce, key in ((1, 0x77777700), (1, 2), (2, 2))
)


def call(*copies):
    return Legs((ExecutionLeg(1, 7, copies),))


def written(*copies, position=1):
    return Legs((WriteSet(position, 7, copies),))


def credited(source):
    return Legs(credits=(CreditsFrom(source, (Credit(CONTRACT, 2, 5),)),))


CASES = {
    "a loan": ({0: written(AT_HOME), 1: call(AT_HOME)}, ""),
    "an empty write set without a loan": ({0: written(), 1: call()}, ""),
    "another position": ({0: written(position=2), 1: call()}, "different positions"),
    "one ticket twice": ({0: call(), 1: call()}, "2 calls were executed under 1"),
    "no call": ({0: written(AT_HOME), 1: Legs()}, "no other shard executed"),
    "no loan": ({0: written(AT_HOME), 1: call()}, "wasn't borrowed"),
    "an absent lender": ({1: Legs(), 2: call(AT_HOME)}, "took no part"),
    "no reference at home": ({0: Legs(), 1: call(AWAY), 2: Legs()}, "isn't the one at home"),
    "an absent home": ({2: Legs(), 3: call(AWAY)}, "shard 0 took no part"),
    "a sender away from home": ({0: Legs(), 1: call(AWAY), 2: written(USED)}, ""),
    "a credit that wasn't sent": ({0: Legs(), 1: Legs(), 2: credited(1)}, "other credits"),
    "a credit from an absent shard": ({0: Legs(), 2: credited(1)}, "other credits"),
}


def faults(known_by_shard):
    shards, found = FourShards(), set()
    shards.epoch = 1
    for shard_id, known in known_by_shard.items():
        state = shards.states[shard_id]
        working = shards.opening().context.working_state(state, state.place)
        LegAgreement(known.legs, {shard_id: []}, SHARD_COUNT).check(found.add)
        known.loans.of_shard(shard_id, found.add)
        known.loans.check_homes(working, shard_id, found.add)
    return found


@pytest.mark.parametrize("name", CASES)
def test_excerpts_show_what_the_whole_legs_do(name):
    legs, reason = CASES[name]
    shards = [OwnLegs(shard_id, own, legs.keys(), SHARD_COUNT) for shard_id, own in legs.items()]
    relayed = relay(
        LaneEnded(own.shard_id, None, 1, b"", (), (), excerpts=own.excerpts()) for own in shards
    )
    known = {own.shard_id: own.with_excerpts(relayed.get(own.shard_id, {})) for own in shards}
    whole = KnownLegs.whole(legs, SHARD_COUNT)
    found = faults(known)
    assert found == faults(dict.fromkeys(legs, whole))
    assert [reason in fault for fault in found] == [True] * bool(reason)
    assert all(known[shard].paid_away[shard] == whole.paid_away.get(shard, []) for shard in legs)
