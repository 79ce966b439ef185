"""`quarkparsec verify`: proves an account or a receipt, or checks a file of evidence, and prints the result."""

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
from cluster.commands.url_options import url_of_cluster
from cluster.commands.verifying.proofs import (
    LightClient,
    ProvenReceipt,
    SavedReceipt,
    is_history_contract,
)
from cluster.disk import bounded
from cluster.disk.durable import write_file
from cluster.disk.leveldb import LevelDBStore, MemoryShare
from cluster.disk.shard_folders import shard_folder
from cluster.disk.workspace import interruptible
from cluster.local.directory.layout import DataDirectory
from cluster.local.joining.chain import load_existing_genesis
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
from quarkparsec.maintenance.audit.accusations import EvidenceChecker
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
"""The types of the files that can be checked without a node, by their field `kind`."""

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
    help="Number of shards with which the devnet started.",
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
    """Verify a node's answer without trusting it, a saved receipt, or evidence against a producer or a member.

    With --account or --receipt, it needs nothing but the genesis file and the URL of any node. Without --url,
    --data-dir gives both. If EVIDENCE is a saved receipt or against a member, the genesis file is enough. Evidence
    against a producer is checked against the chain in the data directory, whose cluster may be running.

    Exits with status 1 if the proof or the evidence is wrong, or if two nodes contradict each other.
    """
    _check_options(evidence, options)
    for name in ("members_from", "receipt"):
        if options[name] is not None:
            options[name] = _parse_option(f"--{name.replace('_', '-')}", _hash, options[name])
    for url in options["url"]:
        check_url(url)
    slots = [_parse_option("--slot", read_number, slot) for slot in options["slot"]]
    if evidence is None:
        options |= _node_and_chain_of(data_dir)
    if evidence is not None:
        lines = _check_file(evidence, data_dir, options)
    elif options["receipt"] is not None:
        lines = asyncio.run(_prove_receipt(_load_genesis(options), options["receipt"], options))
    else:
        lines = asyncio.run(_prove_account(_load_genesis(options), slots, options))
    click.echo("\n".join(lines))


def _check_options(evidence: Path | None, options: dict[str, Any]) -> None:
    if sum(given is not None for given in (evidence, options["account"], options["receipt"])) != 1:
        raise click.UsageError("give exactly one of a file of evidence, --account and --receipt")
    if options["account"] is None and (options["slot"] or options["block"]):
        raise click.UsageError("--slot and --block require --account")
    if options["save"] is not None and options["receipt"] is None:
        raise click.UsageError("--save requires --receipt")
    if options["save"] is not None and options["save"].exists():
        raise InvalidInput(f"{options['save']} already exists; choose another file for --save")
    if None not in (options["members_from"], options["anchor"]):
        raise click.UsageError("use either --members-from or --anchor")


def _node_and_chain_of(data_dir: Path) -> dict[str, Any]:
    """Return the values for `--url` and `--genesis`, if only `--data-dir` names a node. Raises Unavailable."""
    source_of = click.get_current_context().get_parameter_source
    directory = DataDirectory(data_dir)
    named = {
        name
        for name in ("data_dir", "url", "genesis", "shards")
        if source_of(name) is not ParameterSource.DEFAULT
    }
    if "data_dir" not in named or "url" in named or not directory.config.exists():
        return {}
    node = {"url": (url_of_cluster(data_dir),)}
    return node if named & {"genesis", "shards"} else {**node, "genesis": directory.genesis}


def _load_genesis(options: dict[str, Any]) -> Genesis:
    """Load the chain of `--genesis`, and check `--trust` against it."""
    with progress_bars() as track:
        genesis = load_existing_genesis(options["genesis"], options["shards"], track)[1]
    if options["trust"] or not options["anchor"]:
        check_trust(genesis, options["trust"])  # a wrong --trust is no fault of a node or a file
    return genesis


def _hash(text: str) -> Hash32:
    return Hash32(parse_data(text, size=32))


def _parse_option(flag: str, parse: Any, text: str) -> Any:
    """Return `parse(text)`, turning InvalidInput into a usage error of `flag`."""
    try:
        return parse(text)
    except InvalidInput as error:
        raise click.UsageError(f"{flag}: {error}") from error


class _Kind(msgspec.Struct):
    kind: str = ""


def _check_file(path: Path, data_dir: Path, options: dict[str, Any]) -> list[str]:
    """Verify the saved receipt or the evidence in `path`, and return the lines to print.

    Raises InvalidInput, Rejected, Unavailable.
    """
    try:
        text = bounded.read_file(path, bounded.JSON_TEXT)
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
    with malformed_as(InvalidInput, "this is neither a file of evidence nor a saved receipt"):
        kind = _OFFLINE.get(read_typed_json(plain_json(text), _Kind).kind)
        found = None if kind is None else read_typed_json(plain_json(text), kind)
    if found is None:
        return [
            f"The evidence holds: {_check_producer_evidence(Evidence.decode(text), data_dir, options['trust'])}"
        ]
    if found.chain != data((genesis := _load_genesis(options)).hash):
        raise Unavailable(
            f"{path} is for a different chain than --genesis, which defaults to the devnet"
        )
    try:
        if isinstance(found, SavedReceipt):
            return [*receipt_lines(_check_saved(found, genesis, options), names_hash=True)]
        return [f"The evidence holds: {found.check(genesis)}"]
    except UnknownRules:
        raise
    except InvalidInput as error:
        raise Rejected(f"{path} proves nothing: {error}") from error


def _check_producer_evidence(
    evidence: Evidence, data_dir: Path, trusted: Recipient | None
) -> Evidence:
    """Check `evidence` against a producer on a copy of the chain in `data_dir`.

    Raises Rejected if it proves nothing.
    """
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
        ExitStack() as exit_stack,
    ):
        root, shards = exit_stack.enter_context(fetched(identity, Path(folder), track))

        def empty_store(shard_id: ShardId) -> Store:
            return exit_stack.enter_context(
                closing(
                    LevelDBStore(Path(folder) / shard_folder(shard_id), MemoryShare(len(shards)))
                )
            )

        accusations = EvidenceChecker(identity.genesis, root, shards, empty_store, track)
        try:
            return accusations.check(evidence, trusted or identity.config.trusted)
        except Rejected as error:
            raise Rejected(f"the evidence proves nothing: {error}") from error


@asynccontextmanager
async def _connect_prover(
    genesis: Genesis, options: dict[str, Any]
) -> AsyncIterator[tuple[Prover, SourceClient]]:
    """Yield a prover for all nodes of `--url`, and the client of the last, which serves the proofs.

    Raises Rejected if a proof is invalid, and Unavailable if there is none.
    """
    clients = list(map(SourceClient, options["url"]))
    try:
        anchor = options["anchor"] and await fetch_anchor(
            clients, genesis, options["anchor"], options["trust"]
        )
        yield Prover(genesis, options["trust"], clients, _warn, anchor), clients[-1]
    except InvalidInput as error:
        raise Rejected(f"don't trust {clients[-1].name}: {error}") from error
    except Contradiction, Unconfirmed:
        raise
    except QuarkparsecError as error:
        raise Unavailable(f"{clients[-1].name} gives no proof: {error}") from error
    finally:
        for node_client in clients:
            await node_client.close()


async def _prove_receipt(genesis: Genesis, wanted: Hash32, options: dict[str, Any]) -> list[str]:
    """Prove the receipt of the transaction `wanted`, save it with `--save`, and return the lines to print."""
    async with _connect_prover(genesis, options) as (prover, client):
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
    """Fetch and verify the account of `--account` and its `slots`, and return the lines to print."""
    async with _connect_prover(genesis, options) as (prover, client):
        _, proven = await prover.prove(client, options["block"])
        _check_members(proven, options)
        account, words = await LightClient(prover, client).account(
            proven.block, options["account"], slots
        )
    lines = [_heading(proven), f"balance  {account.balance if account else 0}"]
    if is_history_contract(genesis, proven.block, options["account"]):
        return [*lines, *_unproved_lines(slots)]
    return [*lines, *_nonce_and_slot_lines(account.nonce if account else 0, slots, words)]


def _check_saved(saved: SavedReceipt, genesis: Genesis, options: dict[str, Any]) -> ProvenReceipt:
    """Verify the `saved` receipt.

    Nodes are queried only if `--url` is given, or the file's proof doesn't start at `--anchor`.
    """
    anchor = options["anchor"] if saved.block.anchor else None
    receipt = saved.check(genesis, options["trust"], anchor)
    _check_members(receipt.proven, options)
    block = receipt.proven.block

    async def compare_with_nodes() -> None:
        async with _connect_prover(genesis, options) as (prover, client):
            if anchor == options["anchor"]:
                await prover.compare(receipt.proven, None)
            elif (await prover.prove(client, block.number))[1].block.hash != block.hash:
                raise Contradiction(
                    f"the chain of --anchor has a different block {block.number} than the file"
                )

    has_url = (
        click.get_current_context().get_parameter_source("url") is not ParameterSource.DEFAULT
    )
    if has_url or options["anchor"] not in (anchor, block.hash):
        asyncio.run(compare_with_nodes())
    return receipt


def _check_members(proven: Proven, options: dict[str, Any]) -> None:
    """Check `proven` against `--members-from`, or warn if its first members rest on the producer's key alone.

    Raises InvalidInput.
    """
    if options["members_from"] is not None:
        proven.check_members_from(options["members_from"])
    elif proven.certificate and (first := proven.authority.introduction):
        flag = "--anchor" if options["anchor"] else "--members-from"
        _warn(
            f"the producer has named the first members, in block {first.number}. Whoever has its key could "
            f"name others. If the members confirm that block's hash, add {flag} {data(first.parent_hash)}"
        )


def _warn(message: str) -> None:
    click.echo(f"Warning: {message}", err=True)


def _heading(proven: Proven) -> str:
    """Describe the `proven` block and its signers.

    A node can present an old block as its latest, so the time is shown.
    """
    header = proven.block.header
    when = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(min(header.timestamp, 2**37)))
    return f"Proved in block {header.number} of {when}, which {proven.voucher}:"


def _nonce_and_slot_lines(nonce: int, slots: list[int], words: list[int]) -> Iterator[str]:
    """Yield the lines for an account's `nonce`, and for the values `words` of its `slots`."""
    yield f"nonce    {nonce}"
    for slot, word in zip(slots, words, strict=True):
        yield f"slot     {slot:#x} = {word:#066x}"


def _unproved_lines(slots: list[int]) -> Iterator[str]:
    """Yield the lines that say that the history contract's nonce and `slots` can't be proved."""
    yield "nonce    not proved"
    for slot in slots:
        yield f"slot     {slot:#x} not proved"
    yield "This is the history contract (EIP-2935). No trie has its nonce, its code or its slots."


def receipt_lines(receipt: ProvenReceipt, *, names_hash: bool = False) -> Iterator[str]:
    """Yield the lines for `receipt`: its fields and logs, and the transfers of ether and tokens."""
    yield _heading(receipt.proven)
    if names_hash:
        yield f"hash     {data(keccak(receipt.raw))}"
    yield f"status   {receipt.status}"
    yield f"index    {receipt.position}"
    yield f"gas used {receipt.gas_used}"
    for address, topics, payload in receipt.logs:
        yield f"log      {data(address)} [{', '.join(map(data, topics))}] {data(payload)}"
    yield from _payment_lines(receipt)
    for address, topics, payload in receipt.logs:
        if (
            address == MINTER
            and topics[:1] == [_MINTED]
            and (len(topics), len(payload)) == (3, 32)
        ):
            yield f"minted   {_format_wei(int.from_bytes(payload, 'big'))} for {data(topics[2][12:])}"
        if topics[:1] == [_TRANSFER] and (len(topics), len(payload)) in ((3, 32), (4, 0)):
            number = int.from_bytes(payload or topics[3], "big")
            what = f"{number} units" if payload else f"item {number}"
            yield f"token    {data(address)} reports {what} from {data(topics[1][12:])} to {data(topics[2][12:])}"


def _payment_lines(receipt: ProvenReceipt) -> Iterator[str]:
    """Yield the lines for the sender, the recipient and the value of the transaction of `receipt`."""
    try:
        sent = decode_transaction(receipt.raw, cluster=receipt.proven.authority.genesis.chain_id)
    except (InvalidInput, Rejected) as error:
        yield f"from     not proved, because the transaction can't be read: {error}"
        return
    yield f"from     {data(sent.sender)}{_key_suffix(sent.from_key)}"
    yield f"to       {'a new contract' if sent.to is None else data(sent.to)}{_key_suffix(sent.to_key)}"
    if not receipt.status:
        yield f"value    0 wei, because the transaction has failed; it offered {sent.value}"
        return
    yield f"value    {_format_wei(sent.value)}"


def _format_wei(amount: int) -> str:
    whole, rest = divmod(amount, 10**18)
    ether = f"{whole}.{rest:018}".rstrip("0").rstrip(".")
    return f"{amount} wei ({ether} ether)"


def _key_suffix(shard_key: int | None) -> str:
    """Format `shard_key` as a suffix for an address; empty for None."""
    return "" if shard_key is None else f" under the shard key {shard_key:08x}"
