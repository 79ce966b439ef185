"""Four shards with ready-made accounts, for tests of lanes and blocks. `rounds.py` runs and checks their rounds."""

from collections.abc import Mapping
from random import Random
from typing import Any, Final

from msgspec.structs import replace

from quarkparsec.chain.creation import PLACEMENT, create2_address, create_address
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import EMPTY_HASH
from quarkparsec.shard.candidate import Candidate, Stage
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.state.account import Account
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.spreading import part_of
from quarkparsec.types import (
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    home_key,
    shard_of,
)
from tests.shard.rounds import (
    BASE_FEE,
    COINBASE,
    RoundHarness,
    RoundResult,
    genesis_context,
    genesis_store,
)
from tests.shard.shuffling import ShufflingNetwork
from tests.simulation.wallet import CHAIN_ID, Wallet, wallets

SHARD_COUNT: Final = 4
SHARDS: Final = tuple(map(ShardId, range(SHARD_COUNT)))
ETHER: Final = 10**18
CHAIN: Final = genesis_context(CHAIN_ID)._replace(spread_contracts=True)
RULES: Final = AdmissionRules(CHAIN_ID, CHAIN.fork, CHAIN.gas_limit, CHAIN.gas_limit, COINBASE)
PRICE: Final = 10
"""The gas price of every transaction: the base fee and a tip of 3."""
DEPLOYER: Final = Recipient(b"\x4e" * 16 + bytes(4))
"""The deployer in tests that have one. It runs under any key, and its home is shard 0."""
GAS: Final = 1_000_000

PEOPLE: Final = tuple(wallets(SHARD_COUNT, 3).values())
"""Three accounts with their homes in each shard. Each has one ether."""


def contract_at(key: int, number: int = 1) -> Recipient:
    """A recipient whose home key is `key`."""
    return Recipient(b"\xdd" * 12 + number.to_bytes(4, "big") + key.to_bytes(4, "big"))


def sign(wallet: Wallet, nonce: int, to: Recipient | None, **fields: Any) -> Transaction:
    """A transaction for the cluster's chain id, with enough gas for almost anything."""
    terms = {"gas_limit": GAS, "fee_cap": 100, "tip": PRICE - BASE_FEE}
    return wallet.sign(nonce, to, **(terms | fields))


def requesting(key: int) -> dict[str, Any]:
    """The access list with which a transaction asks for the key of its new contracts."""
    return {"listed": (PLACEMENT,), "slots": (key.to_bytes(32, "big"),)}


def no_slots(*_: object) -> dict[bytes, int]:
    """For a shard that sends no pages."""
    return {}


def home_of(recipient: Recipient) -> ShardId:
    return shard_of(home_key(recipient), SHARD_COUNT)


def number_of(recipient: Recipient) -> int:
    """A recipient as an EVM word."""
    return int.from_bytes(recipient, "big")


def nonce_for_home(creator: Recipient, home: int) -> int:
    """The first nonce at which the created contract's home is shard `home`."""
    nonce = 0
    while home_of(create_address(creator, nonce)) != home:
        nonce += 1
    return nonce


def salt_for_home(initcode: bytes, home: int) -> int:
    """The first salt at which the deployer's new contract has its home in shard `home`."""
    salt = 0
    while home_of(create2_address(DEPLOYER, salt, initcode)) != home:
        salt += 1
    return salt


class FourShards(RoundHarness):
    """The shards, and what a user sees of them."""

    def __init__(
        self,
        contracts: Mapping[Recipient, bytes] | None = None,
        balances: Mapping[tuple[Recipient, int], int] | None = None,
        *,
        any_key: bool = True,
        deployer: bytes = b"",
        keys: Mapping[Recipient, int] | None = None,
    ) -> None:
        """Create the shards with `PEOPLE` and `contracts`, which have one ether each, at home or under their `keys`.

        `balances`: (recipient, key) → wei. `deployer`: its code.
        """
        everywhere = frozenset({DEPLOYER} if deployer else ())
        super().__init__(CHAIN._replace(any_key=any_key, everywhere=everywhere))
        self.wanting_turns: list[ShardId] = []
        entries: dict[ShardId, dict[Recipient, GenesisEntry]] = {shard: {} for shard in SHARDS}
        for group in PEOPLE:
            for wallet in group:
                _put(entries, wallet.recipient, home_key(wallet.recipient), ETHER)
        self.contracts = {
            at: ShardKey((keys or {}).get(at, home_key(at))) for at in contracts or {}
        }
        """Where contracts live, as in the gateway's directory."""
        for at, code in (contracts or {}).items():
            entries[home_of(at)][at] = GenesisEntry(self.contracts[at], 1, 0, code, {})
            _put(entries, at, self.contracts[at], ETHER, code)
        for (who, key), balance in (balances or {}).items():
            _put(entries, who, key, balance)
        if deployer:
            known = GenesisEntry(home_key(DEPLOYER), 1, 0, deployer, {})
            for shard_id in SHARDS:
                entries[shard_id][DEPLOYER] = known
        for shard_id in SHARDS:
            self.open(shard_id, genesis_store(Place(shard_id, SHARD_COUNT), entries[shard_id]))

    # --- the user's view

    def account(self, who: Recipient, shard_id: int) -> Account | None:
        return self.states[ShardId(shard_id)].account(who)

    def balance(self, who: Recipient, shard_id: int | None = None) -> int:
        """The balance at home, or on the given shard."""
        shard = shard_of(home_key(who), SHARD_COUNT) if shard_id is None else shard_id
        account = self.account(who, shard)
        return account.balance if account else 0

    def nonce(self, who: Recipient) -> int:
        account = self.account(who, shard_of(home_key(who), SHARD_COUNT))
        return account.nonce if account else 0

    def slot(self, at: Recipient, number: int, shard_id: int | None = None) -> int:
        shard = shard_of(home_key(at), SHARD_COUNT) if shard_id is None else shard_id
        slot = Slot(number.to_bytes(32, "big"))
        return self.states[ShardId(shard)].storage(at, slot)

    def spread_word(self, at: Recipient, slot: bytes) -> int:
        """A word of a spread contract."""
        part = part_of(at, Slot(slot))
        return self.states[home_of(part)].storage(part, Slot(slot))

    def code(self, at: Recipient, shard_id: int) -> bytes:
        account = self.account(at, shard_id)
        if account is None or account.code_hash == EMPTY_HASH:
            return b""
        return self.states[ShardId(shard_id)].code(account.code_hash) or b""

    def candidate(self, transaction: Transaction, key: int | None = None) -> Candidate:
        """A transaction with its frames' key, as a gateway sends it."""
        to, known = transaction.to, None
        runs_code = to in self.chain.everywhere or to in self.contracts
        if to is None or to in self.chain.everywhere:
            to = transaction.sender
        else:
            known = self.contracts.get(to)
        at_home = home_key(to) if key is None else ShardKey(key)
        frame_key = at_home if known is None else known
        return Candidate(transaction, frame_key, runs_code)

    # --- rounds

    def run(
        self,
        *transactions: Transaction | Candidate,
        random: Random | None = None,
        lost: float = 0.0,
        repeated: float = 0.0,
        delay_ms: int = 0,
        turn: int | None = None,
        **options: Any,
    ) -> RoundResult:
        """Run and commit one round, with `transactions` in the pools of their senders' shards.

        `random`, `lost`, `repeated` and `delay_ms` describe the network, and `options` go to `run_round`.
        `turn`: the shard that gets the turn, and all of whose transactions want it. Otherwise, shards get turns in
        the order in which they have asked.
        """
        candidates = [self._as_candidate(transaction, turn) for transaction in transactions]
        if turn is None and self.wanting_turns:
            turn = self.wanting_turns.pop(0)
        network = ShufflingNetwork(random or Random(0), lost, repeated, delay_ms)
        result = self.run_round(candidates, network, turn=turn, **options)
        self.tallies = {}
        for shard_id, work in self.worklists.items():
            self.tallies[shard_id] = work.tallies.report(self.caches[shard_id].predictor, shard_id)
            if work.wants_turn and shard_id not in self.wanting_turns:
                self.wanting_turns.append(shard_id)
            for address in result.blocks[shard_id].summary.created:
                self.contracts.setdefault(address.recipient, address.shard_key)
        return result

    def _as_candidate(self, sent: Transaction | Candidate, turn: int | None) -> Candidate:
        candidate = sent if isinstance(sent, Candidate) else self.candidate(sent)
        wants_turn = self.origin_of(candidate) == turn
        return replace(candidate, stage=Stage.WANTS_TURN) if wants_turn else candidate

    def admission_rules(self) -> AdmissionRules:
        return RULES


def _put(
    entries: dict[ShardId, dict[Recipient, GenesisEntry]],
    who: Recipient,
    key: int,
    balance: int,
    code: bytes = b"",
) -> None:
    shard_key = ShardKey(key)
    entry = GenesisEntry(shard_key, 1 if code else 0, balance, code, {})
    entries[shard_of(shard_key, SHARD_COUNT)][who] = entry
