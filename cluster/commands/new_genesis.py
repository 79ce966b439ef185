"""Create a genesis file for a chain of your own."""

from pathlib import Path

import click
import orjson

from cluster.command import Command
from cluster.disk.durable import write_file
from cluster.genesis_file import read_genesis
from cluster.options import GenesisPath, UserPath, check_shards_max
from quarkparsec.chain.genesis import for_new_chain, parse_genesis
from quarkparsec.migration.files import current_genesis

WEI_PER_ETHER = 10**18


@click.command(cls=Command)
@click.option("--chain-id", type=int, required=True, help="Chain id, which wallets sign.")
@click.option("--shards", type=int, default=4, help="Number of shards, a power of two.")
@click.option(
    "--fund",
    multiple=True,
    metavar="RECIPIENT=ETHER",
    help="Give an account some ether. Can be repeated.",
)
@click.option(
    "--coinbase",
    help="Account that receives the priority fees.",
    show_default="from the base file",
)
@click.option(
    "--base",
    type=GenesisPath(),
    default="testnet",
    help="Genesis file to copy all other fields from, or the name devnet or testnet.",
)
@click.option("--output", type=UserPath(), required=True, help="File to create.")
def main(
    chain_id: int,
    shards: int,
    fund: tuple[str, ...],
    coinbase: str | None,
    base: Path,
    output: Path,
) -> None:
    """Create a genesis file for a chain of your own."""
    check_shards_max(shards)
    changes = {"chain_id": chain_id, "shard_count": shards, "alloc": dict(map(_account, fund))}
    changes |= {"coinbase": coinbase} if coinbase else {}
    held = for_new_chain(current_genesis(read_genesis(base)))
    parse_genesis(held)
    text = orjson.dumps(orjson.loads(held) | changes, option=orjson.OPT_INDENT_2) + b"\n"
    genesis = parse_genesis(text)
    write_file(output, text, replace=False)
    ether = genesis.supply / WEI_PER_ETHER
    click.echo(
        f"{output}: chain {genesis.chain_id}, {shards} shards, {ether:,} ether, hash {genesis.hash.hex()}"
    )


def _account(text: str) -> tuple[str, dict[str, str]]:
    recipient, _, ether = text.partition("=")
    if not ether.isascii() or not ether.isdecimal():
        raise click.BadParameter(f"{text} is not RECIPIENT=ETHER, with a whole number of ether")
    return recipient.lower(), {"balance": hex(int(ether) * WEI_PER_ETHER)}
