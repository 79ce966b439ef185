"""Contracts, senders and rounds of lanes that tests of tickets share."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Any, Final

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.transaction import Transaction
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.types import Recipient, home_key
from tests.runners.assembler import assemble
from tests.shard.four_shards import ETHER, PEOPLE, SHARD_COUNT, FourShards, sign
from tests.shard.programs import COUNTER, calling
from tests.shard.rounds import RoundResult
from tests.simulation.wallet import Wallet, wallets


def said(settled: RoundResult, kind: type) -> list[Any]:
    """All messages of this kind that arrived."""
    return [
        item
        for message in settled.network.delivered
        for item in message.items
        if isinstance(item, kind)
    ]


def relay(*callees: Recipient) -> dict[Recipient, bytes]:
    """Contracts on several shards, each of which calls the next one."""
    return {at: calling(after) for at, after in pairwise(callees)} | {callees[-1]: COUNTER}


CROWD = wallets(SHARD_COUNT, 50)


def crowded(contracts: dict[Recipient, bytes]) -> FourShards:
    everybody = [wallet.recipient for group in CROWD.values() for wallet in group]
    return FourShards(contracts, {(who, home_key(who)): ETHER for who in everybody})


ROUNDS_MAX: Final = 60

MINTING: Final = assemble("0 SLOAD 1 ADD DUP1 0 SSTORE ORIGIN SWAP1 SSTORE")
"""Counts its calls in slot 0, and stores the sender of the n-th one in slot n."""


def statuses(shards: FourShards, sent: Sequence[Transaction], **network: Any) -> list[int | None]:
    """Run rounds until all transactions are in blocks. Returns the status of each; None if it still waits."""
    waiting = {each.hash: shards.candidate(each) for each in sent}
    found: dict[bytes, int] = {}
    for _ in range(ROUNDS_MAX):
        settled = shards.run(*waiting.values(), **network)
        waiting.update({each.transaction.hash: each for each in settled.learned})
        for each in sent:
            for done in settled.places(each):
                found[each.hash] = done.receipt.status
                del waiting[each.hash]
        if not waiting:
            break
    return [found.get(each.hash) for each in sent]


DEPLOYER = PEOPLE[0][0]
GAS = 100_000


def spread(shards: FourShards, init_code: bytes) -> Recipient:
    """Create a spread contract."""
    nonce = shards.nonce(DEPLOYER.recipient)
    creation = sign(DEPLOYER, nonce, None, data=init_code, listed=(SPREAD_ADDRESS,))
    assert statuses(shards, [creation]) == [1]
    return create_address(DEPLOYER.recipient, nonce)


def call(shards: FourShards, wallet: Wallet, to: Recipient, data: bytes = b"") -> Transaction:
    """A sender's next transaction."""
    return sign(wallet, shards.nonce(wallet.recipient), to, data=data, gas_limit=GAS)
