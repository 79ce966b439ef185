"""Everything that clients of two gateways did and saw on a real cluster has a serial order, exact to the wei."""

from collections import Counter
from collections.abc import Iterator

import pytest

from tests.serializability.append_checker import check
from tests.serializability.append_history import (
    Add,
    Append,
    History,
    Outcome,
    ReadList,
    ReadSet,
)
from tests.system.processes.crowd import Crowd
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.running_gateway import running_gateway

pytestmark = pytest.mark.processes

CLIENTS = 8
TRANSACTIONS = 50 * CLIENTS
"""Enough transactions for a meaningful check."""


@pytest.fixture(scope="module")
def crowd(cluster: RunningCluster) -> Iterator[Crowd]:
    """Clients that have written to shared lists and purses until there was enough to check."""
    with running_gateway(cluster) as other:
        crowd = Crowd(cluster, [cluster.url, other], CLIENTS)
        crowd.start()
        crowd.work_until(lambda: is_enough(crowd.history))
        crowd.stop()
        yield crowd


def is_enough(history: History) -> bool:
    """Enough transactions succeeded, and several clients wrote to the same list or purse."""
    committed = sum(each.outcome is Outcome.COMMITTED for each in history)
    writes = Counter(
        operation.key
        for each in history
        for operation in each.operations
        if isinstance(operation, Append | Add)
    )
    return committed > TRANSACTIONS and max(writes.values()) > CLIENTS


def test_all_reads_and_writes_have_a_serial_order_in_real_time(crowd: Crowd) -> None:
    crowd.check_order()


def test_the_balances_of_all_shards_add_up_at_every_block(crowd: Crowd) -> None:
    crowd.check_money(pending={})


def test_receipts_and_nonces_agree_with_earlier_answers(crowd: Crowd) -> None:
    crowd.check_receipts()
    crowd.check_nonces()


@pytest.mark.parametrize("kind", [ReadList, ReadSet])
def test_a_single_wrong_answer_would_have_been_noticed(
    crowd: Crowd, kind: type[ReadList | ReadSet]
) -> None:
    """The last read of everything, but without the newest value of one list or purse."""
    *before, last = crowd.history
    victim = next(each for each in last.operations if isinstance(each, kind) and each.values)
    shortened = without_newest(victim)
    operations = tuple([shortened if each is victim else each for each in last.operations])
    assert check([*before, last._replace(operations=operations)]) != []


def without_newest(read: ReadList | ReadSet) -> ReadList | ReadSet:
    if isinstance(read, ReadList):
        return ReadList(read.key, read.values[:-1])
    return ReadSet(read.key, read.values - {max(read.values)})
