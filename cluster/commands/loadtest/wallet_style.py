"""The requests that a wallet makes around a transaction, as viem and ethers do.

Before it sends, a wallet reads the balance that it shows, the pending nonce, the tip and the latest block, and has
the gas estimated. Afterwards it asks for the receipt, at once and then after each new block.

The wallets of a load share a *provider*, as those of one application do. So the block number is polled once for all
of them, and the latest block is kept for as long as ethers keeps it.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final, Protocol

from cluster.commands.loadtest.signing import DynamicFeeTransaction, Signed
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.types import Recipient

POLL_S: Final = 0.05
"""The time between two requests for the block number. Libraries wait for seconds unless they are told otherwise; a
load would then need tens of thousands of wallets to keep a node busy."""

BLOCK_KEPT_S: Final = 0.25
"""The time for which the latest block is used again: ethers' `cacheTimeout`."""

RETRY_WAITS_S: Final = (0.15, 0.3, 0.6, 1.2, 2.4, 4.8)
"""The waits before a read is repeated that the node couldn't serve. The first three are viem's; it then gives up."""

ESTIMATE_FACTOR_MAX: Final = 2
"""An estimate may be so many times a gas limit that is known to be enough. Nodes add margins of their own."""

BASE_FEE_FACTOR: Final = 2
"""A fee cap is the tip and so many times the latest base fee, as in ethers."""

_TRANSFER: Final = bytes.fromhex("a9059cbb")
_BALANCE_OF: Final = "0x70a08231"
"""The selectors of ERC-20's `transfer` and `balanceOf`."""


class Caller(Protocol):
    """What a provider needs of a JSON-RPC client."""

    async def call(self, method: str, *params: Any) -> Any: ...


class Provider:
    """The connection of any number of wallets to a node. With `slowdown`, all its waits are so many times longer."""

    def __init__(self, client: Caller, slowdown: float = 1) -> None:
        self.retries = 0
        """How many reads were repeated."""
        self._client: Final = client
        self._slowdown: Final = slowdown
        self._head: Final = _SharedRead(partial(self._read, "eth_blockNumber"), POLL_S * slowdown)
        self._latest: Final = _SharedRead(
            partial(self._read, "eth_getBlockByNumber", "latest", False), BLOCK_KEPT_S * slowdown
        )

    async def prepare(self, sender: Recipient, signed: Signed) -> None:
        """Ask what a wallet needs to make the transaction `signed`. Raises Unavailable.

        It is signed already, so that signing doesn't limit the load. Raises Rejected if the answers contradict it.
        """
        _, nonce, _, _, gas_limit, to, value, calldata = _fields_of(signed)
        number = int.from_bytes
        await self._ask(sender, number(nonce), number(gas_limit), to, number(value), calldata)

    async def fill(self, sender: Recipient, draft: DynamicFeeTransaction) -> DynamicFeeTransaction:
        """Return `draft` with the fees and the gas limit that the node suggests. Raises Unavailable.

        Raises Rejected if the answers contradict its nonce, or its gas limit, which is known to be enough.
        """
        block, tip, estimate = await self._ask(
            sender, draft.nonce, draft.gas_limit, draft.to, draft.value, draft.data
        )
        fee_cap = BASE_FEE_FACTOR * int(block["baseFeePerGas"], 16) + tip
        return draft._replace(tip=tip, fee_cap=fee_cap, gas_limit=estimate)

    async def _ask(
        self, sender: Recipient, nonce: int, gas_limit: int, to: bytes, value: int, calldata: bytes
    ) -> tuple[Any, int, int]:
        """Make a wallet's reads for a transaction. Returns the latest block, the tip and the estimate of its gas."""
        call, owner = self._read, data(sender)
        if calldata.startswith(_TRANSFER):
            question = {"to": data(to), "data": _BALANCE_OF + sender.hex().zfill(64)}
            await call("eth_call", question, "latest")
        else:
            await call("eth_getBalance", owner, "latest")
        pending = int(await call("eth_getTransactionCount", owner, "pending"), 16)
        if pending != nonce:
            raise Rejected(f"the pending nonce is {pending}, not {nonce}")
        block = await self._latest.result()
        tip = int(await call("eth_maxPriorityFeePerGas"), 16)
        request = {"from": owner, "to": data(to), "value": hex(value)}
        estimate = int(await call("eth_estimateGas", request | {"data": data(calldata)}), 16)
        if estimate > ESTIMATE_FACTOR_MAX * gas_limit:
            raise Rejected(f"the estimate of {estimate} gas is far more than the call needs")
        return block, tip, estimate

    async def wait_for_receipt(self, signed: Signed) -> dict[str, Any]:
        """Return the receipt of `signed`, however long that takes. Raises Rejected, Unavailable."""
        head = await self._head.result()
        while True:
            receipt: dict[str, Any] | None = await self._read(
                "eth_getTransactionReceipt", data(signed.hash)
            )
            if receipt is not None:
                return receipt
            head = await self._head.changed_from(head)

    async def _read(self, method: str, *params: object) -> Any:
        """Return the result of a call that changes nothing, and so can be repeated. Raises Rejected, Unavailable."""
        for wait_s in RETRY_WAITS_S:
            try:
                return await self._client.call(method, *params)
            except Rejected as error:
                raise Rejected(f"{method}: {error}") from None
            except Unavailable:
                self.retries += 1
                await asyncio.sleep(wait_s * self._slowdown)
        return await self._client.call(method, *params)


def _fields_of(signed: Signed) -> list[bytes]:
    """Return the fields of an EIP-1559 transaction, from the chain id to the call data."""
    fields: Any = rlp.decode(signed.raw[1:])
    return [bytes(field) for field in fields[:8]]


class _SharedRead:
    """A read whose result serves all callers for `kept_s` after it has arrived."""

    def __init__(self, read: Callable[[], Awaitable[Any]], kept_s: float) -> None:
        self._read: Final = read
        self._kept_s: Final = kept_s
        self._result: Any = None
        self._expires_s = 0.0
        self._asking: Final = asyncio.Lock()
        self._polling: Final = asyncio.Lock()

    async def result(self) -> Any:
        """Return the result, which is fetched if it has expired. Raises Rejected, Unavailable."""
        if time.monotonic() >= self._expires_s:
            async with self._asking:
                if time.monotonic() >= self._expires_s:
                    self._result = await self._read()
                    self._expires_s = time.monotonic() + self._kept_s
        return self._result

    async def changed_from(self, known: object) -> Any:
        """Wait until the result differs from `known`, and return it. Only one caller polls at a time."""
        if self._result == known:
            async with self._polling:
                while await self.result() == known:  # noqa: ASYNC110 - only polling can tell
                    await asyncio.sleep(self._kept_s)
        return self._result
