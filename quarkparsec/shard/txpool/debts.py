"""The account of unpaid time: what the transactions of one pool have cost beyond what their fees cover.

A fee pays for a transaction's last run. Runs that are undone, and the exchanges and locks that other shards wait for
meanwhile, are free for the sender, whatever has caused them. So the lanes measure that time (`Costs`), and the pool's
shard adds it up (`Debts`):

- a *sender* owes what its transactions have cost. A round in which all pay for themselves forgives most of that, so
  an honest sender soon loses the debt of a cold start;
- a *contract* owes what its median caller has cost, times the number of its callers, for as long as that is more than
  nothing. So a crowd gains nothing by dividing the cost, and a minority can't put a popular contract in debt.

The calls of a *debtor* come last in the sums and in the fair queue. While other transactions keep the blocks busy,
the master pauses them after each epoch in which they have cost time (`root.schedule`).
"""

from collections import defaultdict
from math import ceil
from statistics import median_low
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.shard.candidate import PAYMENT_GAS_MAX
from quarkparsec.types import Recipient

PAID_RUNS: Final = 3
"""A fee covers this many times the last run of its transaction. An ordinary call between shards may need one run to
find its keys, and another to find its amounts."""

DEBT_MS_MIN: Final = 2.0
"""From this debt on, a sender or a contract is a debtor. Less would hardly slow a block."""

FORGIVEN_FACTOR: Final = 8
"""A debt that is forgiven is divided by this."""


def cost_ms(spent_ms: float, paid_ms: float | None) -> float:
    """Return the unpaid part of `spent_ms`, the time of all runs of a transaction; negative if its fee covers more.

    `paid_ms`: the time that the run in the block counts for, or None if there is no such run.
    """
    return spent_ms - PAID_RUNS * (paid_ms or 0)


def paid_run_ms(last_ms: float, last_gas: int, all_ms: float, all_gas: int) -> float:
    """Return the time that a transaction's last run counts for, from the time and the gas of that run and of all.

    A rerun finds the caches warm, and may take a third of the first run's time. By its own time, an honest call that
    runs twice would be in debt. So the last run's gas counts at the speed of all runs, if that gives more.
    """
    return max(last_ms, all_ms * last_gas / max(1, all_gas))


class Costs:
    """What the transactions of one pool have cost without paying in one round, wherever they have run."""

    def __init__(self, debts: Debts) -> None:
        self._debts: Final = debts
        self.by_caller: Final = defaultdict[tuple[Recipient, Recipient | None], float](float)
        """In milliseconds, by sender and target."""
        self.costly_senders: Final[set[Recipient]] = set()
        """The senders that have cost time in a leg or under a ticket, even if their fees have made up for that."""
        self.debtor_count = 0
        """How many calls of debtors were executed."""

    @property
    def unpaid_ms(self) -> int:
        """The sum over the callers that have cost more than they have paid, and are debtors or become such."""
        owes = self._debts.owes
        costs = [ms for caller, ms in self.by_caller.items() if ms > 0 and owes(*caller, ms)]
        return ceil(sum(costs))

    def note(self, transaction: Transaction, ms: float, *, is_executed: bool = False) -> None:
        """Add `ms`, a result of `cost_ms`, to the costs of `transaction`."""
        if ms:
            self.by_caller[transaction.sender, transaction.to] += ms
        if ms > 0:
            self.costly_senders.add(transaction.sender)
        if is_executed and self._debts.has_debtors:
            self.debtor_count += self._debts.is_debtor(transaction)


class Debts:
    """The unpaid time of one pool's senders, and of the contracts that they call. A restart forgets it."""

    def __init__(self) -> None:
        self._senders: dict[Recipient, float] = {}
        self._contracts: dict[Recipient | None, float] = {}
        self.has_debtors = False

    def is_debtor(self, transaction: Transaction) -> bool:
        """Return whether the sender or the target of `transaction` is a debtor. A payment is never held to account,
        because it can cost no time."""
        is_call = transaction.gas_limit > PAYMENT_GAS_MAX
        return is_call and self.owes(transaction.sender, transaction.to)

    def owes(self, sender: Recipient, contract: Recipient | None, more_ms: float = 0) -> bool:
        """Return whether `sender` or `contract` is a debtor, or would be one with `more_ms`."""
        debt_ms = max(self._senders.get(sender, 0), self._contracts.get(contract, 0))
        return debt_ms + more_ms >= DEBT_MS_MIN

    def is_indebted(self, contract: Recipient | None) -> bool:
        return self._contracts.get(contract, 0) >= DEBT_MS_MIN

    def of(self, transaction: Transaction) -> tuple[float, float]:
        """Return the debts of the target and of the sender of `transaction`, in milliseconds."""
        return self._contracts.get(transaction.to, 0), self._senders.get(transaction.sender, 0)

    def add(self, costs: Costs) -> None:
        """Add the `costs` of a round to the debts."""
        senders, contracts, callers = self._senders, self._contracts, [*costs.by_caller.items()]
        if not (senders or contracts or any(ms > 0 for _, ms in callers)):
            return
        by_sender = defaultdict[Recipient, float](float)
        by_contract = defaultdict[Recipient | None, list[float]](list)
        for (sender, contract), ms in callers:
            by_sender[sender] += ms
            by_contract[contract].append(ms)
        for sender, ms in by_sender.items():
            divisor = 1 if sender in costs.costly_senders else FORGIVEN_FACTOR
            if (debt := senders.pop(sender, 0) / divisor + ms) > 0:
                senders[sender] = debt
        for contract, all_ms in by_contract.items():
            debt, usual_ms = contracts.pop(contract, 0), median_low(all_ms)
            if usual_ms > 0:
                contracts[contract] = debt + usual_ms * len(all_ms)
        self._look_for_debtors()

    def forgive(self) -> None:
        """Forgive most of every debt, and forget the small ones."""
        self._senders, self._contracts = (  # type: ignore[assignment]
            {name: ms / FORGIVEN_FACTOR for name, ms in debts.items() if ms >= DEBT_MS_MIN}
            for debts in (self._senders, self._contracts)
        )
        self._look_for_debtors()

    def _look_for_debtors(self) -> None:
        debts = [*self._senders.values(), *self._contracts.values()]
        self.has_debtors = max(debts, default=0) >= DEBT_MS_MIN
