"""Every difference between the cluster and a plain chain is found."""

from collections.abc import Callable

import pytest
from msgspec import structs

from quarkparsec.primitives.store import prefix_stop
from quarkparsec.runners.outcome import Done
from quarkparsec.state.tables import account_key, storage_prefix
from quarkparsec.types import Gas, Hash32, Wei
from tests.serializability.comparison import Comparison
from tests.serializability.replicas import Replica, Replicas
from tests.serializability.small_history import ExecutedEpoch, history
from tests.serializability.violation import Violation

Setting = tuple[Comparison, ExecutedEpoch, Replicas]


def busiest() -> Setting:
    """The epoch with the most legs. The earlier epochs have already been compared."""
    made = history()
    replicas = made.replicas()
    comparison, roots, last = Comparison(replicas), made.roots, made.busiest_root
    for root in roots[1 : last.number]:
        found = replicas.apply(made.blocks(root), lambda number: roots[number].hash)
        comparison.follow(root, hashes_before(root.number), found)
    epoch, _, _ = made.busiest()
    replicas.apply(epoch.blocks, lambda number: roots[number].hash)
    return comparison, epoch, replicas


def hashes_before(number: int) -> list[Hash32]:
    return [root.hash for root in reversed(history().roots[:number])]


def follow(comparison: Comparison, epoch: ExecutedEpoch) -> None:
    root = history().busiest_root
    comparison.follow(root, hashes_before(root.number), epoch.reexecutions)


def test_a_correct_epoch_is_accepted() -> None:
    comparison, epoch, _ = busiest()
    follow(comparison, epoch)


@pytest.mark.parametrize(
    "change",
    [
        lambda done: structs.replace(done, status=1 - done.status),
        lambda done: structs.replace(done, gas_used=Gas(done.gas_used + 1)),
        lambda done: structs.replace(done, logs=done.logs + done.logs[:1]),
        lambda done: structs.replace(done, output=done.output + b"\0"),
    ],
    ids=["status", "gas", "logs", "output"],
)
def test_a_different_result_is_found(change: Callable[[Done], Done]) -> None:
    comparison, epoch, _ = busiest()
    for each in epoch.reexecutions.values():
        for index, step in enumerate(each.steps):
            if step.done is not None and step.done.logs:
                each.steps[index] = step._replace(done=change(step.done))
    with pytest.raises(Violation, match="a plain chain says"):
        follow(comparison, epoch)


def test_an_epoch_that_happens_twice_is_found() -> None:
    comparison, epoch, _ = busiest()
    follow(comparison, epoch)
    with pytest.raises(Violation, match="a plain chain refuses"):
        follow(comparison, epoch)


def alter_accounts(replicas: Replicas, change: Callable[[Replica], None]) -> None:
    for replica in replicas.shards.values():
        change(replica)


def richer(replica: Replica) -> None:
    for recipient, account in list(replica.own_entries()):
        entry = account._replace(balance=Wei(account.balance + 1))
        replica.store.write({account_key(recipient): entry.encode()}, sync=True)
        replica.state._accounts.pop(recipient)


def forgetful(replica: Replica) -> None:
    """Change every stored word."""
    for recipient, _ in list(replica.own_entries()):
        prefix = storage_prefix(recipient)
        for key, _ in list(replica.store.scan(prefix, prefix_stop(prefix))):
            replica.store.write({key: b"\x07"}, sync=True)


@pytest.mark.parametrize(
    ("change", "reason"), [(richer, "the balance of"), (forgetful, "the storage of")]
)
def test_a_different_state_is_found(change: Callable[[Replica], None], reason: str) -> None:
    comparison, epoch, replicas = busiest()
    alter_accounts(replicas, change)
    with pytest.raises(Violation, match=reason):
        follow(comparison, epoch)
