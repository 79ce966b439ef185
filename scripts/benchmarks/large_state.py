"""What a transfer costs when a token has so many holders that its state fits no cache."""

from __future__ import annotations

from typing import Final

import click

from benchmarks.options import count_option, gas_limit_option, pace_option
from benchmarks.ordinary.dapps import HOLDERS_PER_CALL, Coin
from benchmarks.ordinary.deployed import DeployedTraffic
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS
from benchmarks.ordinary.real_run import SignedLoad
from benchmarks.results import Results, benchmark
from benchmarks.sustained import measure
from cluster.commands.loadtest.workload import chunks
from quarkparsec.errors import Rejected
from quarkparsec.types import RECIPIENT_BYTES, Recipient

PER_S_MAX: Final = 6_000
"""More transfers than one shard commits."""
HOLDERS_PER_STAGE: Final = 50 * HOLDERS_PER_CALL
"""The deployer's waiting transactions for so many holders fit a txpool."""


@benchmark("large-state")
@click.option(
    "--holders",
    "sizes",
    multiple=True,
    type=click.IntRange(1),
    default=(2_000, 1_000_000),
    help="Number of holders. Can be repeated.",
)
@count_option("--seconds", 20, "seconds that each load lasts")
@pace_option
@gas_limit_option
def large_state(
    results: Results,
    sizes: tuple[int, ...],
    seconds: int,
    min_epoch_ms: int | None,
    gas_limit: int | None,
) -> None:
    """Keep one shard busy with transfers of the stablecoin, for each number of holders.

    Transactions issue the coins, which takes minutes for a million holders. Any holder is as likely to be paid as any
    other, and a holder sends again only after all others have.
    """
    load, rows = LOADS["coin"], list[tuple[int, float, float, float]]()
    backlog = load.backlog_for(4, min_epoch_ms)
    count = backlog + seconds * PER_S_MAX
    for holders in sizes:
        users = addresses(min(holders, count))
        traffic = DeployedTraffic(load, coin_among(holders), users, min_epoch_ms, gas_limit)
        with SignedLoad(traffic, count, backlog).on_cluster(1, 1) as run:
            found = measure(run, seconds)
        if found is None:
            raise Rejected("the transactions were used up at once; raise --seconds")
        rows.append((holders, found.per_s, found.slowest_per_s, found.cpu_us))
    results.saved["sizes"] = rows
    results.show(
        "transfers of a stablecoin, on one shard",
        ("holders", "committed/s", "in the slowest sixth", "CPU µs each", "× the first row's"),
        [(*row, f"{row[-1] / rows[0][-1]:.2f}") for row in rows],
    )


def coin_among(count: int) -> type[Coin]:
    """Return the stablecoin with `count` holders, of whom the users are the first."""

    class WidelyHeld(Coin):
        def _deploy(self) -> None:
            others = range(count - len(self._users))
            self._holders = [
                *self._users,
                *(Recipient(self._random.randbytes(RECIPIENT_BYTES)) for _ in others),
            ]
            self._coin = self._create_coin()
            for some in chunks(self._holders, HOLDERS_PER_STAGE):
                self._issue(self._coin, some)
                self._wait()

        def _payee(self, holders: object) -> Recipient:
            return self._random.choice(self._holders)

    return WidelyHeld
