"""Mining on demand, the clock and snapshots of a development chain."""

from typing import Any, Final

from quarkparsec.chain.block import BodyEntry
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.scalars import parse_bool
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.methods.development.arguments import (
    HASH,
    Mining,
    parse_interval,
    parse_mining,
    parse_moment_ms,
    parse_number,
    parse_reset,
    parse_snapshot,
)
from quarkparsec.jsonrpc.methods.txpool import read_waiting
from quarkparsec.jsonrpc.node import DevApi
from quarkparsec.jsonrpc.views.transaction import pending_transaction_view
from quarkparsec.types import Hash32
from quarkparsec.wire.development import (
    Drain,
    Mine,
    Restart,
    Rewind,
    SetLogging,
    SetMining,
    SetNextTime,
    SetTime,
    ShiftTime,
    TakeSnapshot,
)


async def mine(dev_api: DevApi, wanted: Mining) -> str:
    """Make a block with what waits in the pools, or several blocks, at a chosen time."""
    if wanted.timestamp is not None:
        await dev_api.order(SetNextTime(wanted.timestamp))
    await mine_many(dev_api, wanted.blocks, None)
    return "0x0"


async def mine_many(dev_api: DevApi, count: int, interval_s: int | None) -> bool:
    """Make many blocks, with an interval between their times."""
    if interval_s is None:
        interval_s = 0 if count > 1 and (await dev_api.settings()).shares_seconds else 1
    if count:
        await dev_api.order(Mine(count, interval_s))
    return True


async def mine_many_rising(dev_api: DevApi, count: int, interval_s: int | None) -> bool:
    """Make many blocks, with an interval of at least a second between their times."""
    return await mine_many(dev_api, count, interval_s or 1)


async def set_automine(dev_api: DevApi, at_once: bool) -> bool:
    """Choose whether a block is made whenever a transaction waits."""
    await dev_api.order(SetMining(at_once=at_once))
    return True


async def set_automine_and_drain(dev_api: DevApi, at_once: bool) -> bool:
    """Turn the mining of each transaction on or off. If it is turned on, what waits is mined now."""
    await set_automine(dev_api, at_once)
    if at_once:
        await dev_api.order(Drain())
    return True


async def get_automine(dev_api: DevApi) -> bool:
    """Whether a block is made whenever a transaction waits."""
    return (await dev_api.settings()).at_once


async def set_interval_ms(dev_api: DevApi, interval_ms: int) -> bool:
    """Make blocks regularly, every so many milliseconds; 0 ends that."""
    await dev_api.order(SetMining(interval_ms=interval_ms))
    return True


async def set_interval_s(dev_api: DevApi, interval_s: int) -> bool:
    """Make blocks regularly, every so many seconds; 0 ends that."""
    return await set_interval_ms(dev_api, 1_000 * interval_s)


async def increase_time(dev_api: DevApi, seconds: int) -> str:
    """Let the chain's clock jump ahead. Returns by how many seconds it is ahead now."""
    return str(await dev_api.order(ShiftTime(seconds)))


async def set_next_time(dev_api: DevApi, timestamp: int) -> bool:
    """Choose the time of the next block. The clock goes on from there."""
    await dev_api.order(SetNextTime(timestamp))
    return True


async def set_time(dev_api: DevApi, time_ms: int) -> int:
    """Set the chain's clock, in seconds or milliseconds. Returns by how many seconds it has jumped ahead."""
    return await dev_api.order(SetTime(time_ms))


async def set_logging(dev_api: DevApi, is_on: bool) -> bool:
    """Choose whether the console gets a line for each block. What contracts print appears anyway."""
    await dev_api.order(SetLogging(is_on))
    return True


async def snapshot(dev_api: DevApi) -> str:
    """Remember the state of the chain. Returns the number of the snapshot."""
    return quantity(await dev_api.order(TakeSnapshot()))


async def revert(dev_api: DevApi, number: int) -> bool:
    """Go back to a snapshot, which is used up. False if there is none with this number."""
    return bool(await dev_api.order(Rewind(number)))


async def reset(dev_api: DevApi, _forking: None) -> bool:
    """Go back to block 0, and on to the genesis file's `start_block`."""
    await dev_api.order(Restart())
    return True


async def drop_transaction(dev_api: DevApi, transaction_hash: Hash32) -> bool:
    """Remove a transaction from its pool. False if it doesn't wait there."""
    return await dev_api.drop(transaction_hash)


async def drop_unless_mined(dev_api: DevApi, transaction_hash: Hash32) -> bool:
    """Remove a transaction from its pool. False if it is unknown, and an error if it is in a block."""
    found = await dev_api.find_transaction(transaction_hash)
    if found is not None and not isinstance(found, BodyEntry):
        raise Rejected(
            f"transaction {data(transaction_hash)} can't be dropped, because it's already mined"
        )
    return await dev_api.drop(transaction_hash)


async def drop_all(dev_api: DevApi) -> bool:
    """Empty the pools."""
    for pooled in await read_waiting(dev_api, None):
        await dev_api.drop(pooled.transaction.hash)
    return True


async def pending_transactions(dev_api: DevApi) -> list[dict[str, Any]]:
    """All transactions that wait."""
    return [
        pending_transaction_view(pooled.transaction)
        for pooled in await read_waiting(dev_api, None)
    ]


_COUNT: Final = Argument("count", parse_number, 1)
_INTERVAL: Final = Argument("interval", parse_number, None)
_SECONDS: Final = Argument("seconds", parse_number)
_TIME: Final = Argument("time", parse_moment_ms)
_ON: Final = Argument("on", parse_bool)

METHODS: Final = (
    Method("evm_mine", mine, (Argument("time", parse_mining, Mining()),), Cost.BLOCK),
    Method("hardhat_mine", mine_many_rising, (_COUNT, _INTERVAL), Cost.BLOCK),
    Method("anvil_mine", mine_many, (_COUNT, _INTERVAL), Cost.BLOCK),
    Method("evm_setAutomine", set_automine, (_ON,), Cost.LOOKUP),
    Method("anvil_setAutomine", set_automine_and_drain, (_ON,), Cost.LOOKUP),
    Method("hardhat_getAutomine", get_automine, (), Cost.LOOKUP),
    Method("anvil_getAutomine", get_automine, (), Cost.LOOKUP),
    Method(
        "evm_setIntervalMining",
        set_interval_ms,
        (Argument("milliseconds", parse_interval),),
        Cost.LOOKUP,
    ),
    Method("anvil_setIntervalMining", set_interval_s, (_SECONDS,), Cost.LOOKUP),
    Method("evm_increaseTime", increase_time, (_SECONDS,), Cost.LOOKUP),
    Method("anvil_increaseTime", increase_time, (_SECONDS,), Cost.LOOKUP),
    Method(
        "evm_setNextBlockTimestamp",
        set_next_time,
        (Argument("timestamp", parse_number),),
        Cost.LOOKUP,
    ),
    Method(
        "anvil_setNextBlockTimestamp",
        set_next_time,
        (Argument("timestamp", parse_number),),
        Cost.LOOKUP,
    ),
    Method("evm_setTime", set_time, (_TIME,), Cost.LOOKUP),
    Method("anvil_setTime", set_time, (_TIME,), Cost.LOOKUP),
    Method("hardhat_setLoggingEnabled", set_logging, (_ON,), Cost.LOOKUP),
    Method("anvil_setLoggingEnabled", set_logging, (_ON,), Cost.LOOKUP),
    Method("evm_snapshot", snapshot, (), Cost.LOOKUP),
    Method("anvil_snapshot", snapshot, (), Cost.LOOKUP),
    Method("evm_revert", revert, (Argument("snapshot", parse_snapshot),), Cost.BLOCK),
    Method("anvil_revert", revert, (Argument("snapshot", parse_snapshot),), Cost.BLOCK),
    Method("hardhat_reset", reset, (Argument("forking", parse_reset, None),), Cost.BLOCK),
    Method("anvil_reset", reset, (Argument("forking", parse_reset, None),), Cost.BLOCK),
    Method("hardhat_dropTransaction", drop_unless_mined, (HASH,), Cost.LOOKUP),
    Method("anvil_dropTransaction", drop_transaction, (HASH,), Cost.LOOKUP),
    Method("anvil_dropAllTransactions", drop_all, (), Cost.SEARCH),
    Method("eth_pendingTransactions", pending_transactions, (), Cost.SEARCH),
)
