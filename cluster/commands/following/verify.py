"""The command `quarkparsec verify`."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import click
import msgspec

from cluster.bus.identity import load_identity
from cluster.command_line.command import Command
from cluster.command_line.options import Account, GenesisPath, Url, UserPath, data_dir_option
from cluster.command_line.progress import progress_bars
from cluster.commands.backups.fetching import fetched
from cluster.commands.following.proofs import (
    LightClient,
    ProvenReceipt,
    SavedReceipt,
    is_history_contract,
)
from cluster.disk.durable import write_file
from cluster.disk.json_files import read_json_text
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import shard_folder
from cluster.disk.workspace import interruptible
from cluster.following.fetching import highest_tenure
from cluster.following.source_client import SourceClient
from cluster.local.directory.layout import DataDirectory
from cluster.local.joining.chain import begun_chain
from quarkparsec.audit.accusations import Accusations
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.genesis.values import read_number
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.codec.text import plain_json
from quarkparsec.errors import (
    InvalidInput,
    QuarkparsecError,
    Rejected,
    Unavailable,
    UnknownRules,
    malformed_as,
)
from quarkparsec.following.block_proof import Proven
from quarkparsec.following.evidence import Evidence
from quarkparsec.following.member_evidence import MemberEvidence
from quarkparsec.following.producers import Producers
from quarkparsec.following.urls import check_url
from quarkparsec.interfaces.store import Store
from quarkparsec.types import Hash32, Recipient, ShardId

_OFFLINE: Final[dict[str, type[SavedReceipt | MemberEvidence]]] = {
    "receipt": SavedReceipt,
    "member with two histories": MemberEvidence,
}
"""The files that need no node, by their kind."""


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
@click.option("--save", type=UserPath(), help="Write the receipt with its proof to this new file.")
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
    "--members-from",
    metavar="HASH",
    help="For a chain that got its members while it ran: the hash of the last block without them. "
    "Only their certificates count then.",
)
@click.option(
    "--block",
    type=click.IntRange(1, 2**61),
    help="Prove the account after this block.",
    show_default="the latest, or the last certified one",
)
def main(evidence: Path | None, data_dir: Path, **options: Any) -> None:
    """Check a node's word without trusting it, a saved receipt, or evidence against a producer or a member.

    With --account or --receipt, it needs nothing but the genesis file and the URL of any node. If EVIDENCE is a saved
    receipt or against a member, the genesis file is enough. Evidence against a producer is checked against the chain
    in the data directory, whose cluster may be running.

    Exits with status 1 if the proof or the evidence is wrong.
    """
    if sum(each is not None for each in (evidence, options["account"], options["receipt"])) != 1:
        raise click.UsageError("name either a file of evidence, --account or --receipt")
    if options["account"] is None and (options["slot"] or options["block"]):
        raise click.UsageError("--slot and --block belong to --account")
    if options["save"] is not None and options["receipt"] is None:
        raise click.UsageError("--save belongs to --receipt")
    if options["save"] is not None and options["save"].exists():
        raise InvalidInput(f"{options['save']} already exists; choose another file for --save")
    if options["members_from"] is not None:
        options["members_from"] = _read("--members-from", _hash, options["members_from"])
    if evidence is not None:
        for line in _check_file(evidence, data_dir, options):
            click.echo(line)
        return
    for url in options["url"]:
        check_url(url)
    slots = [_read("--slot", read_number, each) for each in options["slot"]]
    wanted = _read("--receipt", _hash, options["receipt"]) if options["receipt"] else None
    genesis = _genesis(options)
    Producers(genesis, options["trust"])  # a wrong --trust isn't the node's fault
    for line in asyncio.run(_prove(genesis, wanted, slots, options)):
        click.echo(line)


def _genesis(options: dict[str, Any]) -> Genesis:
    with progress_bars() as track:
        return begun_chain(options["genesis"], options["shards"], track)[1]


def _hash(text: str) -> Hash32:
    return Hash32(parse_data(text, size=32))


def _read(flag: str, read: Any, text: str) -> Any:
    try:
        return read(text)
    except InvalidInput as error:
        raise click.UsageError(f"{flag}: {error}") from error


class _Kind(msgspec.Struct):
    kind: str = ""


def _check_file(path: Path, data_dir: Path, options: dict[str, Any]) -> list[str]:
    """What a file proves. Raises InvalidInput, Rejected, Unavailable."""
    try:
        text = read_json_text(path)
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
    with malformed_as(InvalidInput, "this is no file of evidence, and no saved receipt"):
        kind = _OFFLINE.get(read_typed_json(plain_json(text), _Kind).kind)
        found = None if kind is None else read_typed_json(plain_json(text), kind)
    if found is None:
        return [f"The evidence holds: {_judge(Evidence.decode(text), data_dir, options['trust'])}"]
    if found.chain != data((genesis := _genesis(options)).hash):
        raise Unavailable(
            f"{path} is about another chain than --genesis says, by default the devnet"
        )
    Producers(genesis, options["trust"])  # a wrong --trust isn't the file's fault
    try:
        if isinstance(found, SavedReceipt):
            receipt = found.check(genesis, options["trust"])
            _check_members(receipt.proven, options)
            return [*_receipt(receipt, names_hash=True)]
        return [f"The evidence holds: {found.check(genesis)}"]
    except UnknownRules:
        raise
    except InvalidInput as error:
        raise Rejected(f"{path} proves nothing: {error}") from error


def _judge(evidence: Evidence, data_dir: Path, trusted: Recipient | None) -> Evidence:
    directory = DataDirectory(data_dir)
    try:
        directory.check_is_there()
    except Unavailable as error:
        raise Unavailable(
            f"evidence against a producer is checked with a node's data, but {error}"
        ) from error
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
        light = LightClient(genesis, options["trust"], client, highest)
        if transaction_hash:
            saved = await light.receipt(transaction_hash)
            receipt = saved.check(genesis, options["trust"])
            _check_members(receipt.proven, options)
            lines = [*_receipt(receipt)]
            if options["save"] is not None:
                write_file(options["save"], saved.encode(), replace=False)
                lines.append(
                    f"Saved as {options['save']}, which `quarkparsec verify` checks with the genesis file"
                )
        else:
            _, proven = await light.block(options["block"])
            _check_members(proven, options)
            account, words = await light.account(proven.block, options["account"], slots)
            lines = [_proved(proven), f"balance  {account.balance if account else 0}"]
            if is_history_contract(genesis, proven.block, options["account"]):
                lines += _unproved(slots)
            else:
                lines += _nonce_and_words(account.nonce if account else 0, slots, words)
    except InvalidInput as error:
        raise Rejected(f"don't believe {client.name}: {error}") from error
    except QuarkparsecError as error:
        raise Unavailable(f"{client.name} gives no proof: {error}") from error
    finally:
        for each in clients:
            await each.close()
    return lines


def _check_members(proven: Proven, options: dict[str, Any]) -> None:
    """Raises InvalidInput."""
    tenure = proven.producers.tenure
    if options["members_from"] is not None:
        proven.check_members_from(options["members_from"])
    elif proven.is_certified and tenure.last:
        click.echo(
            f"Warning: the producer has named the first members, in block {tenure.last}. Whoever has its key could "
            f"name others. If the members confirm that block's hash, add --members-from {data(tenure.last_hash)}",
            err=True,
        )


def _proved(proven: Proven) -> str:
    """A node can show an old block as its latest, so its time matters."""
    header = proven.block.header
    when = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(min(header.timestamp, 2**37)))
    return f"Proved in block {header.number} of {when}, which {proven.voucher}:"


def _nonce_and_words(nonce: int, slots: list[int], words: list[int]) -> Iterator[str]:
    yield f"nonce    {nonce}"
    for slot, word in zip(slots, words, strict=True):
        yield f"slot     {slot:#x} = {word:#066x}"


def _unproved(slots: list[int]) -> Iterator[str]:
    yield "nonce    not proved"
    for slot in slots:
        yield f"slot     {slot:#x} not proved"
    yield "This is the history contract (EIP-2935). No trie has its nonce, its code or its slots."


def _receipt(receipt: ProvenReceipt, *, names_hash: bool = False) -> Iterator[str]:
    yield _proved(receipt.proven)
    if names_hash:
        yield f"hash     {data(receipt.transaction_hash)}"
    yield f"status   {receipt.status}"
    yield f"index    {receipt.position}"
    yield f"gas used {receipt.gas_used}"
    for address, topics, payload in receipt.logs:
        yield f"log      {data(address)} [{', '.join(map(data, topics))}] {data(payload)}"
