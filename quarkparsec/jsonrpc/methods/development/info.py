"""What tools ask in order to find out whether this is a development chain."""

from typing import Any, Final

from quarkparsec.chain.rules import rules_in_force
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.node import DevApi
from quarkparsec.types import Epoch


async def client_version(dev_api: DevApi) -> str:
    """The node's name and version, after the word that hardhat's helpers look for."""
    return f"anvil/{dev_api.client_version}"


async def metadata(dev_api: DevApi) -> dict[str, Any]:
    """The chain and its latest block. Another chain has another `instanceId`."""
    (genesis,) = await dev_api.root_blocks([Epoch(0)])
    head = dev_api.head()
    return {
        "clientVersion": await client_version(dev_api),
        "chainId": dev_api.chain_id,
        "instanceId": data(genesis.hash),
        "latestBlockNumber": head.number,
        "latestBlockHash": data(head.hash),
    }


async def node_info(dev_api: DevApi) -> dict[str, Any]:
    """The latest block, and what the next one will be like."""
    head = dev_api.head()
    plan = await dev_api.next_plan()
    header, base_fee = head.header, quantity(plan.base_fee)
    rules = rules_in_force(plan.rules, dev_api.first_rules)
    return {
        "currentBlockNumber": quantity(head.number),
        "currentBlockTimestamp": header.timestamp,
        "currentBlockHash": data(head.hash),
        "transactionOrder": "fees",
        "environment": {
            "baseFee": base_fee,
            "chainId": dev_api.chain_id,
            "gasLimit": quantity(rules.block_gas_limit(head.shard_count)),
            "gasPrice": base_fee,
        },
        "forkConfig": {"forkUrl": None, "forkBlockNumber": None, "forkRetryBackoff": None},
    }


METHODS: Final = (
    Method("web3_clientVersion", client_version, (), Cost.MEMORY),
    Method("hardhat_metadata", metadata, (), Cost.LOOKUP),
    Method("anvil_nodeInfo", node_info, (), Cost.MEMORY),
)
