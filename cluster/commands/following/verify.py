"""The command line of `verify.py`."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import click

from cluster.command import Command
from cluster.commands.backups.fetching import fetched
from cluster.commands.following.proofs import LightClient
from cluster.disk.json_files import read_json_text
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import shard_folder
from cluster.disk.workspace import interruptible
from cluster.following.fetching import highest_tenure
from cluster.following.source_client import SourceClient
from cluster.identity import load_identity
from cluster.local.joining.chain import begun_chain
from cluster.local.layout import DataDirectory
from cluster.options import Account, GenesisPath, Url, UserPath, data_dir_option
from cluster.progress import progress_bars
from quarkparsec.audit.accusations import Accusations
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.genesis.values import read_number
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected, Unavailable
from quarkparsec.following.evidence import Evidence
from quarkparsec.following.producers import Producers
from quarkparsec.following.urls import check_url
from quarkparsec.store import Store
from quarkparsec.types import Hash32, Recipient, ShardId


@click.command(cls=Command)
@click.argument("evidence", type=UserPath(), required=False)
@data_dir_option
@click.option(
    "--account",
    "--balance",
    "account",
    type=Account(),
    help="Prove this account's balance and nonce.",
)
@click.option(
    "--slot", multiple=True, help="Also prove this slot of its storage. Can be repeated."
)
@click.option("--receipt", metavar="HASH", help="Prove the receipt of this transaction.")
@click.option(
    "--url",
    type=Url(),
    multiple=True,
    default=["http://127.0.0.1:8545"],
    help="The node to ask for the proofs. Can be repeated: all are asked who produces now, "
    "and the last one for the proofs.",
)
@click.option(
    "--genesis", type=GenesisPath(), default="devnet", help="Genesis file, or the name devnet."
)
@click.option(
    "--shards",
    type=int,
    help="Number of shards with which the devnet has begun.",
    show_default="from the genesis file",
)
@click.option(
    "--trust", type=Account(), help="The first producer, if the genesis file names none."
)
@click.option(
    "--block",
    type=click.IntRange(1, 2**61),
    help="Prove the account after this block.",
    show_default="the latest",
)
def main(evidence: Path | None, data_dir: Path, **options: Any) -> None:
    """Check a node's word without trusting it, or a follower's evidence against a producer.

    With --account or --receipt, it needs nothing but the genesis file and the URL of any node. EVIDENCE is checked
    against the chain in the data directory, whose cluster may be running.

    Exits with status 1 if the proof or the evidence is wrong.
    """
    if sum(each is not None for each in (evidence, options["account"], options["receipt"])) != 1:
        raise click.UsageError("name either a file of evidence, --account or --receipt")
    if options["account"] is None and (options["slot"] or options["block"]):
        raise click.UsageError("--slot and --block belong to --account")
    if evidence is not None:
        click.echo(f"The evidence holds: {_judge(evidence, data_dir, options['trust'])}")
        return
    for url in options["url"]:
        check_url(url)
    slots = [_read("--slot", read_number, each) for each in options["slot"]]
    wanted = None
    if options["receipt"]:
        wanted = Hash32(_read("--receipt", lambda it: parse_data(it, size=32), options["receipt"]))
    with progress_bars() as track:
        _, genesis = begun_chain(options["genesis"], options["shards"], track)
    producers = Producers(genesis, options["trust"])
    for line in asyncio.run(_prove(genesis, producers, wanted, slots, options)):
        click.echo(line)


def _read(flag: str, read: Any, text: str) -> Any:
    try:
        return read(text)
    except InvalidInput as error:
        raise click.UsageError(f"{flag}: {error}") from error


def _judge(path: Path, data_dir: Path, trusted: Recipient | None) -> Evidence:
    try:
        evidence = Evidence.decode(read_json_text(path))
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    identity = load_identity(directory.config)
    with (
        interruptible(),
        progress_bars() as track,
        TemporaryDirectory(prefix="verify-") as folder,
        ExitStack() as opened,
    ):
        root, shards = opened.enter_context(fetched(identity, Path(folder), track))

        def empty_store(shard_id: ShardId) -> Store:
            return opened.enter_context(
                closing(LevelDBStore(Path(folder) / shard_folder(shard_id), len(shards)))
            )

        judge = Accusations(identity.genesis, root, shards, empty_store, track)
        try:
            return judge.check(evidence, trusted or identity.config.trusted)
        except Rejected as error:
            raise Rejected(f"the evidence proves nothing: {error}") from error


async def _prove(
    genesis: Genesis,
    producers: Producers,
    transaction_hash: Hash32 | None,
    slots: list[int],
    options: dict[str, Any],
) -> list[str]:
    clients = list(map(SourceClient, options["url"]))
    client = clients[-1]
    try:
        highest, reasons = await highest_tenure(clients, genesis, options["trust"])
        for reason in reasons if len(clients) > 1 else ():
            click.echo(f"Warning: {reason}", err=True)
        light = LightClient(genesis, producers, client, highest)
        if transaction_hash:
            block, position, status, gas_used, logs = await light.receipt(transaction_hash)
            lines = [
                f"status   {status}",
                f"index    {position}",
                f"gas used {gas_used}",
                *_logs(logs),
            ]
        else:
            block = await light.block(options["block"])
            account, words = await light.account(block, options["account"], slots)
            lines = [
                f"balance  {account.balance if account else 0}",
                f"nonce    {account.nonce if account else 0}",
            ]
            lines += [
                f"slot     {slot:#x} = {word:#066x}"
                for slot, word in zip(slots, words, strict=True)
            ]
    except InvalidInput as error:
        raise Rejected(f"don't believe {client.name}: {error}") from error
    except QuarkparsecError as error:
        raise Unavailable(f"{client.name} gives no proof: {error}") from error
    finally:
        for each in clients:
            await each.close()
    return [_proved(block, producers), *lines]


def _proved(block: RootBlock, producers: Producers) -> str:
    """A node can show an old block as its latest, so its time matters."""
    when = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(min(block.header.timestamp, 2**37)))
    return f"Proved in block {block.number} of {when}, which {data(producers.of(block.number))} has signed:"


def _logs(logs: list[Any]) -> Iterator[str]:
    for address, topics, payload in logs:
        yield f"log      {data(address)} [{', '.join(map(data, topics))}] {data(payload)}"
