"""Write the state of a chain at one block as a genesis file, in our format or in geth's."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import click
import orjson

from cluster.bus.identity import load_identity
from cluster.command_line.command import Command
from cluster.command_line.options import UserPath, data_dir_option
from cluster.command_line.progress import progress_bars
from cluster.commands.backups.fetching import fetched
from cluster.configuration.genesis_file import read_genesis
from cluster.disk.durable import write_file
from cluster.disk.workspace import interruptible
from cluster.local.directory.layout import DataDirectory
from quarkparsec.chain.genesis.file import encode_file, plain_fields
from quarkparsec.development.copies import commit_amendments
from quarkparsec.errors import InvalidInput
from quarkparsec.maintenance.audit.exporting import Export
from quarkparsec.root.store import RootStore

UNFINISHED_PREFIX: Final = "unfinished-export-"


@click.command(
    cls=Command, examples=["export-genesis --output next-chain.json"], usual="--output --data-dir"
)
@data_dir_option
@click.option(
    "--block",
    type=click.IntRange(0),
    help="Block whose state is written.",
    show_default="the latest",
)
@click.option(
    "--format",
    "file_format",
    type=click.Choice(["quarkparsec", "geth"], case_sensitive=False),
    default="quarkparsec",
    help="Format of the file. geth's is also read by Besu, and by anvil --init.",
)
@click.option("--output", type=UserPath(), required=True, help="File to create.")
def main(data_dir: Path, block: int | None, file_format: str, output: Path) -> None:
    """Write the state at a block as the genesis file of a new chain.

    It has every account with its balance, nonce, code and storage, and the rules of that block. The cluster may be
    running or stopped.
    """
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    if output.exists():
        raise InvalidInput(f"{output} already exists; choose another name")
    if not output.parent.is_dir():
        raise InvalidInput(f"there is no folder {output.parent}; create it first")
    identity = load_identity(directory.config)
    template = plain_fields(read_genesis(identity.folder / identity.config.genesis))
    with (
        interruptible(),
        progress_bars() as track,
        TemporaryDirectory(prefix=UNFINISHED_PREFIX, dir=output.parent) as folder,
        fetched(identity, Path(folder), track) as (root, shards),
    ):
        if identity.genesis.development and block is None:
            commit_amendments(identity.genesis, root, shards)
        export = Export(
            identity.genesis, RootStore(root), shards, block, for_geth=file_format == "geth"
        )
        write_file(
            output, export_text(export.fields(template), export.accounts(track)), replace=False
        )
    click.echo(f"{output}: {export.count:,} accounts, as of block {export.block.number:,}")
    for note in export.notes():
        click.echo(f"Note: {note}")


def export_text(fields: dict[str, Any], accounts: Iterable[tuple[str, object]]) -> Iterator[bytes]:
    """Yield the genesis file with `fields` and `accounts`, one account at a time, to save memory."""
    yield encode_file(fields).rstrip().removesuffix(b"}").rstrip() + b',\n  "alloc": {'
    for number, (name, account) in enumerate(accounts):
        yield b'%b\n    "%b": %b' % (b"," if number else b"", name.encode(), orjson.dumps(account))
    yield b"\n  }\n}\n"
