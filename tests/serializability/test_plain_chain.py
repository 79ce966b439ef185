"""The plain chain charges what the cluster charges."""

from quarkparsec.types import ShardId
from tests.serializability.plain_chain import PlainChain
from tests.serializability.small_history import history
from tests.simulation.scenery import WALLETS_PER_SHARD, genesis_of
from tests.simulation.small_work import SHARD_COUNT
from tests.simulation.wallet import GWEI, TIP, wallets

PEOPLE = wallets(SHARD_COUNT, WALLETS_PER_SHARD)
ALICE, BOB = PEOPLE[ShardId(0)][0], PEOPLE[ShardId(0)][1]


def chain() -> PlainChain:
    made = PlainChain(genesis_of(SHARD_COUNT, 0, 0))
    made.begin_epoch(history().roots[1].header, ())
    return made


def test_fees_are_burned_and_tips_go_to_the_coinbase() -> None:
    plain = chain()
    ending = plain.send(ALICE.sign(0, BOB.recipient, value=5))
    base_fee = history().roots[1].header.base_fee
    assert (ending.succeeded, ending.gas_used, ending.logs) == (True, 21_000, ())
    spent = 10**18 - plain.balance(ALICE.recipient)
    assert spent == 5 + 21_000 * (base_fee + TIP)
    assert plain.balance(BOB.recipient) == 10**18 + 5
    assert plain.balance(genesis_of(SHARD_COUNT, 0, 0).coinbase) == 21_000 * TIP
    assert base_fee <= GWEI
    assert plain.nonce(ALICE.recipient) == 1
