"""A case of GeneralStateTests, executed by our decoder, executor and journal.

Ethereum's accounts have four fields, and the coinbase is paid at once. The state here is therefore that of
one shard. The tip is credited after the transaction, as in lane 4, and the reference trie computes the
root over four fields. The slots of spread contracts are put together again for that.
"""

from dataclasses import dataclass
from functools import cached_property
from typing import Any

import rlp

from quarkparsec.chain.log import Log
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.crypto.secp256k1 import public_key_of, signer_of
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.outcome import Done
from quarkparsec.state.account import Spread
from quarkparsec.state.place import Place
from quarkparsec.state.spreading import by_part, gather
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Gas, Hash32, Recipient, ShardId, ShardKey, Slot, Wei
from tests.runners.dict_state import DictState, storage_root

MAINNET = 1
KEY = ShardKey(0)


def number(text: str) -> int:
    return int(text, 16) if text.startswith("0x") else int(text)


def octets(text: str) -> bytes:
    return bytes.fromhex(text.removeprefix("0x"))


@dataclass(frozen=True)
class StateCase:
    """One entry of a test's Cancun results."""

    name: str
    test: dict[str, Any]
    post: dict[str, Any]
    is_spread: bool = False
    """Whether all contracts are spread: those that exist, and those that the transaction creates."""

    @cached_property
    def raw(self) -> bytes:
        return octets(self.post["txbytes"])

    @property
    def is_blob(self) -> bool:
        return self.raw[:1] == b"\x03"

    @property
    def expected_exception(self) -> str | None:
        exception: str | None = self.post.get("expectException")
        return exception

    def state(self) -> DictState:
        state = DictState()
        for recipient, account in self.test["pre"].items():
            storage = {number(slot): number(value) for slot, value in account["storage"].items()}
            state.put(
                octets(recipient),
                number(account["balance"]),
                nonce=number(account["nonce"]),
                code=octets(account["code"]),
                storage=storage,
            )
        if self.is_spread:
            secret = octets(self.test["transaction"]["secretKey"])
            _spread_all(state, Recipient(keccak(public_key_of(secret))[12:]))
        return state

    def block(self) -> BlockContext:
        env = self.test["env"]
        return BlockContext(
            MAINNET,
            number(env["currentNumber"]),
            number(env["currentTimestamp"]),
            Gas(number(env["currentGasLimit"])),
            Wei(number(env["currentBaseFee"])),
            Recipient(octets(env["currentCoinbase"])),
            Hash32(number(env["currentRandom"]).to_bytes(32, "big")),
            lambda block_number: keccak(str(block_number).encode()),
            "cancun",
            any_key=True,
            everywhere=frozenset(),
            spread_contracts=self.is_spread,
        )

    def transaction(self) -> Transaction:
        """Decode the transaction. Raises Rejected or InvalidInput, as for any received transaction."""
        return decode_transaction(
            protected(self.raw, octets(self.test["transaction"]["secretKey"]))
        )


def _spread_all(state: DictState, sender: Recipient) -> None:
    for recipient, account in [*state.accounts.items()]:
        if account.has_code:
            words = {slot: word for slot, word in state.slots[recipient].items() if word}
            for part, some in by_part(recipient, words).items():
                state.put(part, storage={int.from_bytes(at): word for at, word in some.items()})
            state.slots[recipient] = {}
            spread = account._replace(storage_root=EMPTY_TRIE_ROOT, spread=Spread.STORAGE)
            state.accounts[recipient] = spread
        elif recipient == sender:
            state.accounts[recipient] = account._replace(spread=Spread.CREATIONS)


def plain_root(state: DictState) -> Hash32:
    """Ethereum's state root. A part that belongs to no contract stays in it, and makes it wrong."""
    accounts = dict(state.accounts)

    def take_words(_: ShardId, part: Recipient) -> dict[Slot, int]:
        if part in accounts and not accounts[part].balance:
            del accounts[part]
        return state.slots.get(part, {})

    for recipient, account in state.accounts.items():
        if account.spread is Spread.STORAGE:
            assert account.storage_root == EMPTY_TRIE_ROOT
            root = storage_root(gather(recipient, 1, take_words))
            accounts[recipient] = account._replace(storage_root=root)
    return DictState(accounts).ethereum_root()


def protected(raw: bytes, secret: bytes) -> bytes:
    """A transaction signed again, for one chain (EIP-155). We refuse transactions that don't name a chain."""
    if raw[0] < 0xC0:
        return raw
    *fields, v, _, _ = rlp.decode(raw)
    if v not in (b"\x1b", b"\x1c"):
        return raw
    payload = rlp.encode([*fields, MAINNET, b"", b""])
    signature = signer_of(secret)(keccak(payload))
    r, s = int.from_bytes(signature[:32], "big"), int.from_bytes(signature[32:64], "big")
    encoded: bytes = rlp.encode([*fields, MAINNET * 2 + 35 + signature[64], r, s])
    return encoded


@dataclass(frozen=True)
class Result:
    root: Hash32
    logs_hash: Hash32
    error: QuarkparsecError | None


def run(case: StateCase) -> Result:
    state, block = case.state(), case.block()
    try:
        transaction = case.transaction()
        working = WorkingState(state, Place(ShardId(0), 1))
        done = execute(working, transaction, KEY, block)
    except (Rejected, InvalidInput) as error:
        return Result(plain_root(state), hash_logs(()), error)
    if not isinstance(done, Done):
        return Result(plain_root(state), hash_logs(()), Rejected(str(done)))
    credit_coinbase(working, block.coinbase, done.tip)
    state.absorb(working)
    return Result(plain_root(state), hash_logs(done.logs), None)


def credit_coinbase(working: WorkingState, coinbase: Recipient, tip: int) -> None:
    """Even a zero tip touches the coinbase, and so deletes an empty one (EIP-161)."""
    working.journal.begin_transaction(KEY)
    working.journal.add_balance(coinbase, tip)
    working.journal.end_transaction()


def hash_logs(logs: tuple[Log, ...]) -> Hash32:
    """What the tests commit to."""
    return keccak(rlp.encode([[log.recipient, list(log.topics), log.data] for log in logs]))
