"""The clients of a simulated cluster. They resend each transaction until it has a receipt."""

from collections.abc import Sequence
from random import Random
from typing import TYPE_CHECKING, Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.types import Hash32, Recipient, ShardKey
from tests.simulation.gateway import Gateway, MasterDirectory
from tests.simulation.traffic import ToSend

if TYPE_CHECKING:
    from tests.simulation.world import World

WINDOW: Final = 4
"""Transactions that a client has in flight."""


class Clients:
    """All clients of one run."""

    def __init__(self, world: World, to_send: ToSend, random: Random) -> None:
        """`random` is for what the gateways hear, and when: it changes nothing else that the seed draws."""
        self._world: Final = world
        self._to_send: Final = to_send
        self.directory: Final = MasterDirectory(world)
        self._random: Final = random
        self.gateways: Final = tuple(Gateway(world, self.directory, random) for _ in range(2))
        self._interval_ms: Final = world.random.choice(world.sends_every_ms)
        self._crowd: Final = world.random.choice((1, len(to_send)))
        """How many clients send at the same time."""

    @property
    def wanted(self) -> int:
        """The number of transactions that the clients want to send."""
        return sum(map(len, self._to_send.values()))

    @property
    def nonces(self) -> dict[Recipient, int]:
        """Each account's nonce at the end of the run."""
        return {sender: len(transactions) for sender, transactions in self._to_send.items()}

    @property
    def transactions(self) -> list[Transaction]:
        """All transactions that the clients want to send."""
        return [each for row in self._to_send.values() for each in row]

    def keys_of(self, transaction_hash: Hash32) -> Sequence[ShardKey]:
        """The shard keys that one of the gateways remembers for a transaction."""
        gateway = self.gateways[transaction_hash[0] % len(self.gateways)]
        return gateway.placement.keys_of(transaction_hash)

    def load(self) -> None:
        """Some clients send now, others later."""
        world = self._world
        world.at(world.now_ms + world.random.randint(1, self._interval_ms), self.load)
        for gateway in self.gateways:
            gateway.hear()
        for sender in world.random.sample(list(self._to_send), self._crowd):
            self._send_of(sender)

    def send_all(self) -> None:
        """All clients send now."""
        for sender in self._to_send:
            self._send_of(sender)

    def check(self) -> None:
        """At the end of the run, every gateway knows where the called contracts live."""
        called = {each.to for each in self.transactions if each.to is not None}
        for gateway in self.gateways:
            gateway.check(sorted(called))

    def _send_of(self, sender: Recipient) -> None:
        first = self._acknowledged_of(sender)
        under_way = self._to_send[sender][first : first + WINDOW]
        self._random.choice(self.gateways).send(under_way)

    def _acknowledged_of(self, sender: Recipient) -> int:
        acknowledged = self._world.checker.acknowledged
        for nonce, transaction in enumerate(self._to_send[sender]):
            if transaction.hash not in acknowledged:
                return nonce
        return len(self._to_send[sender])
