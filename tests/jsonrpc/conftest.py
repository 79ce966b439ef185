"""Two nodes with the blocks of history.py, and a door to each: a real chain, and the stub."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from tests.jsonrpc import history
from tests.jsonrpc.chain import Chain
from tests.jsonrpc.door import Door
from tests.jsonrpc.stub import Did, StubNode, transfer_log


@pytest.fixture(scope="session")
def shared_chain() -> Iterator[Chain]:
    with closing(Chain(*history.BLOCKS.values())) as chain:
        yield chain


@pytest.fixture
def chain(shared_chain: Chain) -> Iterator[Chain]:
    """What a test does to the chain or to its node is taken back after it."""
    with shared_chain.isolated():
        yield shared_chain


@pytest.fixture
def door(chain: Chain) -> Door:
    return chain.door()


@pytest.fixture
def stub() -> StubNode:
    """A stub with blocks in the format of early releases, which list the transactions shard by shard."""
    stub, logs = StubNode(), tuple(map(transfer_log, range(1, 6)))
    stub.seal(
        {
            1: [Did(history.PAYMENT), Did(history.CREATION, 80_000)],
            3: [Did(history.LISTING, 50_000, logs[:2])],
        }
    )
    stub.seal(
        {
            0: [Did(history.RELAYED, 30_000, logs[2:3])],
            3: [Did(history.REVERTED), Did(history.DIRECT, 40_000, logs[3:])],
        }
    )
    return stub


@pytest.fixture
def stub_door(stub: StubNode) -> Door:
    return Door(stub)


@pytest.fixture(params=["door", "stub_door"], ids=["true blocks", "early blocks"])
def any_door(request: pytest.FixtureRequest) -> Door:
    """For answers that must be the same in both formats of blocks."""
    return request.getfixturevalue(request.param)
