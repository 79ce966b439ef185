"""The exchange's calls follow its ABI, and its contracts are where the load looks for them."""

import json
from pathlib import Path

from eth_abi.abi import encode

from quarkparsec.types import Recipient, home_key
from tests.conformance.blocks import exchange
from tests.conformance.blocks.exchange import Exchange
from tests.shard.four_shards import PEOPLE, FourShards, sign

ARTIFACT = json.loads((Path(exchange.__file__).parent / "exchange.json").read_text())
SWAP = "swap(address,address,address,uint256,uint128)"


def test_a_swap_is_encoded_by_the_abi() -> None:
    used = Exchange(*[Recipient(bytes([number]) * 20) for number in range(4)])
    arguments = encode(["address"] * 3 + ["uint256", "uint128"], [*used[1:], 7, 9])
    assert used.swap_call(7, 9) == bytes.fromhex(ARTIFACT["selectors"][SWAP][2:]) + arguments


def test_contracts_on_four_shards_make_a_swap() -> None:
    shards, exchanges = FourShards(), []
    for group in PEOPLE:
        create = sign(
            group[0], 0, None, data=exchange.CREATION_CODE, gas_limit=exchange.DEPLOY_GAS
        )
        router = shards.run(create).done(create).receipt.contract
        assert router is not None
        exchanges.append(Exchange.created_with(router))
    used = Exchange(*[each[part] for part, each in enumerate(exchanges)])
    assert len({shards.contracts[contract] % len(PEOPLE) for contract in used}) == len(PEOPLE)
    trader = PEOPLE[1][1]
    swap = sign(trader, 0, used.router, data=used.swap_call(7, 9), gas_limit=exchange.SWAP_GAS)
    shard_id, receipt = shards.run(swap).done(swap)
    assert (shard_id, receipt.status) == (home_key(PEOPLE[0][0].recipient) % len(PEOPLE), 1)
    assert [log.recipient for log in receipt.logs] == [used.sold, used.bought]
