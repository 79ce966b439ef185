"""The chain of a new follower. Mistakes are refused before anything is written, as far as a source can show them.

A source may come up later than its follower, as under Compose. A follower that can't begin without one waits.
"""

import asyncio
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Final, Literal, NamedTuple

import click

from cluster.configuration.genesis_file import DEVNET, read_genesis
from cluster.local.directory.chosen_chain import new_chain
from cluster.network.fetching import ClusterView, NetworkView
from cluster.network.proving import fetch_anchor
from cluster.network.source_client import SourceClient, printable
from quarkparsec.chain.genesis import Genesis, parse_genesis
from quarkparsec.chain.genesis.file import raw_fields
from quarkparsec.chain.signed import rules_after
from quarkparsec.codec.plurals import counted
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput, QuarkparsecError, Unavailable
from quarkparsec.jsonrpc.rpc_error import METHOD_NOT_FOUND, RpcError
from quarkparsec.network.urls import shown_url
from quarkparsec.primitives.progress import Track
from quarkparsec.root.signers.anchor import LATE_MEMBERS
from quarkparsec.root.signers.authority import check_trust
from quarkparsec.types import Hash32, Recipient

SOURCE_RETRY_S: Final = 1.0
"""The pause between two attempts to reach sources that aren't up."""

REASONS_MAX: Final = 32
"""Different reasons that are printed while waiting. A source may put anything into its errors."""


class _NoSource(Unavailable):
    """A server has answered, and can't be followed. Waiting wouldn't help."""


class Joining(NamedTuple):
    """The options of the launcher for a follower."""

    urls: tuple[str, ...] = ()
    """The sources to follow. If empty, the configured ones stay."""
    trusted: Recipient | None = None
    sync: Literal["full", "snap"] = "full"
    anchor: Hash32 | None = None
    is_local: bool = False
    """Whether the same launcher starts the source, which doesn't run yet."""


def followed_chain(
    path: Path | None, shards: int | None, joining: Joining, track: Track
) -> tuple[bytes, Genesis]:
    """Return the text and the parsed genesis file of a new follower, checked against a source if one answers. Without
    `path`, it is the devnet with the source's number of shards. Raises InvalidInput, Unavailable."""
    if path is not None and joining.is_local:
        return load_existing_genesis(path, shards, track)
    view: NetworkView | None
    if path is None or joining.sync == "snap":
        if path is not None:  # an error in the file is reported before the wait
            read_genesis(path)
        name, view = wait_for_source(joining.urls)
    else:
        try:
            name, view = asyncio.run(_first_answer(joining.urls))
        except Unavailable as error:
            name, view = str(error), None
    if view is None:
        click.echo(f"Warning: {name}. The cluster keeps trying", err=True)
    elif path is None and shards is None:
        shards = int(view.genesis_shard_count, 16)
    text, genesis = load_existing_genesis(path or DEVNET, shards, track)
    if view is not None and view.genesis_hash != data(genesis.hash):
        raise InvalidInput(
            f"{name} has another chain than {path or 'the devnet'} with {counted(genesis.shard_count, 'shard')}; "
            "ask its operator for genesis.json in its data "
            "directory, and name that with --genesis. A development chain can't be followed"
        )
    check_followable(genesis, joining.trusted)
    if genesis.first_block and joining.sync != "snap":
        raise InvalidInput(
            "this chain was migrated, so its first blocks can't be executed; add --sync snap"
        )
    if (
        view
        and view.certification
        and not genesis.members
        and (warning := asyncio.run(_find_members_warning(genesis, joining)))
    ):
        click.echo(f"Warning: {warning}", err=True)
    return text, genesis


async def _find_members_warning(genesis: Genesis, joining: Joining) -> str | None:
    """Return why the anchor doesn't authenticate the members that the chain got after its genesis; None if it
    does."""
    if joining.anchor is None:
        return LATE_MEMBERS
    clients = list(map(SourceClient, joining.urls))
    try:
        anchor = await fetch_anchor(clients, genesis, joining.anchor, joining.trusted)
    except Unavailable as error:
        return str(error)
    finally:
        for client in clients:
            await client.close()
    return (
        None
        if rules_after(genesis, anchor).members
        else f"--anchor is from before the members, and {LATE_MEMBERS}"
    )


def load_existing_genesis(path: Path, shards: int | None, track: Track) -> tuple[bytes, Genesis]:
    """Return the text and the parsed genesis file of a chain that was started elsewhere. A record of a migration is
    preserved."""
    text = read_genesis(path)
    if b'"migrated"' in text and "migrated" in raw_fields(text):
        return text, parse_genesis(text, track=track)
    return new_chain(path, shards, dev=False, track=track)


def check_followable(genesis: Genesis, trusted: Recipient | None) -> None:
    """Raise InvalidInput for a development chain, or unless `genesis` or `trusted` names the signer of the first
    blocks."""
    if genesis.development:
        raise InvalidInput("a development chain can be reverted, so it can't be followed")
    check_trust(genesis, trusted)


async def ask_network(url: str) -> tuple[int, NetworkView]:
    """Return the head and the network status of the cluster at `url`. Raises Unavailable."""
    client = SourceClient(url)
    try:
        view = await client.call(ClusterView, "qp_getCluster")
    except QuarkparsecError as error:
        lacks_method = isinstance(error, RpcError) and error.code == METHOD_NOT_FOUND
        kind = _NoSource if lacks_method else Unavailable
        raise kind(f"{client.name} didn't report which chain it has: {error}") from error
    finally:
        await client.close()
    if view.network is None:
        raise _NoSource(f"{client.name} runs a release that doesn't support followers")
    return int(view.epoch, 16), view.network


def wait_for_source(
    urls: Sequence[str], *, needs_producer: bool = False
) -> tuple[str, NetworkView]:
    """Wait until one of `urls` answers, and return its name and network status. Each new error is printed meanwhile.

    `needs_producer`: without members, a follower only counts once it reaches the producer. Raises Unavailable if no
    URL is a source's.
    """
    printed: set[str] = set()
    while True:
        try:
            return asyncio.run(_first_answer(urls, needs_producer=needs_producer))
        except _NoSource:
            raise
        except Unavailable as error:
            if str(error) not in printed and len(printed) < REASONS_MAX:
                printed.add(str(error))
                click.echo(f"Waiting for a source: {error}", err=True)
        time.sleep(SOURCE_RETRY_S)


async def _first_answer(
    urls: Sequence[str], *, needs_producer: bool = False
) -> tuple[str, NetworkView]:
    """Return the name and the network status of the first of `urls` that answers. Raises Unavailable, preferring a
    temporary error."""
    errors: list[Unavailable] = []
    for url in urls:
        try:
            name, (_, view) = shown_url(url), await ask_network(url)
        except Unavailable as error:
            errors.append(error)
            continue
        # Snap sync needs landmarks that the producer signs, so a follower only relays the request for them. On a
        # chain with members, it can prove its blocks itself, with their certificates.
        must_relay = needs_producer and view.role == "follower" and not view.certification
        if not (must_relay and view.trouble):
            return name, view
        errors.append(Unavailable(f"{name} is a follower, and says: {printable(view.trouble)}"))
    errors.sort(key=lambda error: isinstance(error, _NoSource))
    raise errors[0] if errors else _NoSource("this follower has no source; add --follow URL")
