"""Gets the state roots of block 0 from the slaves, if a new chain has a large genesis file.

The slaves build their first states side by side (cluster/slave/first_state.py), and the master needs only the roots.
It computes a root itself, without any rows, if the shard's slave is away, refuses, or is of release 0.8.0.
"""

from __future__ import annotations

import asyncio
import logging
from contextlib import closing
from typing import Final

from cluster.bus.identity import Identity
from cluster.bus.links import SlaveLinks
from cluster.configuration.genesis_file import is_large
from quarkparsec.errors import QuarkparsecError, answer_of
from quarkparsec.root.topology import Topology, first_topology
from quarkparsec.shard.blocks.genesis import first_root
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.copies import BuildFirstStates, FirstRoots
from quarkparsec.wire.session import Role

log = logging.getLogger("master")

SLAVE_WAIT_MS: Final = 20_000
"""How long a slave may be away in all. The launcher starts it together with the master."""

BUILDING_TIMEOUT_MS: Final = 3_600_000
"""How long a connected slave may take: enough for the largest genesis file."""

_POLL_MS: Final = 50


async def first_roots(identity: Identity, name: str) -> dict[ShardId, Hash32]:
    """The first state root of every shard; none if they are quickly computed. Raises InvalidInput."""
    genesis, config = identity.genesis, identity.config
    if genesis.migration is not None or not is_large(identity.folder / config.genesis):
        return {}
    topology = first_topology(config.places(), genesis.shard_count, config.first_replicas)
    credentials = identity.credentials(Role.MASTER, name)
    with closing(SlaveLinks(credentials, lambda _: BUILDING_TIMEOUT_MS)) as links:
        links.follow(topology)
        asked = (_ask(links, topology, each) for each in sorted(set(topology.holders)))
        roots = {shard: root for some in await asyncio.gather(*asked) for shard, root in some}
    missing = [each for each in map(ShardId, range(genesis.shard_count)) if each not in roots]
    part = genesis.for_shards(missing)
    return roots | {each: first_root(part, each) for each in missing}


async def _ask(links: SlaveLinks, topology: Topology, slave: str) -> list[tuple[ShardId, Hash32]]:
    """The roots of a slave's shards; none if it doesn't give them."""
    shards, reason = topology.held_by(slave), "it can't be reached"
    for _ in range(SLAVE_WAIT_MS // _POLL_MS):
        if (link := links.link(slave)) is not None and link.connected:
            try:
                answer = answer_of(slave, await link.request(BuildFirstStates(shards)), FirstRoots)
            except QuarkparsecError as error:
                await asyncio.sleep(0)  # the link hears if its connection is lost
                if link.connected:
                    reason = str(error)
                    break
            else:
                return list(zip(shards, answer.roots, strict=True))
        await asyncio.sleep(_POLL_MS / 1000)
    log.info("the master computes the first state roots of %s itself: %s", slave, reason)
    return []
