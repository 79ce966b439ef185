"""`quarkparsec new-cluster`: writes the data directory and the bundle that all hosts of a new cluster start from."""

import os
import secrets
from collections.abc import Sequence
from pathlib import Path
from typing import Any, get_args

import click
from msgspec import UNSET
from msgspec.structs import replace

from cluster.command_line.command import Command
from cluster.command_line.options import (
    GenesisPath,
    UserPath,
    data_dir_option,
    zone_name,
)
from cluster.command_line.private_keys import password_option
from cluster.command_line.progress import progress_bars
from cluster.configuration.cluster_file import (
    ClusterConfig,
    EtcdConfig,
    ReplicaCount,
    check_config,
    save_config,
)
from cluster.disk.durable import make_folder, write_file
from cluster.etcd.certificates import create_authority
from cluster.etcd.member import EtcdMember
from cluster.hosts.bundle import pack
from cluster.hosts.first_start import requiring_backup_folder
from cluster.local.directory.first_keys import first_keys
from cluster.local.directory.hosts import config_of_hosts
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from cluster.local.directory.shape import RpcPorts
from cluster.local.joining.chain import check_followable, load_existing_genesis
from cluster.local.options.access_options import give_token_key
from cluster.local.options.backup_options import check_recipients
from cluster.local.options.changes import with_changes
from cluster.local.options.checks import warn
from cluster.local.options.flags import changes_of, flags
from cluster.local.sizing.choice import SLAVES_MAX
from cluster.master.consensus.roster import Roster
from cluster.network.keys import KEY_FILE, add_key, key_beside
from quarkparsec.errors import InvalidInput
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.control_planner import order_by_zone_spread
from quarkparsec.replication.placement.forecast import Cluster
from quarkparsec.root.survival import survival_text
from quarkparsec.root.topology import first_topology


@click.command(
    cls=Command,
    examples=[
        "new-cluster --genesis chain.json --bundle cluster.tgz \\\n  10.0.0.1 10.0.0.2 10.0.0.3"
    ],
    usual="--genesis --bundle --replicas --slaves --data-dir",
)
@click.argument("hosts", nargs=-1, required=True, metavar="ADDRESS[=ZONE]...")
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
    help="Number of hosts that store each piece of data. Three survive the loss of one host, five of two.",
)
@click.option(
    "--slaves",
    type=click.IntRange(1, SLAVES_MAX),
    default=1,
    help="Number of slave processes on each host.",
)
@click.option(
    "--bundle",
    type=UserPath(),
    help="Also write this file, such as cluster.tgz, for quarkparsec run-host --bundle. It holds every secret.",
)
@click.option(
    "--for-restore",
    is_flag=True,
    help="The hosts will restore a backup. One whose restore has failed then can't begin the chain anew.",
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
    help="Port of the admin JSON-RPC servers, which require a token.",
)
@password_option
@flags(
    "keep-blocks",
    "max-shards",
    "follow",
    "trust",
    "anchor",
    "Continuous backup",
    "Users and TLS",
    "Limits",
)
def main(
    hosts: tuple[str, ...], data_dir: Path, genesis: Path, bundle: Path | None, **options: Any
) -> None:
    """Write the configuration and the secrets of a new cluster on several hosts.

    ADDRESS... are the addresses by which the hosts reach each other. Hosts that can fail together get the same ZONE,
    as in 10.0.0.1=rack-a. Copy the bundle or the data directory to each host, then run quarkparsec run-host there.
    """
    directory = DataDirectory(data_dir)
    if directory.path.exists():
        raise InvalidInput(f"{directory.path} already exists; choose another --data-dir")
    if bundle is not None and os.path.lexists(bundle):
        raise InvalidInput(f"{bundle} already exists; choose another --bundle")
    urls, trusted = options["follow"], options["trust"]
    options |= {"max_shards": options["max_shards"] or None, "trust": trusted if urls else None}
    config = with_changes(_build_config(hosts, options), changes_of(options), directory.path)
    with progress_bars() as track:
        text, chain = load_existing_genesis(genesis, None, track)
    if urls:
        check_followable(chain, trusted)
    elif options["anchor"]:
        raise InvalidInput("--anchor requires --follow")
    check_config(config)
    check_recipients(config)
    config = requiring_backup_folder(config)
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
    if chain.producer and not urls and KEY_FILE not in keys:
        warn(
            f"the producer's key isn't in {key_beside(genesis)}, so no host can sign blocks for followers. "
            f"Once a host runs, copy the key into its data directory as {KEY_FILE}, "
            "or run quarkparsec add-key producer --file KEY there"
        )
    click.echo(_survival_line(config, chain.shard_count))
    _print_next_steps(directory, config, bundle)


def _print_next_steps(
    directory: DataDirectory, config: ClusterConfig, bundle: Path | None
) -> None:
    if bundle is None:
        click.echo(f"Written to {directory.path}. Copy it to all hosts, and keep it secret.")
        return
    click.echo(
        f"Written to {directory.path} and {bundle}. Copy that file to the other hosts, and keep it secret."
    )
    if config.for_restore:
        click.echo(f"On each host, run tar xzf {bundle.name}, and restore the backup.")
    click.echo(f"Start each host with: quarkparsec run-host --bundle {bundle.name}")


def _build_config(host_arguments: Sequence[str], options: dict[str, Any]) -> ClusterConfig:
    """Build the configuration for the `host_arguments`, each of which is ADDRESS or ADDRESS=ZONE.

    Raises InvalidInput.
    """
    parts = [word.partition("=") for word in host_arguments]
    try:
        zones = {host: zone_name(zone) for host, has_zone, zone in parts if has_zone}
    except ValueError as error:
        raise InvalidInput(str(error)) from error
    hosts = order_by_zone_spread([host for host, _, _ in parts], zones)
    rpc_ports = RpcPorts(options["rpc_port"], options["admin_port"])
    config = config_of_hosts(hosts, options["replicas"], rpc_ports, options["slaves"])
    return replace(
        config, zones=zones or UNSET, autopilot=True, for_restore=options["for_restore"] or UNSET
    )


def _survival_line(config: ClusterConfig, shards: int) -> str:
    """Describe how many host and zone failures `config` survives, and whether more replicas would help."""
    snapshot = ClusterSnapshot(first_topology(config.places(), shards, config.replicas))
    survives = Cluster(snapshot, Roster().control_plane(config)).survival
    most = max(count for count in get_args(ReplicaCount) if count <= len(config.hosts))
    advice = f" With --replicas {most}, these hosts would survive the loss of {most // 2}."
    return f"{survival_text(survives.hosts, survives.zones)}.{advice * (most > config.replicas)}"


def _write_etcd(folder: Path, config: EtcdConfig) -> None:
    """Write the files of all etcd members. They share a certificate with the masters."""
    make_folder(folder / "etcd")
    write_file(folder / "etcd/password", f"{secrets.token_hex(16)}\n".encode(), private=True)
    create_authority(folder, [endpoint.host for endpoint in config.endpoints])
    for name in config.names:
        EtcdMember(folder, config, name).write_configuration()
