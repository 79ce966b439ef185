"""What a chain has told its clients, and the checks that it stays true."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final

from quarkparsec.errors import QuarkparsecError

Receipt = Mapping[str, Any]


class Ledger:
    """The accepted transactions and their receipts. Whatever contradicts them is counted in `errors`."""

    def __init__(self) -> None:
        self.committed = 0
        self.errors: Final = Counter[str]()
        self.head = 0
        """The highest block that any gateway has named."""
        self.waiting: Final[dict[str, float]] = {}
        """By hash, when each accepted transaction without a receipt was due to be sent."""
        self.nonces: Final = Counter[str]()
        """By sender, the number of its accepted transactions."""
        self._longest_wait_s = 0.0
        self._receipts: list[Receipt] = []

    @property
    def sent(self) -> int:
        return self.nonces.total()

    def accept(self, transaction_hash: str, sender: str, due_s: float) -> None:
        """A gateway has accepted a transaction. Nobody sends it again."""
        self.waiting[transaction_hash] = due_s
        self.nonces[sender] += 1

    def take_block(self, receipts: Sequence[Receipt] | None) -> None:
        """Take the receipts of the next block."""
        if receipts is None:
            self.errors["a block before the latest one is unknown"] += 1
            return
        for receipt in receipts:
            if (due_s := self.waiting.pop(receipt["transactionHash"], None)) is None:
                self.errors["a receipt of a transaction that was refused, or has one"] += 1
                continue
            self.committed += 1
            self._longest_wait_s = max(self._longest_wait_s, time.monotonic() - due_s)
            if receipt["status"] != "0x1":
                self.errors["reverted"] += 1
        self._receipts += receipts[-1:]

    def check_head(self, number: int, known: int) -> None:
        """Take a gateway's latest block. `known` was `head` before the question."""
        if number < known:
            self.errors["the latest block went back"] += 1
        self.head = max(self.head, number)

    def check_pending_nonce(self, sender: str, nonce: int) -> None:
        if nonce != self.nonces[sender]:
            self.errors["a pending nonce isn't the number of accepted transactions"] += 1

    def check_receipts(self, where: str, given: Sequence[Receipt], now: Sequence[Any]) -> None:
        """Compare receipts with what a node answers for their transactions now."""
        changed = (a for a, b in zip(given, now, strict=True) if a != b)
        self.errors.update(f"a receipt is gone or has changed at {where}" for _ in changed)

    def pop_receipts(self) -> list[Receipt]:
        """One receipt of each block since the last call. It has the block's hash, which covers the others."""
        receipts, self._receipts = self._receipts, []
        return receipts

    def pop_longest_wait_s(self) -> float:
        """The longest wait for a receipt since the last call."""
        longest_s, self._longest_wait_s = self._longest_wait_s, 0
        return longest_s

    @contextmanager
    def taking_errors(self) -> Iterator[None]:
        """Count the errors that end a run early, so that what it has found until then is still shown."""
        try:
            yield
        except* QuarkparsecError as errors:
            self.errors.update(_reasons(errors))

    def flaws(self) -> list[str]:
        """All that is wrong at the end of a run."""
        lost = [f"{self.committed:,} of {self.sent:,} were committed"] if self.waiting else []
        return [f"{count:,} × {words}" for words, count in self.errors.items()] + lost


def _reasons(error: BaseException) -> list[str]:
    if isinstance(error, BaseExceptionGroup):
        return [reason for inner in error.exceptions for reason in _reasons(inner)]
    return [str(error)]
