"""The chain of a new follower. Mistakes are refused before anything is written, as far as a source can show them."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from pathlib import Path
from typing import Literal, NamedTuple

import click

from cluster.genesis_file import DEVNET, read_genesis
from cluster.local.chosen_chain import new_chain
from cluster.network.client import SourceClient
from cluster.network.fetching import ClusterView, NetworkView
from quarkparsec.chain.genesis import Genesis, parse_genesis
from quarkparsec.chain.genesis.file import raw_fields
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput, QuarkparsecError, Unavailable
from quarkparsec.network.producers import Producers
from quarkparsec.progress import Track
from quarkparsec.types import Recipient


class Joining(NamedTuple):
    """The options of the launcher for a follower."""

    urls: tuple[str, ...] = ()
    """Empty: as before."""
    trusted: Recipient | None = None
    sync: Literal["full", "snap"] = "full"
    is_local: bool = False
    """Whether the same launcher starts the source, which doesn't run yet."""


def followed_chain(
    path: Path | None, shards: int | None, joining: Joining, track: Track
) -> tuple[bytes, Genesis]:
    """The genesis file of a new follower, and what it says. Without `path`, it is the devnet with as many shards as
    the source's. Raises InvalidInput, Unavailable."""
    if path is not None and joining.is_local:
        return begun_chain(path, shards, track)
    name, view = asyncio.run(_first_answer(joining.urls))
    if view is None and (path is None or joining.sync == "snap"):
        raise Unavailable(name)
    if view is None:
        click.echo(f"Warning: {name}. The cluster keeps trying", err=True)
    elif path is None and shards is None:
        shards = int(view.genesis_shard_count, 16)
    text, genesis = begun_chain(path or DEVNET, shards, track)
    if view is not None and view.genesis_hash != data(genesis.hash):
        raise InvalidInput(
            f"{name} has another chain than {path or 'the devnet'} with {genesis.shard_count} shards; "
            "ask its operator for genesis.json in its data "
            "directory, and name that with --genesis. A development chain can't be followed"
        )
    check_followable(genesis, joining.trusted)
    if genesis.first_block and joining.sync != "snap":
        raise InvalidInput(
            "this chain was migrated, so its first blocks can't be executed; add --sync snap"
        )
    return text, genesis


def begun_chain(path: Path, shards: int | None, track: Track) -> tuple[bytes, Genesis]:
    """The genesis file of a chain that has begun elsewhere. It keeps the record of a migration."""
    text = read_genesis(path)
    if b'"migrated"' in text and "migrated" in raw_fields(text):
        return text, parse_genesis(text, track=track)
    return new_chain(path, shards, dev=False, track=track)


def check_followable(genesis: Genesis, trusted: Recipient | None) -> None:
    """Raise InvalidInput unless somebody is known to sign the chain's first blocks."""
    if genesis.development:
        raise InvalidInput("a development chain can go back, so it can't be followed")
    Producers(genesis, trusted)


async def ask_network(url: str) -> tuple[int, NetworkView]:
    """The head of a cluster, and its place in the network. Raises Unavailable."""
    client = SourceClient(url)
    try:
        view = await client.call(ClusterView, "qp_getCluster")
    except QuarkparsecError as error:
        raise Unavailable(f"{client.name} doesn't say which chain it has: {error}") from error
    finally:
        await client.close()
    if view.network is None:
        raise Unavailable(f"{client.name} runs a release that knows no followers")
    return int(view.epoch, 16), view.network


async def _first_answer(urls: Sequence[str]) -> tuple[str, NetworkView | None]:
    """The name of a source and what it says; or why the first one says nothing, if none does."""
    reasons = []
    for url in urls:
        try:
            return SourceClient(url).name, (await ask_network(url))[1]
        except Unavailable as error:
            reasons.append(str(error))
    return reasons[0], None
