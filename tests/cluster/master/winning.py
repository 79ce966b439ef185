"""Wins and keeps a leadership in a real etcd, without a master."""

import asyncio
from contextlib import suppress

from cluster.master.consensus.leadership import Leadership
from quarkparsec.errors import Unavailable
from quarkparsec.root.failover.leader_transfer import LeaderTransfer
from tests.cluster.running_etcd import RunningEtcd
from tests.patience import PATIENCE_S


async def won(etcd: RunningEtcd, key: str, name: str) -> Leadership:
    """Wait until a master leads."""
    async with asyncio.timeout(PATIENCE_S):
        while True:
            with suppress(Unavailable):  # the etcd members may be choosing a leader of their own
                if leadership := await Leadership.win(etcd.access, key, name):
                    return leadership
            await asyncio.sleep(0.01)


def keep(leadership):
    return leadership.keep(LeaderTransfer("master-0"), lambda: None)
