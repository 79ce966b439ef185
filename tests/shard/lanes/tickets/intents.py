"""Random transactions and networks for properties of the lane of tickets."""

from collections.abc import Sequence
from typing import Final

import pytest
from hypothesis import strategies as st

from quarkparsec.shard.candidate import Candidate
from tests.shard.four_shards import (
    DEPLOYER,
    PEOPLE,
    SHARD_COUNT,
    FourShards,
    contract_at,
    requesting,
    salt_for_home,
    sign,
)
from tests.shard.programs import (
    COUNTER,
    CREATE2_DEPLOYER,
    REFUSER,
    calling,
    creating,
    paying,
    storing,
    watching,
)

WALLETS: Final = [wallet for group in PEOPLE for wallet in group[:2]]
INITCODE: Final = storing(1)
DEPLOYMENTS: Final = [
    salt_for_home(INITCODE, home).to_bytes(32, "big") + INITCODE for home in range(SHARD_COUNT)
]
KEYS: Final = range(SHARD_COUNT)
CONTRACTS: Final = {
    **{contract_at(key, 1): COUNTER for key in KEYS},
    **{contract_at(key, 2): paying(WALLETS[3 * key % 8].recipient, 5) for key in KEYS},
    **{contract_at(key, 3): creating(INITCODE, times=2) for key in KEYS},
    **{contract_at(key, 4): REFUSER for key in KEYS},
    **{
        contract_at(key, 5): watching(*[wallet.recipient for wallet in PEOPLE[key][:2]])
        for key in KEYS
    },
    **{contract_at(key, 6): calling(contract_at((key + 1) % 4, 7), value=3) for key in KEYS},
    **{contract_at(key, 7): calling(contract_at((key + 2) % 4, 1 + key % 2)) for key in KEYS},
}
"""The last two rows are chains of calls over three shards."""

TARGETS: Final = [*CONTRACTS, *[wallet.recipient for wallet in WALLETS]]

WISHES: Final = st.lists(
    st.one_of(
        st.tuples(st.just("send"), st.integers(0, 7), st.sampled_from(range(len(TARGETS)))),
        st.tuples(st.just("deploy"), st.integers(0, 7), st.sampled_from(KEYS)),
        st.tuples(st.just("create"), st.integers(0, 7), st.sampled_from(KEYS)),
    ),
    max_size=16,
)
NETWORKS: Final = st.tuples(
    st.integers(0, 2**32), st.sampled_from([0.0, 0.3]), st.sampled_from([0.0, 0.3])
)
"""Seed, probability of loss, probability of repetition."""

TURNS: Final = pytest.mark.parametrize("turn", [None, 1], ids=["batches", "a turn beside batches"])

Intent = tuple[str, int, int]


def fresh() -> FourShards:
    return FourShards(CONTRACTS, deployer=CREATE2_DEPLOYER)


def signed(shards: FourShards, intents: Sequence[Intent]) -> list[Candidate]:
    """The intents as transactions, with increasing nonces for each sender."""
    nonces = {wallet.recipient: shards.nonce(wallet.recipient) for wallet in WALLETS}
    made = []
    for kind, sender, choice in intents:
        wallet = WALLETS[sender]
        nonce = nonces[wallet.recipient]
        nonces[wallet.recipient] += 1
        if kind == "send":
            sent = sign(wallet, nonce, TARGETS[choice], value=nonce + 1, gas_limit=300_000)
            made.append(shards.candidate(sent))
        elif kind == "deploy":
            made.append(shards.candidate(sign(wallet, nonce, DEPLOYER, data=DEPLOYMENTS[choice])))
        else:
            created = sign(wallet, nonce, None, data=INITCODE, **requesting(choice))
            made.append(shards.candidate(created, key=choice))
    return made
