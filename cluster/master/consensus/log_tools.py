"""Offline tools for the root log, used while no master runs: refill etcd, or continue without it."""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from typing import Final

from cluster.bus.identity import Identity
from cluster.disk.leveldb import LevelDBStore
from cluster.master.consensus.etcd_client import Access, Etcd
from cluster.master.consensus.etcd_log import EtcdLog
from cluster.master.consensus.leadership import Leadership
from cluster.master.process import checked_etcd_access
from cluster.master.standby import Standby
from cluster.metrics.master_meter import MasterMeter
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.limits import RESPONSE_TIMEOUT_MS
from quarkparsec.root.root_log import COPYING, Position, position_batch, read_position
from quarkparsec.root.store import RootStore, term_batch

log = logging.getLogger("root log")

TERMS_SKIPPED: Final = 2**20
"""Slaves and gateways ignore masters with a lower term than the last one that they have seen. This master may not
know the last terms of a lost log, so it skips this many.
"""

_LEAD_TIMEOUT_S: Final = RESPONSE_TIMEOUT_MS / 1000
"""The lease of a master that was just stopped ends within this time."""


async def refill_log(identity: Identity, name: str) -> None:
    """Make the log in etcd continue where this master's database ends. Raises Rejected, Unavailable."""
    access = _access(identity, name)
    with closing(LevelDBStore(identity.folder / name)) as database:
        position = _position(name, database)
        async with _leading(identity, name, access) as (root_log, leadership):
            last = root_log.state().last
            if last is not None and last.number > position.number:
                raise Rejected(f"etcd has a newer log than {name}, which can follow it")
            term = RootStore(database).term() + TERMS_SKIPPED
            database.write(term_batch(term), sync=True)
            root_log.begin(leadership.claim, last, position)
        log.info("the log continues after block %d", RootStore(database).head().number)


async def leave_log(identity: Identity, name: str) -> None:
    """Let master `name` continue without etcd, once it has applied the whole log. Raises Rejected, Unavailable."""
    access = _access(identity, name)
    with closing(LevelDBStore(identity.folder / name)) as database:
        position = _position(name, database)
        with closing(Etcd(access)) as etcd:
            root_log = EtcdLog(etcd, identity.genesis.hash)
            state = root_log.state()
            if (state.left_by, state.last) != (name, position):  # otherwise it was interrupted
                with closing(
                    Standby(identity, name, database, access, MasterMeter(database.path))
                ) as standby:
                    leadership = await _win_with_timeout(name, standby)
                root_log.leave(leadership.claim, _position(name, database), name)
                await leadership.resign()
        database.write(position_batch(None), sync=True)
        log.info(
            "%s continues without etcd after block %d", name, RootStore(database).head().number
        )


def _access(identity: Identity, name: str) -> Access:
    access = checked_etcd_access(identity, name)
    if access is None:
        raise InvalidInput("the configuration names no etcd")
    return access


def _position(name: str, database: LevelDBStore) -> Position:
    position = read_position(database)
    if position is None or position == COPYING:
        raise Rejected(f"{name} has no complete copy of the chain's log; choose another master")
    return position


async def _win_with_timeout(name: str, standby: Standby) -> Leadership:
    """Wait until `standby` has applied the whole log and leads. Raises Rejected after a timeout."""
    try:
        async with asyncio.timeout(_LEAD_TIMEOUT_S):
            return await standby.until_leading()
    except TimeoutError as error:
        raise Rejected(f"{name} can't continue without etcd: {standby.status}") from error


@asynccontextmanager
async def _leading(
    identity: Identity, name: str, access: Access
) -> AsyncIterator[tuple[EtcdLog, Leadership]]:
    """Win the leadership for the context, and provide the log. Raises Rejected if another master leads."""
    with closing(Etcd(access)) as etcd:
        root_log = EtcdLog(etcd, identity.genesis.hash)
        leadership = await Leadership.win(access, root_log.leader_key, name)
        if leadership is None:
            raise Rejected(f"{root_log.state().leader} leads; stop all masters first")
        try:
            yield root_log, leadership
        finally:
            await leadership.resign()
