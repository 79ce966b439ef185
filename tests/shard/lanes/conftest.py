"""Fixtures for tests of the lanes."""

from collections import Counter
from typing import Any

import pytest

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners import dispatch
from tests.shard.four_shards import FourShards


@pytest.fixture
def runs(monkeypatch: pytest.MonkeyPatch) -> Counter[bytes]:
    """How often the EVM has run each transaction, by its hash. Replays don't count."""
    counted, evm, check_replay = Counter[bytes](), dispatch.load_evm(), FourShards.check_replay
    batch_runner = dispatch.load_batch_runner()

    def run(journal: Any, transaction: Transaction, *rest: Any) -> Any:
        counted[transaction.hash] += 1
        return evm(journal, transaction, *rest)

    def run_batch(journal: Any, block: Any, calls: Any, *rest: Any) -> Any:
        results, version = batch_runner(journal, block, calls, *rest)
        counted.update(call.hash for call, *_ in calls[: len(results)])
        return results, version

    def replay(*arguments: Any) -> None:
        before = counted.copy()
        check_replay(*arguments)
        counted.subtract(counted - before)

    monkeypatch.setattr(dispatch, "load_evm", lambda: run)
    monkeypatch.setattr(dispatch, "load_batch_runner", lambda: run_batch)
    monkeypatch.setattr(FourShards, "check_replay", replay)
    return counted
