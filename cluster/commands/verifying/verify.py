"""The command `quarkparsec verify`."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager, closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import click
import msgspec
from click.core import ParameterSource

from cluster.bus.identity import load_identity
from cluster.command_line.command import Command
from cluster.command_line.options import (
    Account,
    GenesisPath,
    Url,
    UserPath,
    anchor_option,
    data_dir_option,
)
from cluster.command_line.progress import progress_bars
from cluster.commands.backups.fetching import fetched
from cluster.commands.verifying.proofs import (
    LightClient,
    ProvenReceipt,
    SavedReceipt,
    is_history_contract,
)
from cluster.disk import bounded
from cluster.disk.durable import write_file
from cluster.disk.leveldb import LevelDBStore, Sharers
from cluster.disk.shard_folders import shard_folder
from cluster.disk.workspace import interruptible
from cluster.local.directory.layout import DataDirectory
from cluster.local.joining.chain import begun_chain
from cluster.network.proving import Contradiction, Prover, Unconfirmed, fetch_anchor
from cluster.network.source_client import SourceClient
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.genesis.values import read_number
from quarkparsec.chain.permissions.roles import MINTER
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.codec.text import plain_json
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import (
    InvalidInput,
    QuarkparsecError,
    Rejected,
    Unavailable,
    UnknownRules,
    malformed_as,
)
from quarkparsec.maintenance.audit.accusations import Accusations
from quarkparsec.network.block_proof import Proven
from quarkparsec.network.evidence import Evidence, MemberEvidence
from quarkparsec.network.urls import check_url
from quarkparsec.primitives.store import Store
from quarkparsec.root.signers.authority import check_trust
from quarkparsec.types import Hash32, Recipient, ShardId

_OFFLINE: Final[dict[str, type[SavedReceipt | MemberEvidence]]] = {
    "receipt": SavedReceipt,
    "member with two histories": MemberEvidence,
}
"""The files that need no node, by their kind."""

_TRANSFER: Final = keccak(b"Transfer(address,address,uint256)")
_MINTED: Final = keccak(b"NativeCoinMinted(address,address,uint256)")


@click.command(
    cls=Command,
    examples=[
        "verify --account 0x70997970C51812dc3A010C7d01b50e0d17dc79C8",
        "verify receipt.json --genesis chain.json",
    ],
    usual="--account --receipt --url --genesis --save",
)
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
    help="The node to ask for the proofs. Can be repeated: the last one gives the proofs, "
    "and the others must not contradict it.",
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
@anchor_option("Keys that were retired before it then prove nothing.")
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

    Exits with status 1 if the proof or the evidence is wrong, or if two nodes contradict each other.
    """
    _check_options(evidence, options)
    for name in ("members_from", "receipt"):
        if options[name] is not None:
            options[name] = _read(f"--{name.replace('_', '-')}", _hash, options[name])
    for url in options["url"]:
        check_url(url)
    slots = [_read("--slot", read_number, each) for each in options["slot"]]
    if evidence is not None:
        lines = _check_file(evidence, data_dir, options)
    elif options["receipt"] is not None:
        lines = asyncio.run(_prove_receipt(_genesis(options), options["receipt"], options))
    else:
        lines = asyncio.run(_prove_account(_genesis(options), slots, options))
    click.echo("\n".join(lines))


def _check_options(evidence: Path | None, options: dict[str, Any]) -> None:
    if sum(each is not None for each in (evidence, options["account"], options["receipt"])) != 1:
        raise click.UsageError("name either a file of evidence, --account or --receipt")
    if options["account"] is None and (options["slot"] or options["block"]):
        raise click.UsageError("--slot and --block belong to --account")
    if options["save"] is not None and options["receipt"] is None:
        raise click.UsageError("--save belongs to --receipt")
    if options["save"] is not None and options["save"].exists():
        raise InvalidInput(f"{options['save']} already exists; choose another file for --save")
    if None not in (options["members_from"], options["anchor"]):
        raise click.UsageError("name either --members-from or --anchor")


def _genesis(options: dict[str, Any]) -> Genesis:
    with progress_bars() as track:
        genesis = begun_chain(options["genesis"], options["shards"], track)[1]
    if options["trust"] or not options["anchor"]:
        check_trust(genesis, options["trust"])  # a wrong --trust is no fault of a node or a file
    return genesis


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
        text = bounded.read_file(path, bounded.JSON_TEXT)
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
    try:
        if isinstance(found, SavedReceipt):
            return [*receipt_lines(_check_saved(found, genesis, options), names_hash=True)]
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
                closing(LevelDBStore(Path(folder) / shard_folder(shard_id), Sharers(len(shards))))
            )

        judge = Accusations(identity.genesis, root, shards, empty_store, track)
        try:
            return judge.check(evidence, trusted or identity.config.trusted)
        except Rejected as error:
            raise Rejected(f"the evidence proves nothing: {error}") from error


@asynccontextmanager
async def _asking(
    genesis: Genesis, options: dict[str, Any]
) -> AsyncIterator[tuple[Prover, SourceClient]]:
    """A prover with all nodes, and the one that is asked for the proofs. Raises Rejected, Unavailable."""
    clients = list(map(SourceClient, options["url"]))
    try:
        anchor = options["anchor"] and await fetch_anchor(
            clients, genesis, options["anchor"], options["trust"]
        )
        yield Prover(genesis, options["trust"], clients, _warn, anchor), clients[-1]
    except InvalidInput as error:
        raise Rejected(f"don't believe {clients[-1].name}: {error}") from error
    except (Contradiction, Unconfirmed):
        raise
    except QuarkparsecError as error:
        raise Unavailable(f"{clients[-1].name} gives no proof: {error}") from error
    finally:
        for each in clients:
            await each.close()


async def _prove_receipt(genesis: Genesis, wanted: Hash32, options: dict[str, Any]) -> list[str]:
    async with _asking(genesis, options) as (prover, client):
        saved = await LightClient(prover, client).receipt(wanted)
        receipt = saved.check(genesis, options["trust"], options["anchor"])
        _check_members(receipt.proven, options)
    lines = [*receipt_lines(receipt)]
    if options["save"] is not None:
        write_file(options["save"], saved.encode(), replace=False)
        needs = (
            "the genesis file and the same --anchor" if options["anchor"] else "the genesis file"
        )
        lines.append(f"Saved as {options['save']}, which `quarkparsec verify` checks with {needs}")
    return lines


async def _prove_account(genesis: Genesis, slots: list[int], options: dict[str, Any]) -> list[str]:
    async with _asking(genesis, options) as (prover, client):
        _, proven = await prover.prove(client, options["block"])
        _check_members(proven, options)
        account, words = await LightClient(prover, client).account(
            proven.block, options["account"], slots
        )
    lines = [heading(proven), f"balance  {account.balance if account else 0}"]
    if is_history_contract(genesis, proven.block, options["account"]):
        return [*lines, *unproved(slots)]
    return [*lines, *nonce_and_words(account.nonce if account else 0, slots, words)]


def _check_saved(saved: SavedReceipt, genesis: Genesis, options: dict[str, Any]) -> ProvenReceipt:
    """Nodes are asked only if they are named, or if the file doesn't begin with the anchor."""
    anchor = options["anchor"] if saved.block.anchor else None
    receipt = saved.check(genesis, options["trust"], anchor)
    _check_members(receipt.proven, options)
    block = receipt.proven.block

    async def ask() -> None:
        async with _asking(genesis, options) as (prover, client):
            if anchor == options["anchor"]:
                await prover.compare(receipt.proven, None)
            elif (await prover.prove(client, block.number))[1].block.hash != block.hash:
                raise Contradiction(
                    f"the chain of --anchor has another block {block.number} than the file"
                )

    has_url = (
        click.get_current_context().get_parameter_source("url") is not ParameterSource.DEFAULT
    )
    if has_url or options["anchor"] not in (anchor, block.hash):
        asyncio.run(ask())
    return receipt


def _check_members(proven: Proven, options: dict[str, Any]) -> None:
    """Raises InvalidInput."""
    if options["members_from"] is not None:
        proven.check_members_from(options["members_from"])
    elif proven.certificate and (first := proven.authority.introduction):
        flag = "--anchor" if options["anchor"] else "--members-from"
        _warn(
            f"the producer has named the first members, in block {first.number}. Whoever has its key could "
            f"name others. If the members confirm that block's hash, add {flag} {data(first.parent_hash)}"
        )


def _warn(words: str) -> None:
    click.echo(f"Warning: {words}", err=True)


# The lines in which `quarkparsec verify` says what it has proved.


def heading(proven: Proven) -> str:
    """The block and its signers. A node can show an old block as its latest, so its time matters."""
    header = proven.block.header
    when = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(min(header.timestamp, 2**37)))
    return f"Proved in block {header.number} of {when}, which {proven.voucher}:"


def nonce_and_words(nonce: int, slots: list[int], words: list[int]) -> Iterator[str]:
    """What is proved of an account beside its balance."""
    yield f"nonce    {nonce}"
    for slot, word in zip(slots, words, strict=True):
        yield f"slot     {slot:#x} = {word:#066x}"


def unproved(slots: list[int]) -> Iterator[str]:
    """What isn't proved of the history contract."""
    yield "nonce    not proved"
    for slot in slots:
        yield f"slot     {slot:#x} not proved"
    yield "This is the history contract (EIP-2935). No trie has its nonce, its code or its slots."


def receipt_lines(receipt: ProvenReceipt, *, names_hash: bool = False) -> Iterator[str]:
    """A receipt, and who has paid whom."""
    yield heading(receipt.proven)
    if names_hash:
        yield f"hash     {data(keccak(receipt.raw))}"
    yield f"status   {receipt.status}"
    yield f"index    {receipt.position}"
    yield f"gas used {receipt.gas_used}"
    for address, topics, payload in receipt.logs:
        yield f"log      {data(address)} [{', '.join(map(data, topics))}] {data(payload)}"
    yield from _payment(receipt)
    for address, topics, payload in receipt.logs:
        if (
            address == MINTER
            and topics[:1] == [_MINTED]
            and (len(topics), len(payload)) == (3, 32)
        ):
            yield f"minted   {_wei(int.from_bytes(payload, 'big'))} for {data(topics[2][12:])}"
        if topics[:1] == [_TRANSFER] and (len(topics), len(payload)) in ((3, 32), (4, 0)):
            number = int.from_bytes(payload or topics[3], "big")
            what = f"{number} units" if payload else f"item {number}"
            yield f"token    {data(address)} reports {what} from {data(topics[1][12:])} to {data(topics[2][12:])}"


def _payment(receipt: ProvenReceipt) -> Iterator[str]:
    try:
        sent = decode_transaction(receipt.raw, cluster=receipt.proven.authority.genesis.chain_id)
    except (InvalidInput, Rejected) as error:
        yield f"from     not proved, because the transaction can't be read: {error}"
        return
    yield f"from     {data(sent.sender)}{_under(sent.from_key)}"
    yield f"to       {'a new contract' if sent.to is None else data(sent.to)}{_under(sent.to_key)}"
    if not receipt.status:
        yield f"value    0 wei, because the transaction has failed; it offered {sent.value}"
        return
    yield f"value    {_wei(sent.value)}"


def _wei(amount: int) -> str:
    whole, rest = divmod(amount, 10**18)
    ether = f"{whole}.{rest:018}".rstrip("0").rstrip(".")
    return f"{amount} wei ({ether} ether)"


def _under(shard_key: int | None) -> str:
    return "" if shard_key is None else f" under the shard key {shard_key:08x}"
