"""One shard with a real database: its state, its pool, and requests that wait for it."""

from pathlib import Path

import msgspec
import pytest

from cluster.metrics.catalogue import Metric
from cluster.slave import open_shard
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Corrupt, ExecutionFault, Unavailable
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.events import RoundFailed, RunsUndone
from quarkparsec.state.journal import Fault
from quarkparsec.types import home_key
from tests.cluster.one_loop import ALICE, BOB, transfer
from tests.cluster.slave.lone_leader import GENESIS, SHARD, join_of, open_leader_shard
from tests.cluster.steady_loop import run_steadily
from tests.system.attacks.forging import typed

HOME = home_key(recipient_of(BOB))


def test_a_new_shard_has_the_genesis_balances(tmp_path: Path) -> None:
    async def scene() -> None:
        shard, _ = open_leader_shard(tmp_path)
        account = shard.state.view().account(recipient_of(ALICE))
        assert account is not None
        assert account.balance == GENESIS.alloc.entries[recipient_of(ALICE)].balance
        await shard.reached(0)
        shard.close()

    run_steadily(scene())


def test_a_shard_asks_to_join_when_it_starts(tmp_path: Path) -> None:
    async def scene() -> None:
        shard, said = open_leader_shard(tmp_path)
        join = await join_of(shard, said)
        assert (join.shard_id, join.genesis_hash) == (SHARD, GENESIS.hash)
        shard.close()

    run_steadily(scene())


def test_a_reopened_shard_has_the_same_state(tmp_path: Path) -> None:
    async def scene() -> None:
        first, _ = open_leader_shard(tmp_path)
        root = first.state.root
        first.close()
        second, _ = open_leader_shard(tmp_path)
        assert second.state.root == root
        second.close()

    run_steadily(scene())


def test_a_database_in_use_is_unavailable(tmp_path: Path) -> None:
    async def scene() -> None:
        first, _ = open_leader_shard(tmp_path)
        with pytest.raises(Unavailable):
            open_leader_shard(tmp_path)
        first.close()

    run_steadily(scene())


def test_another_chains_database_is_corrupt(tmp_path: Path) -> None:
    async def scene() -> None:
        shard, _ = open_leader_shard(tmp_path)
        shard.close()
        other = msgspec.structs.replace(GENESIS, timestamp=GENESIS.timestamp + 1)
        with pytest.raises(Corrupt):
            open_leader_shard(tmp_path, other)

    run_steadily(scene())


def test_a_valid_transaction_enters_the_pool_and_an_invalid_one_is_refused(tmp_path: Path) -> None:
    async def scene() -> None:
        shard, _ = open_leader_shard(tmp_path)
        raws = transfer(ALICE, BOB), transfer(ALICE, BOB), typed(gas=1)
        candidates = [Candidate(decode_transaction(raw), HOME, False) for raw in raws]
        taken, repeated, without_gas = shard.admit(candidates)
        assert (taken, repeated) == ("", "already known")
        assert without_gas.startswith("intrinsic gas too low")
        assert [item.candidate for item in shard.machine.pool] == candidates[:1]
        assert not shard.driver.failed.done()
        shard.close()

    run_steadily(scene())


def test_waiting_for_a_block_that_does_not_come_times_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(open_shard, "CATCH_UP_TIMEOUT_MS", 20)

    async def scene() -> None:
        shard, _ = open_leader_shard(tmp_path)
        for waits in (shard.reached(1), shard.caught_up()):
            with pytest.raises(Unavailable, match="shard 2 is catching up"):
                await waits
        shard.close()

    run_steadily(scene())


def test_every_fault_is_logged_and_counted(tmp_path: Path, caplog) -> None:
    async def scene() -> None:
        shard, _ = open_leader_shard(tmp_path)
        shard.driver.run(lambda: [RunsUndone((Fault(b"\1" * 32, errors[0]),))])
        shard.driver.run(lambda: [RoundFailed(errors[1], frozenset([b"\2" * 32]))])
        shard.driver.fail(errors[2])
        for stop in (errors[2], Corrupt("not a fault"), Unavailable("nor this")):
            shard._meter.count_stop(stop)
        counted = Metric.EXECUTION_FAULTS_TOTAL.at(3, tmp_path.name)
        assert counted in shard._meter.measure_shards({}, {})
        shard.close()

    errors = MemoryError(), KeyError(7), ExecutionFault("no arena")
    run_steadily(scene())
    assert tuple(each.exc_info[1] for each in caplog.records if each.exc_info) == errors
    assert f"transaction 0x{'02' * 32}" in caplog.text
