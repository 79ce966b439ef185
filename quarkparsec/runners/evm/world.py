"""What all frames of one transaction share: the journal, the block, and what the transaction collects.

Everything that a failed frame must undo is in the journal's undo log or in the fields that `checkpoint` copies.
"""

from collections.abc import Callable
from typing import Any

from quarkparsec.chain.log import Log
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Unavailable
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm.destinations import Destinations
from quarkparsec.runners.evm.rules import Rules
from quarkparsec.state.journal import Journal
from quarkparsec.types import Hash32, Recipient

MONEY = Recipient(b"\xee" * 20)
"""The address that stands for the chain's own money, as if that were a token (ERC-7528)."""

TRANSFER_TOPIC = keccak(b"Transfer(address,address,uint256)")


class OutOfTime(Unavailable):
    """An execution took longer than it may."""


Checkpoint = tuple[int, int, int, int, int]
"""What a failed frame is rolled back to: the lengths of undo log, logs and destroyed; refund and burned."""


class World:
    """The shared state of one transaction's frames."""

    __slots__ = (
        "block",
        "burned",
        "callees",
        "creates_at_home",
        "destinations",
        "destroyed",
        "failed_frames",
        "gas_price",
        "has_access_list",
        "hashed",
        "journal",
        "logs",
        "origin",
        "out_of_time",
        "refund",
        "rules",
        "run",
        "run_call",
        "signature_checks",
        "spreads",
        "stubs",
        "traces_transfers",
        "translations",
    )

    def __init__(
        self,
        journal: Journal,
        block: BlockContext,
        rules: Rules,
        origin: Recipient,
        gas_price: int,
        out_of_time: Callable[[], bool] | None = None,
    ) -> None:
        self.journal = journal
        self.block = block
        self.rules = rules
        self.run = rules.run
        self.run_call = rules.run_call
        self.origin = origin
        self.gas_price = gas_price
        self.out_of_time = out_of_time
        self.destinations: dict[bytes, Destinations] = {}
        """The jump destinations of each code in which the plain interpreter has jumped."""
        self.translations: dict[bytes, Any] = {}
        """The translated codes of other machines than the EVM (`runners.host`)."""
        self.logs: list[Log] = []
        self.callees: set[Recipient] = set()
        """The accounts that contracts have called, created or left their money to, also in frames that failed."""
        self.destroyed: list[Recipient] = []
        """Contracts to delete when the transaction ends (EIP-6780)."""
        self.stubs: list[Recipient] = []
        """Contracts with other shard keys, whose code the transaction saw as a stub (`contract_rule`)."""
        self.hashed: dict[int, bytes] | None = None
        """The inputs that were hashed, by their hashes, if they are recorded (`runners.prediction`)."""
        self.signature_checks: dict[bytes, bytes] | None = None
        """The results of earlier signature checks, where calls are run repeatedly (`Journal.signature_checks`)."""
        self.has_access_list = False
        self.spreads = False
        """Whether the access list asks for new contracts to be spread."""
        self.creates_at_home = False
        """Whether new contracts get their home keys. An unsigned call leaves that out: it can't see their keys."""
        self.failed_frames = 0
        """How many frames have been rolled back."""
        self.refund = 0
        self.burned = 0
        """Wei of contracts that destroyed themselves with themselves as beneficiary."""
        self.traces_transfers = False
        """Whether each payment appears as a log (eth_simulateV1)."""

    # --- frames that fail

    def checkpoint(self) -> Checkpoint:
        return (
            self.journal.begin(),
            len(self.logs),
            len(self.destroyed),
            self.refund,
            self.burned,
        )

    def rollback(self, checkpoint: Checkpoint) -> None:
        """Undo everything since `checkpoint`."""
        undo, logs, destroyed, self.refund, self.burned = checkpoint
        self.failed_frames += 1
        self.journal.rollback(undo)
        del self.logs[logs:]
        del self.destroyed[destroyed:]

    def hash(self, data: bytes) -> int:
        """Compute KECCAK256 of `data` outside of machine code. Preimages are recorded if `hashed` is set,
        because their hashes are often slots or addresses.
        """
        hashed, preimages = int.from_bytes(keccak(data), "big"), self.hashed
        if preimages is not None:
            preimages[hashed] = bytes(data)
        return hashed

    def log_transfer(self, sender: Recipient, recipient: Recipient, value: int) -> None:
        """Emit an ERC-20 Transfer log for a payment of `value` in the native currency, from the pseudo-address of
        ERC-7528."""
        words = (party.rjust(32, b"\0") for party in (sender, recipient))
        topics = (TRANSFER_TOPIC, *map(Hash32, words))
        self.logs.append(Log(MONEY, topics, value.to_bytes(32, "big")))

    def check_time(self) -> None:
        """Raise OutOfTime if the execution takes too long. Every frame checks this, and loops every few milliseconds.

        A precompiled contract isn't interrupted; the slowest takes about 0.4 s for 16 M gas. OutOfTime can come from
        anywhere in the code, so the caller that limits the time must roll the journal back to 0.
        """
        if self.out_of_time is not None and self.out_of_time():
            raise OutOfTime("execution timeout")

    def get_balance(self, recipient: Recipient) -> int:
        return self.journal.entry(recipient).balance
