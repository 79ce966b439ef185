"""Kills the processes of a cluster, waits for its recovery, and audits what it has stored."""

import contextlib
from collections.abc import Sequence
from pathlib import Path

from cluster.commands.auditing.opening import opened
from quarkparsec.maintenance.audit.auditor import Auditor
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch
from tests.patience import wait_for
from tests.settings import amount
from tests.system.processes.crowd import Crowd
from tests.system.processes.json_rpc import NoAnswer, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster

ROUNDS = amount("FAULT_ROUNDS", 3, quick=1)
SEED = amount("FAULT_SEED", 1)

EVERYTHING = "everything"
VICTIMS: Sequence[str] = ("master-0", "gateway-0", "slave-0", "slave-1", EVERYTHING)


def kill(cluster: RunningCluster, victim: str) -> None:
    if victim == EVERYTHING:
        cluster.kill_everything()
        cluster.start()
    else:
        cluster.kill(victim)


def wait_for_progress(crowd: Crowd) -> None:
    """The cluster recovers by itself, and every client can continue."""
    before = [len(recorder.receipts) for recorder in crowd.recorders]

    def all_went_on() -> bool:
        crowd.raise_errors()
        return all(
            len(recorder.receipts) > count + 1
            for recorder, count in zip(crowd.recorders, before, strict=True)
        )

    wait_for(all_went_on, "a client's transactions are no longer committed")


def check_books(data_dir: Path, *, whole: bool) -> None:
    """Audit every replica that is there: the current state, or the whole chain, with every block run again."""
    with opened(data_dir) as databases:
        auditor = Auditor(databases, lambda _, epochs: epochs)
        head = auditor.head()
        auditor.check(Epoch(0) if whole else head, head, replay=whole)
        assert auditor.findings.noted == [], auditor.findings.noted
        assert auditor.money is not None


def pending_fees(data_dir: Path) -> dict[int, int]:
    """The tips that waited for the coinbase's shard, by root block."""
    with opened(data_dir) as databases:
        chain = RootStore(databases.master)
        blocks = [chain.block(Epoch(number)) for number in range(chain.head().number + 1)]
    return {block.number: block.fees_pending for block in blocks if block is not None}


def ask_once(operator: Operator, shard_count: int) -> None:
    """Request a split. The process that answers may be killed meanwhile."""
    with contextlib.suppress(Refused, NoAnswer):
        operator.reshard(shard_count)


def ask_until_split(operator: Operator, shard_count: int) -> None:
    def is_split() -> bool:
        ask_once(operator, shard_count)
        return operator.shard_count() == shard_count

    wait_for(is_split, f"the cluster never got {shard_count} shards")
