"""A transaction can always be found while it moves from one shard's pool to another shard's block.

The slaves here are scripted, because the result depends on which of them have committed an epoch.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import pytest

from cluster.bus.connection import listen
from cluster.bus.identity import Identity
from cluster.gateway.router import Router
from cluster.gateway.transaction_search import TransactionSearch
from cluster.master.process import run_master
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import Unavailable
from quarkparsec.types import Epoch, Fingerprint, Hash32, ShardKey, Stage
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import (
    FindStatus,
    FindTransaction,
    FoundStatus,
    FoundTransaction,
    MultiGet,
    MultiGot,
    StatusResponse,
    TransactionResponse,
)
from quarkparsec.wire.session import Role
from tests.cluster.bus.peers import Recorder
from tests.cluster.one_loop import ALICE, CAROL, make_identity, settled, transfer, until_connected
from tests.cluster.steady_loop import run_steadily

pytestmark = pytest.mark.slow


CALL = decode_transaction(transfer(ALICE, CAROL))
WAITING = FoundTransaction(2, 0, 0, 0, b"entry", b"")
MINED = FoundTransaction(1, 5, 0, 0, b"entry", b"receipt")


ADMITTED = FoundStatus(2, Stage.ADMITTED, Epoch(5))
EXECUTED = FoundStatus(1, Stage.EXECUTED, Epoch(5), Fingerprint(Epoch(5), 2, 1))
COMMITTED = FoundStatus(1, Stage.COMMITTED, Epoch(5), Fingerprint(Epoch(5), 2, 1))


class Committing(Recorder):
    """A slave at `epoch`. It finds `found` from epoch `since` on."""

    def __init__(
        self, epoch: int, found: FoundTransaction | FoundStatus | None = None, since: int = 0
    ) -> None:
        super().__init__(self._search)
        self.epoch = epoch
        self.found = found
        self.since = since
        self.asked: list[int] = []
        self.shards: list[int] = []
        """The shards that multi-gets have asked."""
        self.routed_to = None
        self.version = 1
        """The version of the slave's topology."""

    async def _search(self, message: Message) -> Message:
        assert isinstance(message, FindTransaction | FindStatus | MultiGet)
        self.asked.append(message.epoch)
        self.epoch = max(self.epoch, message.epoch)
        found = self.found if self.epoch >= self.since else None
        if isinstance(found, FoundStatus) or isinstance(message, FindStatus):
            assert not isinstance(found, FoundTransaction)
            return StatusResponse(found, self.epoch, self.epoch, self.version)
        answer = TransactionResponse(found, self.epoch, self.epoch, self.version, self.routed_to)
        if isinstance(message, MultiGet):
            self.shards.append(message.shard_id)
            return MultiGot([answer])
        return answer


@asynccontextmanager
async def searching(
    identity: Identity, *slaves: Recorder | None
) -> AsyncIterator[tuple[TransactionSearch, Router]]:
    """A gateway that searches scripted slaves. None is a slave that is down."""
    stop = asyncio.Event()
    router = Router(identity, identity.credentials(Role.GATEWAY, "gateway"))
    tasks = [
        asyncio.create_task(run_master(identity, "master-0", stop)),
        asyncio.create_task(router.run()),
    ]
    async with AsyncExitStack() as servers:
        for config, slave in zip(identity.config.slaves, slaves, strict=True):
            if slave is not None:
                credentials = identity.credentials(Role.SLAVE, config.name)
                server = await listen(config.host, config.port, credentials, slave)
                servers.callback(server.close)
        up = [
            config.name
            for config, slave in zip(identity.config.slaves, slaves, strict=True)
            if slave is not None
        ]
        await until_connected(router, up)
        router.start.is_starting = False  # scripted slaves never take part in the epochs
        yield TransactionSearch(router), router
        stop.set()
        tasks[1].cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await settled()


def find(
    folder: Path, *slaves: Recorder | None, remembered: bool = False
) -> FoundTransaction | None:
    """Search for CALL once. `remembered`: whether this gateway has admitted it."""

    return run_steadily(_search(TransactionSearch.find, folder, *slaves, remembered=remembered))


def find_status(
    folder: Path, *slaves: Recorder | None, remembered: bool = False
) -> FoundStatus | None:
    """Search the slaves for a transaction's status."""
    look = TransactionSearch.find_status
    return run_steadily(_search(look, folder, *slaves, remembered=remembered))


async def _search[Found](
    look: Callable[[TransactionSearch, Hash32], Awaitable[Found]],
    folder: Path,
    *slaves: Recorder | None,
    remembered: bool,
) -> Found:
    async with searching(make_identity(folder), *slaves) as (search, router):
        if remembered:
            router.placement.remember([(CALL, ShardKey(1))])
        return await look(search, CALL.hash)


def test_a_search_waits_for_a_block_that_a_slower_shard_has_not_committed(tmp_path: Path) -> None:
    home, target = Committing(5), Committing(4, MINED, since=5)
    assert find(tmp_path, home, target) == MINED
    assert (home.asked, target.asked) == ([0], [0, 5])


def test_no_slave_is_asked_twice_if_all_are_at_the_same_epoch(
    tmp_path: Path,
) -> None:
    slaves = Committing(5), Committing(5)
    assert find(tmp_path, *slaves) is None
    assert [slave.asked for slave in slaves] == [[0], [0]]


def test_a_transaction_is_only_unknown_once_slower_slaves_have_caught_up(
    tmp_path: Path,
) -> None:
    slaves = Committing(5), Committing(7)
    assert find(tmp_path, *slaves) is None
    assert [slave.asked for slave in slaves] == [[0, 7], [0]]


def test_the_senders_shard_is_searched_before_the_target(
    tmp_path: Path,
) -> None:
    home, target = Committing(5, WAITING), Committing(5)
    assert find(tmp_path / "waiting", home, target, remembered=True) == WAITING
    assert target.asked == []
    home, target = Committing(5), Committing(5, MINED)
    assert find(tmp_path / "mined", home, target, remembered=True) == MINED
    assert home.asked == [0]


def test_the_senders_shard_names_the_one_to_which_a_route_has_led(tmp_path: Path) -> None:
    home, target = Committing(5), Committing(5, MINED)
    home.routed_to = 3
    assert find(tmp_path, home, target, remembered=True) == MINED
    assert (home.asked, target.shards) == ([0], [3])


def test_a_transaction_is_found_even_if_another_slave_is_down(tmp_path: Path) -> None:
    for remembered in (False, True):
        folder = tmp_path / str(remembered)
        assert find(folder, None, Committing(5, MINED), remembered=remembered) == MINED


def test_a_transaction_is_not_unknown_while_a_slave_is_down(tmp_path: Path) -> None:
    with pytest.raises(Unavailable, match="slave-0 can't be reached"):
        find(tmp_path, None, Committing(5))


# --- status


def test_the_executing_shards_status_takes_precedence(tmp_path: Path) -> None:
    home, target = Committing(5, ADMITTED), Committing(5, EXECUTED)
    for remembered in (False, True):
        folder = tmp_path / str(remembered)
        assert find_status(folder, home, target, remembered=remembered) == EXECUTED


def test_a_committed_status_ends_the_search(tmp_path: Path) -> None:
    home, target = Committing(5, COMMITTED), Committing(5)
    assert find_status(tmp_path, home, target, remembered=True) == COMMITTED
    assert target.asked == []


def test_the_senders_shard_is_enough_if_the_target_is_down(tmp_path: Path) -> None:
    for remembered in (False, True):
        folder = tmp_path / str(remembered)
        assert find_status(folder, Committing(5, ADMITTED), None, remembered=remembered) == (
            ADMITTED
        )


def test_a_status_is_only_unknown_once_slower_slaves_have_caught_up(tmp_path: Path) -> None:
    slaves = Committing(5), Committing(4, COMMITTED, since=5)
    assert find_status(tmp_path, *slaves) == COMMITTED
    assert (len(slaves[0].asked), slaves[1].asked[1:]) == (1, [5])
