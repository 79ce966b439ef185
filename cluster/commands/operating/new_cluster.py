"""`quarkparsec new-cluster`: the files that all hosts of a new cluster begin with."""

from __future__ import annotations

import os
import secrets
from pathlib import Path
from typing import Any

import click
from msgspec import UNSET
from msgspec.structs import replace

from cluster.command_line.command import Command
from cluster.command_line.options import (
    GenesisPath,
    UserPath,
    data_dir_option,
    follow_options,
    max_shards_option,
)
from cluster.command_line.private_keys import password_option
from cluster.command_line.progress import progress_bars
from cluster.configuration.cluster_file import (
    EtcdConfig,
    check_config,
    save_config,
    with_retention,
)
from cluster.disk.durable import make_folder, write_file
from cluster.etcd.certificates import create_authority
from cluster.etcd.member import Member
from cluster.following.keys import KEY_FILE, add_key
from cluster.hosts.bundle import pack
from cluster.local.directory.first_keys import first_keys
from cluster.local.directory.hosts import config_of_hosts
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from cluster.local.directory.shape import RpcPorts
from cluster.local.joining.chain import Joining, begun_chain, check_followable
from cluster.local.options.access_options import (
    access_of,
    access_options,
    give_token_key,
    with_access,
)
from cluster.local.options.limit_options import limit_options, limits_of, with_limits
from quarkparsec.errors import InvalidInput


@click.command(cls=Command)
@click.argument("hosts", nargs=-1, required=True, metavar="ADDRESS...")
@click.option(
    "--genesis",
    type=GenesisPath(),
    required=True,
    help="Genesis file, or the name devnet or testnet. Create a file with quarkparsec new-genesis.",
)
@click.option(
    "--replicas",
    type=click.Choice(["1", "3", "5"]),
    default="3",
    callback=lambda _, __, value: int(value),
    help="How many hosts have each piece of data. Three can lose one of them, five can lose two.",
)
@click.option(
    "--bundle",
    type=UserPath(),
    help="Also write this file, such as cluster.tgz, for quarkparsec run-host --bundle. It holds every secret.",
)
@data_dir_option
@click.option(
    "--rpc-port",
    type=click.IntRange(1, 55_534),
    default=8545,
    help="Port of the JSON-RPC servers.",
)
@click.option(
    "--admin-port",
    type=click.IntRange(1, 65_535),
    default=8546,
    help="Port of the admin JSON-RPC servers, which ask for a token.",
)
@click.option(
    "--keep-blocks",
    metavar="TIME|NUMBER",
    help="Prune blocks that are older, such as 30d or 100000.",
    show_default="all",
)
@max_shards_option
@password_option
@follow_options
@access_options
@limit_options
def main(
    hosts: tuple[str, ...], data_dir: Path, genesis: Path, bundle: Path | None, **options: Any
) -> None:
    """Write the configuration and the secrets of a new cluster on several hosts.

    ADDRESS... are the addresses by which the hosts reach each other. Copy the bundle or the data directory to each of
    them, then run quarkparsec run-host there.
    """
    directory = DataDirectory(data_dir)
    if directory.path.exists():
        raise InvalidInput(f"{directory.path} already exists; choose another --data-dir")
    if bundle is not None and os.path.lexists(bundle):
        raise InvalidInput(f"{bundle} already exists; choose another --bundle")
    rpc_ports = RpcPorts(options["rpc_port"], options["admin_port"])
    config = config_of_hosts(hosts, options["replicas"], rpc_ports)
    config = replace(config, autopilot=True, max_shards=options["max_shards"] or UNSET)
    config = with_limits(with_retention(config, options["keep_blocks"]), limits_of(options))
    config = with_access(config, access_of(options), directory.path)
    urls, trusted = options["follow"], options["trust"]
    with progress_bars() as track:
        text, chain = begun_chain(genesis, None, track)
    if urls:
        check_followable(chain, trusted)
        config = Joining(urls, trusted, anchor=options["anchor"]).applied_to(config)
    elif options["anchor"]:
        raise InvalidInput("--anchor belongs to --follow")
    check_config(config)
    keys = {} if urls else first_keys(chain, genesis, options["password"])
    with Rollback() as rollback:
        rollback.watch_folders(directory.path)
        rollback.watch(directory.path / "etcd", directory.config)
        directory.create(text, chain, keys, rollback)
        if urls:
            add_key(directory.path / KEY_FILE)
        give_token_key(directory.path, config, rollback)
        if config.etcd is not None:
            _write_etcd(directory.path, config.etcd)
        save_config(directory.config, config)
        if bundle is not None:
            pack(directory, bundle)
    if bundle is None:
        click.echo(f"Written to {directory.path}. Copy it to all hosts, and keep it secret.")
    else:
        click.echo(
            f"Written to {directory.path} and {bundle}. Copy that file to the other hosts, and keep it secret."
        )
        click.echo(f"Start each host with: quarkparsec run-host --bundle {bundle.name}")


def _write_etcd(folder: Path, config: EtcdConfig) -> None:
    """Write the files of all members. They share a certificate with the masters."""
    make_folder(folder / "etcd")
    write_file(folder / "etcd/password", f"{secrets.token_hex(16)}\n".encode(), private=True)
    create_authority(folder, [endpoint.host for endpoint in config.endpoints])
    for name in config.names:
        Member(folder, config, name).write_configuration()
