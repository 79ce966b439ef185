"""The transactions of one run, drawn from its seed: a signed sequence for each account.

They pay and call anybody, on any shard. The results must be those of a single plain chain.
"""

from collections.abc import Callable, Sequence
from random import Random
from typing import Final, NamedTuple

from quarkparsec.chain.creation import create2_address, create_address
from quarkparsec.chain.transaction import Transaction
from quarkparsec.types import Recipient, ShardId
from tests.simulation.contracts import (
    BY_NONCE,
    CHILD,
    DEPLOYER,
    FAIL,
    NEWBORN,
    TILL,
    words,
)
from tests.simulation.scenery import WALLETS_PER_SHARD, factory_of, ledger_of, relay_of
from tests.simulation.wallet import Wallet, wallets

ToSend = dict[Recipient, list[Transaction]]
"""Transactions by sender, in nonce order."""


class Splits(NamedTuple):
    """The splits of one run."""

    shard_count: int
    """The initial number of shards."""
    times: int
    """How often it doubles."""


NO_SPLITS: Final = Splits(0, 0)
"""The number of shards is drawn and doesn't change."""


class Traffic(NamedTuple):
    """The transactions and shards of one run."""

    shard_count: int
    """The initial number of shards."""
    to_send: ToSend
    is_plain: bool = True
    """Whether a single plain chain would give the same results."""
    splits: int = 0
    """How often the number of shards doubles."""
    has_hogs: bool = False
    """Whether some clients use more than they pay for, and jobs seem to take long."""
    spreads: bool = False
    """Whether the chain has spread contracts."""
    has_tables: bool = False
    """Whether it has the contracts of `walks`."""

    @property
    def groups(self) -> int:
        """The final number of shards."""
        return self.shard_count << self.splits

    @property
    def piece_min(self) -> int:
        """A sweep must take this many entries at once, or it outlasts the run."""
        return 100 if self.has_tables else 10 if self.has_hogs else 1


TRANSACTIONS_PER_WALLET: Final = 8
TRANSACTIONS_MAX: Final = 96
"""For all wallets together, so that many shards don't make a run long."""
SALTS: Final = 4
"""Few enough that some creations collide at one address."""

CALL_GAS: Final = 150_000
CREATION_GAS: Final = 250_000
FUNDING_GAS: Final = 60_000
"""The address may have code by then."""

KINDS: Final = (
    "near",
    "far",
    "call",
    "relay",
    "recall",
    "spawn",
    "create",
    "deploy",
    "fund",
    "save",
)


def draw_splits(seed: int) -> Splits:
    """Half of the runs have no splits. Drawn separately, so that splits don't change the rest of a run."""
    random = Random(f"splits {seed}")
    if random.random() < 0.5:
        return NO_SPLITS
    return random.choice((Splits(1, 1), Splits(2, 1), Splits(1, 2), Splits(2, 2), Splits(1, 3)))


def draw_traffic(random: Random, only: Sequence[str] = (), splits: Splits = NO_SPLITS) -> Traffic:
    """Draw the transactions of all wallets. `only` limits them to these kinds, with equal weights."""
    shard_count, times = random.choice((1, 2, 2, 4)), 0
    if splits.times:
        shard_count, times = splits
    drawing = _Drawing(random, shard_count << times, only)
    return Traffic(shard_count, drawing.to_send(), splits=times)


class _Drawing:
    """Draws the kind of each transaction first, then its contents.

    It uses the final number of shards: accounts that share a shard at the end have always shared one.
    """

    def __init__(self, random: Random, shard_count: int, only: Sequence[str]) -> None:
        self._random: Final = random
        self._shards: Final = range(shard_count)
        self._wallets: Final = wallets(shard_count, WALLETS_PER_SHARD)
        row = min(
            TRANSACTIONS_PER_WALLET,
            TRANSACTIONS_MAX // (shard_count * WALLETS_PER_SHARD),
        )
        weights = [random.choice((0, 1, 1, 3)) for _ in KINDS]
        weights[0] = max(weights[0], 1)
        if only:
            weights = [int(kind in only) for kind in KINDS]
        self._kinds: Final = {
            wallet.recipient: random.choices(KINDS, weights, k=row)
            for group in self._wallets.values()
            for wallet in group
        }
        self._hot: Final = random.choice((None, random.choice(self._shards)))
        """If set, every call goes to this shard's contracts."""
        self._to_be_born: Final = self._future_contracts()

    def to_send(self) -> ToSend:
        return {
            wallet.recipient: [
                self._draw(kind, shard, wallet, nonce)
                for nonce, kind in enumerate(self._kinds[wallet.recipient])
            ]
            for shard, group in self._wallets.items()
            for wallet in group
        }

    def _future_contracts(self) -> list[Recipient]:
        """Addresses at which these transactions may create contracts."""
        created = [
            create_address(sender, nonce)
            for sender, kinds in self._kinds.items()
            for nonce, kind in enumerate(kinds)
            if kind == "create"
        ]
        spawned = [
            create2_address(factory_of(shard), salt, CHILD)
            for shard in self._shards
            for salt in range(SALTS)
        ]
        deployed = [create2_address(DEPLOYER, salt, NEWBORN) for salt in range(SALTS)]
        return created + spawned + deployed

    def _draw(self, kind: str, shard: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        draw: Callable[[ShardId, Wallet, int], Transaction] = getattr(self, f"_{kind}")
        return draw(shard, wallet, nonce)

    def _near(self, shard: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        to = self._random.choice(self._wallets[shard]).recipient
        return wallet.sign(nonce, to, value=self._amount())

    def _far(self, _: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        to = self._random.choice(self._wallets[self._any_shard()]).recipient
        return wallet.sign(nonce, to, value=self._amount())

    def _fund(self, _: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        to = self._random.choice(self._to_be_born)
        return wallet.sign(nonce, to, value=self._amount(), gas_limit=FUNDING_GAS)

    def _call(self, _: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        return self._order(wallet, nonce, ledger_of(self._any_shard()))

    def _relay(self, _: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        """Call a contract over one or two relays. Many live away from the home of their address."""
        away = self._random.choice(self._to_be_born)
        target = away if self._random.random() < 0.5 else ledger_of(self._any_shard())
        data = words(target) + self._arguments(amount := self._amount())
        if self._random.random() < 0.3:
            data = words(relay_of(self._any_shard())) + data
        return wallet.sign(nonce, relay_of(self._any_shard()), amount, data, CALL_GAS)

    def _recall(self, shard: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        """Call the ledger that the sender has created, or any ledger if it hasn't created one."""
        kinds = self._kinds[wallet.recipient][:nonce]
        if "create" not in kinds:
            return self._call(shard, wallet, nonce)
        ledger = create_address(wallet.recipient, kinds.index("create"))
        return self._order(wallet, nonce, ledger)

    def _order(self, wallet: Wallet, nonce: int, ledger: Recipient) -> Transaction:
        value = self._random.randrange(10**6)
        return wallet.sign(nonce, ledger, value, self._arguments(value), CALL_GAS)

    def _arguments(self, value: int) -> bytes:
        """What a ledger is asked to do with `value`."""
        fail = FAIL if self._random.random() < 0.1 else 0
        amount = self._random.choice((0, value // 2, value))
        watched = self._anybody() if self._random.random() < 0.5 else b""
        return words(self._anybody(), amount, fail, watched)

    def _spawn(self, _: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        by_nonce = BY_NONCE if self._random.random() < 0.3 else 0
        value = self._amount()
        endowment = self._random.choice((0, value))
        data = words(self._random.randrange(SALTS), endowment, by_nonce)
        return wallet.sign(nonce, factory_of(self._any_shard()), value, data, CREATION_GAS)

    def _create(self, _: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        return wallet.sign(nonce, None, self._amount(), NEWBORN, CREATION_GAS)

    def _deploy(self, _: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        data = words(self._random.randrange(SALTS)) + NEWBORN
        return wallet.sign(nonce, DEPLOYER, self._amount(), data, CREATION_GAS)

    def _save(self, _: ShardId, wallet: Wallet, nonce: int) -> Transaction:
        value = self._amount()
        amount = self._random.choice((0, value // 2, value, 2 * value))
        return wallet.sign(nonce, TILL, value, words(amount), CALL_GAS)

    def _amount(self) -> int:
        return self._random.choice((0, 1, self._random.randrange(10**6)))

    def _any_shard(self) -> ShardId:
        return ShardId(self._random.choice(self._shards) if self._hot is None else self._hot)

    def _anybody(self) -> Recipient:
        """A wallet or a contract, perhaps one that doesn't exist yet."""
        if self._random.random() < 0.3:
            return self._random.choice((*self._to_be_born, ledger_of(self._any_shard())))
        return self._random.choice(self._wallets[self._any_shard()]).recipient
