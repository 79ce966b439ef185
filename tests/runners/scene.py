"""One shard with a rich sender. Tests execute transactions on it."""

from dataclasses import dataclass, field
from typing import Any

from quarkparsec.chain.fork import Fork
from quarkparsec.chain.rules import USUAL_PERMISSIONS, Permissions
from quarkparsec.chain.transaction import DYNAMIC_FEE, Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.outcome import Done, Outcome
from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.place import Place
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Gas, Hash32, Recipient, ShardId, ShardKey, Slot, Wei
from tests.runners.dict_state import DictState

CHAIN_ID = 20803
ETHER = 10**18
BASE_FEE = 7
KEY = ShardKey(0)
"""The key of every account, unless a test sets another one."""
OTHER_KEY = ShardKey(2)
"""Another key of the same shard if there are two shards."""

SENDER = Recipient(b"\x11" * 16 + bytes(4))
COINBASE = Recipient(b"\xc0" * 20)


def recipient(number: int, home: int = 0) -> Recipient:
    """An address whose home key is `home`."""
    return Recipient(b"\xaa" * 12 + number.to_bytes(4, "big") + home.to_bytes(4, "big"))


def done(outcome: Outcome) -> Done:
    """The result of a transaction that must be in the block."""
    assert isinstance(outcome, Done), outcome
    return outcome


@dataclass
class Scene:
    """Add accounts first, then execute transactions."""

    fork: Fork = "prague"
    shard_id: int = 0
    shard_count: int = 1
    any_key: bool = True
    everywhere: frozenset[Recipient] = frozenset()
    base_fee: int = BASE_FEE
    permissions: Permissions = USUAL_PERMISSIONS
    state: DictState = field(default_factory=DictState)
    stale: StaleCopies | None = None
    collect_base_fee: bool = False

    def __post_init__(self) -> None:
        self.state.put(SENDER, ETHER)
        self.working = WorkingState(
            self.state, Place(ShardId(self.shard_id), self.shard_count), stale=self.stale
        )

    @property
    def journal(self) -> Journal:
        return self.working.journal

    @property
    def block(self) -> BlockContext:
        return BlockContext(
            CHAIN_ID,
            5,
            1_700_000_000,
            Gas(30_000_000),
            Wei(self.base_fee),
            COINBASE,
            keccak(b"seed"),
            lambda number: keccak(str(number).encode()),
            self.fork,
            self.any_key,
            self.everywhere,
            permissions=self.permissions,
            collect_base_fee=self.collect_base_fee,
        )

    def contract(self, at: Recipient, code: bytes, **rest: Any) -> Recipient:
        """Add a contract. `rest` is as for DictState.put."""
        self.state.put(at, code=code, nonce=1, **rest)
        return at

    def transaction(self, to: Recipient | None, **fields: Any) -> Transaction:
        """A transaction with enough gas. Unless `fields` say otherwise, it is from SENDER and has the next nonce."""
        if "nonce" not in fields:
            fields["nonce"] = self.journal.entry(fields.get("sender", SENDER)).nonce
        values: dict[str, Any] = {
            "type": DYNAMIC_FEE,
            "chain_id": CHAIN_ID,
            "max_priority_fee_per_gas": 1,
            "max_fee_per_gas": 100,
            "gas_limit": 1_000_000,
            "to": to,
            "value": 0,
            "data": b"",
            "access_list": (),
            "authorizations": (),
            "parity": 0,
            "r": 1,
            "s": 1,
            "sender": SENDER,
            "hash": Hash32(bytes(32)),
            "raw": b"",
        }
        return Transaction(**(values | fields))

    def outcome(self, to: Recipient | None, key: ShardKey = KEY, **fields: Any) -> Outcome:
        return execute(self.working, self.transaction(to, **fields), key, self.block)

    def execute(self, to: Recipient | None, key: ShardKey = KEY, **fields: Any) -> Done:
        """Execute a transaction that must be in the block and needs no other shard."""
        return done(self.outcome(to, key, **fields))

    def entry(self, of: Recipient) -> Entry:
        return self.journal.entry(of)

    def slot(self, of: Recipient, number: int) -> int:
        return self.journal.storage(of, Slot(number.to_bytes(32, "big")))
