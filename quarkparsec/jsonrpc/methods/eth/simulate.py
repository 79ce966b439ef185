"""eth_simulateV1: run calls that build on each other, in blocks that nobody commits."""

from typing import Any, Final

from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import BLOCK, BlockReference, resolve_state
from quarkparsec.jsonrpc.arguments.simulation import (
    BlockObject,
    SimulationObject,
    parse_simulation,
)
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.eth.call import check_chain_id
from quarkparsec.jsonrpc.node import Node, Simulation, SimulationBlock, SimulationCall
from quarkparsec.jsonrpc.views.simulation import simulated_block_view


async def simulate(
    node: Node, client: Client, wanted: SimulationObject, block: BlockReference
) -> list[dict[str, Any]]:
    """The blocks and results of calls that build on each other; nothing of them is kept."""
    simulation = Simulation(
        tuple([_block(node, given) for given in wanted.blocks]),
        wanted.validates,
        wanted.traces_transfers,
        client.network_address,
    )
    blocks = await node.simulate(simulation, await resolve_state(node, block))
    items = sum(1 + len(call.logs) for simulated in blocks for call in simulated.calls)
    return await node.render_view(
        items,
        lambda: [simulated_block_view(simulated, is_full=wanted.is_full) for simulated in blocks],
    )


def _block(node: Node, block: BlockObject) -> SimulationBlock:
    for call in block.calls:
        check_chain_id(node, call)
    calls = [SimulationCall(call.request, call.nonce, call.gas_limit) for call in block.calls]
    return SimulationBlock(block.overrides, tuple(calls))


METHODS: Final = (
    Method(
        "eth_simulateV1",
        simulate,
        (Argument("payload", parse_simulation), BLOCK),
        Cost.EXECUTION,
        sees_client=True,
    ),
)
