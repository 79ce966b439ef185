"""A shard key presented as a network of its own, at the URL /key/<8 hex digits>.

The network has the chain id of the key. Every account appears as it does under the key: if its entry in the key's
shard has that key, then with its balance, nonce, code and storage; otherwise with its nonce only, without money or
storage, and with the stub if it is a contract. So a wallet sees an account that can't pay, and a transaction that it
signs anyway is refused for that reason. Calls run under the key. Blocks, receipts and logs are those of the cluster,
and include the key's transactions.

Transactions for other chain ids are refused here, even if they are for another network of this cluster. A wallet that
confuses its networks gets an error.
"""

import re
from collections.abc import Sequence
from typing import Any, Final

from quarkparsec.chain.chain_ids import key_chain_id
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected
from quarkparsec.jsonrpc.node import (
    Accesses,
    Acknowledged,
    CallOutcome,
    Node,
    Simulation,
)
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.queries.accounts import AccountInfo, ReadAccount
from quarkparsec.shard.queries.query import Query
from quarkparsec.state.account import Account
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Epoch,
    Gas,
    Recipient,
    ShardKey,
)
from quarkparsec.wire.simulation import SimulatedBlock
from quarkparsec.wire.traces import Trace, TraceOptions

_KEY: Final = re.compile(r"/key/([0-9a-fA-F]{8})", re.ASCII)

_PLACEHOLDER_SENDER: Final = Recipient(bytes(RECIPIENT_BYTES))
"""Passed as the sender when only the chain id matters, so that no signature is recovered."""


def parse_path(path: str) -> ShardKey | None:
    """Return the shard key in a URL's `path`, or None for the cluster's own URL. Raises InvalidInput for any other
    path.
    """
    if path in ("", "/"):
        return None
    named = _KEY.fullmatch(path)
    if named is None:
        raise InvalidInput("not found: use / or /key/ followed by a shard key of 8 hex digits")
    return ShardKey(int(named[1], 16))


class KeyNode:
    """A `Node` for one shard key, on top of the cluster's."""

    def __init__(self, cluster: Node, key: ShardKey) -> None:
        """Show the cluster under one key. Raises InvalidInput if its chain id is too large for such networks."""
        self._cluster: Final = cluster
        self._key: Final = key
        self.chain_id: Final = key_chain_id(cluster.chain_id, key)

    def __getattr__(self, name: str) -> Any:
        """Delegate to the cluster whatever doesn't depend on the key: blocks, receipts, logs, filters."""
        return getattr(self._cluster, name)

    async def request[Result](self, query: Query[Any, Result]) -> Result:
        return await self._cluster.request(query.under(self._key))

    async def request_all[Result](self, queries: Sequence[Query[Any, Result]]) -> Sequence[Result]:
        return await self._cluster.request_all([query.under(self._key) for query in queries])

    async def submit(self, raws: Sequence[bytes]) -> Sequence[Acknowledged | QuarkparsecError]:
        refusals = [self._refusal(raw) for raw in raws]
        ours = [raw for raw, refusal in zip(raws, refusals, strict=True) if refusal is None]
        outcomes = iter(await self._cluster.submit(ours))
        return [next(outcomes) if refusal is None else refusal for refusal in refusals]

    async def account(self, recipient: Recipient, epoch: Epoch) -> Account | None:
        return await self.request(ReadAccount(recipient, epoch))

    async def pending_nonce(self, recipient: Recipient, key: ShardKey | None = None) -> int:
        return await self._cluster.pending_nonce(recipient, self._key if key is None else key)

    async def account_infos(
        self, recipients: Sequence[Recipient], epoch: Epoch
    ) -> Sequence[AccountInfo | None]:
        return [None] * len(recipients)  # a query for many accounts knows nothing of keys

    async def call_together(
        self, client: str, requests: Sequence[CallMessage], epoch: Epoch
    ) -> Sequence[CallOutcome | None]:
        return await self._cluster.call_together(
            client, list(map(self._with_key, requests)), epoch
        )

    async def call(self, request: CallMessage, epoch: Epoch, *, is_next: bool = False) -> bytes:
        return await self._cluster.call(self._with_key(request), epoch, is_next=is_next)

    async def estimate_gas(self, request: CallMessage, epoch: Epoch) -> Gas:
        return await self._cluster.estimate_gas(self._with_key(request), epoch)

    async def list_accesses(self, request: CallMessage, epoch: Epoch) -> Accesses:
        return await self._cluster.list_accesses(self._with_key(request), epoch)

    async def simulate(self, wanted: Simulation, epoch: Epoch) -> Sequence[SimulatedBlock]:
        blocks = [
            block._replace(
                calls=tuple(
                    [call._replace(request=self._with_key(call.request)) for call in block.calls]
                )
            )
            for block in wanted.blocks
        ]
        return await self._cluster.simulate(wanted._replace(blocks=tuple(blocks)), epoch)

    async def trace_call(
        self, request: CallMessage, epoch: Epoch, options: TraceOptions, *, is_next: bool = False
    ) -> Trace:
        return await self._cluster.trace_call(
            self._with_key(request), epoch, options, is_next=is_next
        )

    # --- internals

    def _with_key(self, request: CallMessage) -> CallMessage:
        return request._replace(key=self._key) if request.key is None else request

    def _refusal(self, raw: bytes) -> QuarkparsecError | None:
        """Return the error for `raw` if it is malformed or signed for another chain id, or else None."""
        try:
            signed_for = decode_transaction(raw, _PLACEHOLDER_SENDER).chain_id
        except QuarkparsecError as error:
            return error
        if signed_for == self.chain_id:
            return None
        return Rejected(f"invalid chain id for signer: have {signed_for} want {self.chain_id}")
