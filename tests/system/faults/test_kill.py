"""kill -9 at random moments, while clients read and write across shards.

Nothing acknowledged is lost or changed, no nonce is used twice or skipped, and no transaction gets stuck. Everything
that clients saw has a serial order in real time, and after every round the balances add up to the wei. At the end,
all blocks since genesis are replayed, and give the same roots.

QUARKPARSEC_FAULT_ROUNDS sets the number of rounds; the default is a few.
"""

import random
import time
from pathlib import Path

import pytest

from tests.system.faults.killing import (
    ROUNDS,
    SEED,
    VICTIMS,
    check_books,
    kill,
    pending_fees,
    wait_for_progress,
)
from tests.system.processes.crowd import Crowd
from tests.system.processes.running_cluster import RunningCluster

CLIENTS, HASTY = 8, 3

pytestmark = [
    pytest.mark.processes,
    pytest.mark.timeout(900 + 60 * ROUNDS),
    pytest.mark.quick(promise="a receipt is final"),
]


def test_killed_processes_lose_nothing_that_was_acknowledged(tmp_path: Path) -> None:
    chance = random.Random(SEED)
    with RunningCluster(tmp_path / "data") as cluster:
        crowd = Crowd(cluster, [cluster.url], CLIENTS, hasty=HASTY)
        crowd.start()
        for round_number in range(ROUNDS):
            time.sleep(chance.uniform(0.5, 1.5))
            kill(cluster, VICTIMS[round_number % 4] if ROUNDS < 8 else chance.choice(VICTIMS))
            cluster.wait_until_ready()
            wait_for_progress(crowd)
            check_books(tmp_path / "data", whole=False)
        crowd.stop()
        crowd.check_receipts()
        crowd.check_nonces()
        crowd.check_money(pending_fees(tmp_path / "data"))
        crowd.check_order()
        assert len(crowd.receipts) > 10 * ROUNDS
        cluster.stop()
        check_books(tmp_path / "data", whole=True)
