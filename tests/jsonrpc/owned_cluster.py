"""A development chain without a network. It notes its owner's orders, and says that they are done."""

from __future__ import annotations

from contextlib import nullcontext

from quarkparsec.chain.impersonation import impersonated_in
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.node import Acknowledged
from quarkparsec.types import Hash32, Stage
from quarkparsec.wire.development import Order, Settings
from tests.jsonrpc.cluster import MemoryCluster


class OwnedCluster(MemoryCluster):
    """A DevApi."""

    def __init__(self) -> None:
        super().__init__()
        self.orders: list[Order] = []
        self.turn_to_sign = nullcontext()
        self.answer = 0
        """To every order."""
        self.present = Settings()
        self.sent: list[Transaction] = []
        self.awaited: list[Hash32] = []
        """The transactions for whose blocks somebody has waited."""

    async def order(self, order: Order) -> int:
        self.orders.append(order)
        return self.answer

    async def settings(self) -> Settings:
        return self.present

    async def until_mined(self, transaction_hash: Hash32) -> None:
        self.awaited.append(transaction_hash)

    async def drop(self, transaction_hash: Hash32) -> bool:
        return self.waiting.pop(transaction_hash, None) is not None

    def _admit(self, raw: bytes) -> Acknowledged | QuarkparsecError:
        sent = decode_transaction(raw, impersonated_in(raw))
        self.sent.append(sent)
        start = self.head().header.timestamp
        return Acknowledged(
            sent.hash, self._next_epoch(), start, self._home_of(sent), Stage.ADMITTED
        )
