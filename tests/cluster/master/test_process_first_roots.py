"""With a large genesis file, each first state is built once, by its slave, and block 0 is the same as ever."""

from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from cluster.configuration import genesis_file
from cluster.master import process as module
from cluster.master.process import first_roots
from cluster.slave.first_state import FirstStates
from quarkparsec.errors import Rejected
from quarkparsec.root.genesis import genesis_root_block
from quarkparsec.shard.blocks import genesis as first_block
from tests.cluster.one_loop import make_identity, running
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S


@pytest.fixture
def stages(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """How often each state was built or hashed. Every genesis file counts as large."""
    monkeypatch.setattr(genesis_file, "LARGE_GENESIS_BYTES", 0)
    monkeypatch.setattr(module, "SLAVE_WAIT_MS", int(1_000 * PATIENCE_S))
    counts, put_genesis_rows = Counter[str](), first_block.put_genesis_rows

    def counted(accounts: Any, put: Any, stage: str, track: Any) -> Any:
        counts[stage] += 1
        return put_genesis_rows(accounts, put, stage, track)

    monkeypatch.setattr(first_block, "put_genesis_rows", counted)
    monkeypatch.setattr("quarkparsec.state.shard_state.put_genesis_rows", counted)
    return counts


@pytest.mark.slow
@pytest.mark.parametrize("do_slaves_refuse", [False, True])
def test_the_master_computes_only_what_slaves_do_not_give(
    tmp_path: Path, stages: Counter[str], monkeypatch: pytest.MonkeyPatch, do_slaves_refuse: bool
) -> None:
    async def refuse(*_: object, **__: object) -> None:
        raise Rejected("no")

    if do_slaves_refuse:
        monkeypatch.setattr(FirstStates, "answer", refuse)
    identity = make_identity(tmp_path)

    async def scene() -> Any:
        async with running(identity) as (router, _):
            return await router.root.by_number(0)

    block_0 = run_steadily(scene())
    done = ("building", "hashing") if do_slaves_refuse else ("building",)
    assert stages == {f"{work} shard {each}": 1 for work in done for each in range(4)}
    assert block_0 == genesis_root_block(identity.genesis)


@pytest.mark.usefixtures("stages")
def test_a_master_without_slaves_does_not_wait_for_ever(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "SLAVE_WAIT_MS", 50)
    identity = make_identity(tmp_path)
    roots = run_steadily(first_roots(identity, "master-0"))
    assert len(roots) == 4
    assert genesis_root_block(identity.genesis, roots) == genesis_root_block(identity.genesis)
