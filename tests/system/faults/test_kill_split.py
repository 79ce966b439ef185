"""kill -9 at random moments around splits, while clients read and write across shards.

Afterwards, the whole cluster has either as many shards as before or twice as many, and continues by itself. If the
split didn't happen, it can be requested again. Everything that `test_kill` checks holds, too.

QUARKPARSEC_FAULT_ROUNDS sets the number of rounds; the default is a few.
"""

import random
import threading
import time
from pathlib import Path

import pytest

from tests.system.faults.killing import (
    ROUNDS,
    SEED,
    VICTIMS,
    ask_once,
    ask_until_split,
    check_books,
    kill,
    pending_fees,
    wait_for_progress,
)
from tests.system.processes.crowd import Crowd
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster

CLIENTS, HASTY = 6, 2
SHARDS_FIRST, SHARDS_LAST = 2, 32
ROUNDS_OF_A_CLUSTER = (SHARDS_LAST // SHARDS_FIRST).bit_length() - 1
LATEST_KILL_S = 0.6
"""The time after the request for a split: by then, the halves have started and are being swept."""

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900 + 60 * ROUNDS)]


@pytest.mark.parametrize("first_round", range(0, ROUNDS, ROUNDS_OF_A_CLUSTER))
def test_processes_killed_around_splits_leave_the_old_shards_or_the_new_ones(
    tmp_path: Path, first_round: int
) -> None:
    chance = random.Random(SEED + first_round)
    rounds = min(ROUNDS_OF_A_CLUSTER, ROUNDS - first_round)
    with RunningCluster(tmp_path / "data", "--shards", str(SHARDS_FIRST)) as cluster:
        crowd, operator = Crowd(cluster, [cluster.url], CLIENTS, hasty=HASTY), Operator(cluster)
        crowd.start()
        for round_number in range(rounds):
            before = SHARDS_FIRST << round_number
            asking = threading.Thread(target=ask_once, args=(operator, 2 * before))
            asking.start()
            time.sleep(chance.uniform(0, LATEST_KILL_S))
            kill(cluster, chance.choice(VICTIMS))
            asking.join()
            cluster.wait_until_ready()
            assert operator.shard_count() in (before, 2 * before)
            ask_until_split(operator, 2 * before)
            operator.wait_until_swept()
            wait_for_progress(crowd)
            check_books(tmp_path / "data", whole=False)
        crowd.stop()
        crowd.check_receipts()
        crowd.check_nonces()
        crowd.check_money(pending_fees(tmp_path / "data"))
        crowd.check_order()
        cluster.stop()
        check_books(tmp_path / "data", whole=True)
