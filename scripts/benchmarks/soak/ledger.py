"""Records a chain's answers to its clients, and checks that later answers agree with them."""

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
        self.reads = 0
        self.errors: Final = Counter[str]()
        self.head = 0
        """The highest block that any gateway has reported."""
        self.waiting: Final[dict[str, float]] = {}
        """By hash, when each accepted transaction without a receipt was due to be sent."""
        self.nonces: Final = Counter[str]()
        """By sender, the number of its accepted transactions."""
        self._unanswered: Final[dict[str, list[Receipt]]] = {}
        """By hash, the transactions that are being sent, with the receipts that have overtaken the answer."""
        self._indexed: Final[dict[str, Receipt]] = {}
        self._told: Final[dict[str, Receipt]] = {}
        """By hash, the receipts that only the indexer has got so far, and those that only a wallet has."""
        self._longest_wait_s = 0.0
        self._receipts: list[Receipt] = []

    @property
    def sent(self) -> int:
        return self.nonces.total()

    def announce(self, transaction_hash: str) -> None:
        """Record that a transaction is about to be sent. The indexer may see it before its wallet has an answer."""
        self._unanswered[transaction_hash] = []

    def accept(self, transaction_hash: str, sender: str, due_s: float) -> None:
        """Record that a gateway has accepted a transaction. It is never sent again."""
        self.waiting[transaction_hash] = due_s
        self.nonces[sender] += 1
        self._record_early_receipts(transaction_hash)

    def refuse(self, transaction_hash: str) -> None:
        """Record that a gateway has refused a transaction, which then must get no receipt."""
        self._record_early_receipts(transaction_hash)

    def _record_early_receipts(self, transaction_hash: str) -> None:
        for receipt in self._unanswered.pop(transaction_hash, ()):
            self._record(receipt)

    def record_block(self, receipts: Sequence[Receipt] | None) -> None:
        """Record the receipts of the next block. None means that the gateway doesn't know the block."""
        if receipts is None:
            self.errors["a block before the latest one is unknown"] += 1
            return
        for receipt in receipts:
            if (early := self._unanswered.get(receipt["transactionHash"])) is None:
                self._record(receipt)
            else:
                early.append(receipt)
        self._receipts += receipts[-1:]

    def _record(self, receipt: Receipt) -> None:
        transaction_hash = receipt["transactionHash"]
        if (due_s := self.waiting.pop(transaction_hash, None)) is None:
            self.errors[
                "a receipt of a transaction that was refused, or already has a receipt"
            ] += 1
            return
        self.committed += 1
        self._longest_wait_s = max(self._longest_wait_s, time.monotonic() - due_s)
        if receipt["status"] != "0x1":
            self.errors["reverted"] += 1
        self._indexed[transaction_hash] = receipt
        self._match(transaction_hash)

    def record_wallets_receipt(self, transaction_hash: str, receipt: Receipt) -> None:
        """Record the `receipt` that a wallet has got for its transaction. It must equal the indexer's."""
        self._told[transaction_hash] = receipt
        self._match(transaction_hash)

    def _match(self, transaction_hash: str) -> None:
        has_both = transaction_hash in self._indexed and transaction_hash in self._told
        if has_both and self._indexed.pop(transaction_hash) != self._told.pop(transaction_hash):
            self.errors["a wallet's receipt differs from that in the block"] += 1

    def is_indexed(self, transaction_hash: str) -> bool:
        """Return whether the indexer has the receipt for which a wallet still waits."""
        return transaction_hash in self._indexed

    def check_head(self, number: int, known: int) -> None:
        """Check that a gateway's latest block `number` isn't below `known`, which was `head` before the request."""
        if number < known:
            self.errors["the latest block went back"] += 1
        self.head = max(self.head, number)

    def check_receipts(self, where: str, given: Sequence[Receipt], now: Sequence[Any]) -> None:
        """Count an error for each receipt in `given` that differs from the answer in `now` of the node `where`."""
        changed = (a for a, b in zip(given, now, strict=True) if a != b)
        self.errors.update(f"a receipt is gone or has changed at {where}" for _ in changed)

    def pop_receipts(self) -> list[Receipt]:
        """Return one receipt of each block since the last call. It has the block's hash, which covers the others."""
        receipts, self._receipts = self._receipts, []
        return receipts

    def pop_longest_wait_s(self) -> float:
        """Return the longest wait for a receipt since the last call."""
        longest_s, self._longest_wait_s = self._longest_wait_s, 0
        return longest_s

    @contextmanager
    def recording_errors(self) -> Iterator[None]:
        """Count the errors that end a run early, so that what it has found until then is still shown."""
        try:
            yield
        except* QuarkparsecError as errors:
            self.errors.update(_reasons(errors))

    def flaws(self) -> list[str]:
        """Return all errors, and the number of lost transactions, at the end of a run."""
        lost = [f"{self.committed:,} of {self.sent:,} were committed"] if self.waiting else []
        return [f"{count:,} × {words}" for words, count in self.errors.items()] + lost


def _reasons(error: BaseException) -> list[str]:
    if isinstance(error, BaseExceptionGroup):
        return [reason for inner in error.exceptions for reason in _reasons(inner)]
    return [str(error)]
