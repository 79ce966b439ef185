"""Traffic around spread contracts (`quarkparsec.state.spreading`): a token that is created during the run, and a
counter.

The token has few holders, and the balances of several are in one part. Payments often take all that a holder has.
Payments of nothing to the empty parts delete them, and later calls create them again. The token's words always add up
to 0, in every root block, and all results are those of one plain chain.
"""

from collections.abc import Callable
from functools import cache
from itertools import count
from random import Random
from typing import Final

from quarkparsec.chain.creation import create2_address, create_address
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.candidate import PAYMENT_GAS_MAX
from quarkparsec.state.spreading import SPREAD_ADDRESS, SWITCH_ON, part_of
from quarkparsec.types import Recipient, Slot
from tests.simulation.contracts import DEPLOYER, TALLY, labelled, words
from tests.simulation.scenery import WALLETS_PER_SHARD, relay_of
from tests.simulation.tokens import order
from tests.simulation.traffic import CALL_GAS, CREATION_GAS, TRANSACTIONS_MAX, Splits, Traffic
from tests.simulation.wallet import Wallet, wallets

MINT: Final = "mint(address,uint256)"
TRANSFER: Final = "transfer(address,uint256,bool)"
TAKE: Final = "take(address,uint256,bool,address)"
PAUSE: Final = "pause(bool)"

DEBT, PAUSED, NEGATIVE_PAUSED = 1, 2, 3
"""Positions in the token's storage. The balances are a mapping at 0."""

_SLOT_OF: Final = "0 MSTORE 64 0 SHA3"


def _is(function: str) -> str:
    return f"0 CALLDATALOAD 224 SHR 0x{order(function).hex()} EQ"


TOKEN_CODE: Final = labelled(
    f"""
    CALLDATASIZE ISZERO @end JUMPI
    {_is(PAUSE)} @pause JUMPI
    {PAUSED} SLOAD @fail JUMPI
    {_is(MINT)} @mint JUMPI
    CALLER {_is(TRANSFER)} @debit JUMPI POP 100 CALLDATALOAD
    :debit {_SLOT_OF} DUP1 SLOAD
    36 CALLDATALOAD DUP2 DUP2 LT @enough JUMPI POP DUP1
    :enough SWAP2 SWAP1 DUP3 SWAP1 SUB SWAP1 SSTORE @credit JUMP
    :mint 36 CALLDATALOAD DUP1 {DEBT} SLOAD SUB {DEBT} SSTORE
    :credit 4 CALLDATALOAD {_SLOT_OF} SWAP1 DUP2 SLOAD ADD DUP1 0 MSTORE SWAP1 SSTORE
    68 CALLDATALOAD @fail JUMPI
    32 0 LOG0 32 0 RETURN
    :pause 4 CALLDATALOAD DUP1 {PAUSED} SSTORE 0 SUB {NEGATIVE_PAUSED} SSTORE
    :end STOP
    :fail 0 0 REVERT
    """
)
"""`transfer(payee, amount, fail)` pays the amount, or all that the caller has; `take` does that for any payer. Both
log the payee's new balance. What is minted is also subtracted from the debt. While it is paused, these calls fail."""

FIRST_SUPPLY: Final = 50
NEW_TOKEN: Final = (
    labelled(
        f"""
        {FIRST_SUPPLY} ORIGIN {_SLOT_OF} SSTORE {FIRST_SUPPLY} 0 SUB {DEBT} SSTORE
        {len(TOKEN_CODE)} DUP1 @code 0 CODECOPY 0 RETURN .code
        """
    )
    + TOKEN_CODE
)
"""Init code that mints for the transaction's sender."""

ROW_MAX: Final = 10
"""Transactions of each account."""
EVERYTHING: Final = 10**9


def spread_traffic(random: Random, splits: Splits) -> Traffic:
    """The transactions of all wallets."""
    shard_count = splits.shard_count or random.choice((2, 2, 4, 4))
    to_send = _Drawing(random, shard_count << splits.times).to_send()
    return Traffic(shard_count, to_send, splits=splits.times, spreads=True)


def slot_of(holder: Recipient) -> Slot:
    """Where the token has a balance."""
    return Slot(keccak(words(holder, 0)))


@cache
def _beside(token: Recipient, holder: Recipient) -> Recipient:
    """Another holder whose balance is in the same part."""
    part = part_of(token, slot_of(holder))
    others = (Recipient(b"\x5e" * 16 + number.to_bytes(4, "big")) for number in count())
    return next(each for each in others if part_of(token, slot_of(each)) == part)


class _Drawing:
    def __init__(self, random: Random, shard_count: int) -> None:
        self._random: Final = random
        self._relays: Final = [relay_of(each) for each in range(shard_count)]
        groups = wallets(shard_count, WALLETS_PER_SHARD).values()
        self._people: Final = [each for group in groups for each in group]
        self._creator: Final = random.choice(self._people)
        self._token, self._creation = self._create(self._creator)
        some = [each.recipient for each in random.sample(self._people, 3)]
        self._holders: Final = [*some, *[_beside(self._token, each) for each in some[:2]]]
        self._draws: Final[dict[Callable[[Wallet, int], Transaction], int]] = {
            self._call: 6,
            self._relay: random.choice((0, 2)),
            self._touch: random.choice((1, 3)),
            self._count: random.choice((0, 1, 6)),
            self._send_money: random.choice((0, 1)),
        }

    def to_send(self) -> dict[Recipient, list[Transaction]]:
        pauser = self._random.choice([each for each in self._people if each is not self._creator])
        return {each.recipient: self._row(each, pauses=each is pauser) for each in self._people}

    def _row(self, wallet: Wallet, *, pauses: bool) -> list[Transaction]:
        length = min(ROW_MAX, TRANSACTIONS_MAX // len(self._people))
        draws = self._random.choices([*self._draws], [*self._draws.values()], k=length)
        row = [draw(wallet, nonce) for nonce, draw in enumerate(draws)]
        if wallet is self._creator:
            row[: len(self._creation)] = self._creation
        if pauses:
            first = self._random.randrange(length - 1)
            for nonce, is_paused in ((first, 1), (first + 1, 0)):
                row[nonce] = wallet.sign(nonce, self._token, 0, order(PAUSE, is_paused), CALL_GAS)
        return row

    def _create(self, wallet: Wallet) -> tuple[Recipient, list[Transaction]]:
        """The token's address, and one of the ways to ask for a spread contract."""
        way, asking = self._random.choice(("list", "deployer", "switch")), (SPREAD_ADDRESS,)
        if way == "list":
            creation = wallet.sign(0, None, 0, NEW_TOKEN, CREATION_GAS, listed=asking)
            return create_address(wallet.recipient, 0), [creation]
        if way == "deployer":
            creation = wallet.sign(
                0, DEPLOYER, 0, words(0) + NEW_TOKEN, CREATION_GAS, listed=asking
            )
            return create2_address(DEPLOYER, 0, NEW_TOKEN), [creation]
        switch = wallet.sign(0, SPREAD_ADDRESS, 0, SWITCH_ON, CALL_GAS)
        creation = wallet.sign(1, None, 0, NEW_TOKEN, CREATION_GAS)
        return create_address(wallet.recipient, 1), [switch, creation]

    def _call(self, wallet: Wallet, nonce: int) -> Transaction:
        return wallet.sign(nonce, self._token, 0, self._order(wallet), CALL_GAS)

    def _relay(self, wallet: Wallet, nonce: int) -> Transaction:
        """Let a contract that isn't spread call the token."""
        data = words(self._token) + self._order(wallet)
        return wallet.sign(nonce, self._random.choice(self._relays), 0, data, CALL_GAS)

    def _touch(self, wallet: Wallet, nonce: int) -> Transaction:
        """Send nothing, or seldom a little money, to a part: directly, or from a contract."""
        part = part_of(self._token, slot_of(self._random.choice(self._holders)))
        value = int(self._random.random() < 0.05)
        if self._random.random() < 0.5:
            return wallet.sign(nonce, part, value, gas_limit=PAYMENT_GAS_MAX)
        return wallet.sign(nonce, self._random.choice(self._relays), value, words(part), CALL_GAS)

    def _count(self, wallet: Wallet, nonce: int) -> Transaction:
        return wallet.sign(nonce, TALLY, gas_limit=CALL_GAS)

    def _send_money(self, wallet: Wallet, nonce: int) -> Transaction:
        """The token's own account is in one shard, wherever its code runs."""
        return wallet.sign(nonce, self._token, 5, gas_limit=PAYMENT_GAS_MAX)

    def _order(self, wallet: Wallet) -> bytes:
        random = self._random
        payee, payer = random.choices(self._holders, k=2)
        amount, fails = random.choice((0, 1, EVERYTHING, EVERYTHING)), int(random.random() < 0.1)
        minted = order(MINT, random.choice((payee, wallet.recipient)), random.randrange(100))
        taken = order(TAKE, payee, amount, fails, payer)
        return random.choice((minted, order(TRANSFER, payee, amount, fails), taken, taken))
