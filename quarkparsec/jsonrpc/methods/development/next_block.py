"""What the user of a development chain chooses for the next block, and the prices that follow from it."""

from typing import Final

from quarkparsec.codec.quantities import quantity
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.fees import TIP_MIN
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.methods.development.arguments import ADDRESS, parse_number, parse_wei
from quarkparsec.jsonrpc.node import DevApi
from quarkparsec.types import Recipient, Wei
from quarkparsec.wire.amounts import from_amount, to_amount
from quarkparsec.wire.development import NextBlock, SetGasPriceMin, SetNextBlock

PAYMENT_GAS: Final = 21_000

BASE_FEE_MAX: Final = 2**128
"""As in hardhat's node and anvil. The price of a block's gas stays far below 2^256."""


async def set_base_fee(dev_api: DevApi, wei: Wei) -> bool:
    """Choose the base fee of the next block. Later ones follow from it."""
    if wei >= BASE_FEE_MAX:
        raise Rejected("a base fee must be below 2^128 wei")
    return await _choose(dev_api, NextBlock(base_fee=to_amount(wei)))


async def set_gas_limit(dev_api: DevApi, gas: int) -> bool:
    """Choose the gas limit of all later blocks. The shards share it."""
    if gas < PAYMENT_GAS:
        raise Rejected(f"a block needs at least {PAYMENT_GAS} gas")
    return await _choose(dev_api, NextBlock(gas_limit=gas))


async def set_coinbase(dev_api: DevApi, recipient: Recipient) -> bool:
    """Choose who gets the priority fees of all later blocks."""
    return await _choose(dev_api, NextBlock(coinbase=recipient))


async def set_prevrandao(dev_api: DevApi, seed: int) -> bool:
    """Choose the PREVRANDAO of the next block."""
    return await _choose(dev_api, NextBlock(seed=seed.to_bytes(32, "big")))


async def set_gas_price_min(dev_api: DevApi, wei: Wei) -> bool:
    """Mine no transaction that pays less for its gas."""
    if wei >= BASE_FEE_MAX:
        raise Rejected("a minimum gas price must be below 2^128 wei")
    await dev_api.order(SetGasPriceMin(to_amount(wei)))
    return True


async def usual_tip(dev_api: DevApi, base_fee: Wei) -> Wei:
    """Return the priority fee that gets a transaction into the next block, which has `base_fee`."""
    least = from_amount((await dev_api.settings()).gas_price_min) - base_fee
    return Wei(max(least, TIP_MIN if base_fee else 0))


async def gas_price(dev_api: DevApi) -> str:
    """The next base fee and a priority fee, together at least the minimum gas price and the latest base fee."""
    return quantity(await usual_price(dev_api))


async def usual_price(dev_api: DevApi) -> int:
    """Return the gas price that a development chain suggests."""
    base_fee = (await dev_api.next_plan()).base_fee
    price = base_fee + await usual_tip(dev_api, base_fee)
    # A call runs in the latest block, which only takes a lower price if that is 0.
    return price and max(price, dev_api.head().header.base_fee)


async def max_priority_fee_per_gas(dev_api: DevApi) -> str:
    """The priority fee that a development chain suggests."""
    return quantity(await usual_tip(dev_api, (await dev_api.next_plan()).base_fee))


async def _choose(dev_api: DevApi, chosen: NextBlock) -> bool:
    await dev_api.order(SetNextBlock(chosen))
    return True


_WEI: Final = (Argument("wei", parse_wei),)
_GAS: Final = (Argument("gas", parse_number),)
_SEED: Final = (Argument("word", parse_wei),)

METHODS: Final = (
    Method("hardhat_setNextBlockBaseFeePerGas", set_base_fee, _WEI, Cost.LOOKUP),
    Method("anvil_setNextBlockBaseFeePerGas", set_base_fee, _WEI, Cost.LOOKUP),
    Method("evm_setBlockGasLimit", set_gas_limit, _GAS, Cost.LOOKUP),
    Method("anvil_setBlockGasLimit", set_gas_limit, _GAS, Cost.LOOKUP),
    Method("hardhat_setCoinbase", set_coinbase, (ADDRESS,), Cost.LOOKUP),
    Method("anvil_setCoinbase", set_coinbase, (ADDRESS,), Cost.LOOKUP),
    Method("hardhat_setPrevRandao", set_prevrandao, _SEED, Cost.LOOKUP),
    Method("anvil_setPrevRandao", set_prevrandao, _SEED, Cost.LOOKUP),
    Method("hardhat_setMinGasPrice", set_gas_price_min, _WEI, Cost.LOOKUP),
    Method("anvil_setMinGasPrice", set_gas_price_min, _WEI, Cost.LOOKUP),
    Method("eth_gasPrice", gas_price, (), Cost.LOOKUP),
    Method("eth_maxPriorityFeePerGas", max_priority_fee_per_gas, (), Cost.LOOKUP),
)
