"""How a cluster on this machine goes back to a single master.

The first master remains. It must have the whole log before it goes on without etcd. So etcd is started once more, and
that master catches up. Then the log and the other masters' copies of the chain are deleted, because they would be out
of date from then on.
"""

from __future__ import annotations

import shutil

from rich.console import Console

from cluster.config import ClusterConfig, load_config
from cluster.local.etcd_member import check_installed, member_names
from cluster.local.layout import DataDirectory, Options
from cluster.local.watchdog import Child, Watchdog
from cluster.logs import LogOptions
from quarkparsec.errors import Rejected


def leaves_log(directory: DataDirectory, options: Options) -> bool:
    """Whether the options ask a cluster with several masters to go on with one."""
    return (
        options.replicas == 1
        and directory.config.exists()
        and load_config(directory.config).etcd is not None
    )


async def leave_log(console: Console, directory: DataDirectory, logs: LogOptions) -> None:
    """Let the first master go on alone. Raises Rejected if it can't; then nothing has changed."""
    check_installed()
    config = load_config(directory.config)
    name = config.masters[0].name
    console.print(
        f"{name} copies the last blocks from etcd before it goes on alone…", highlight=False
    )
    members = [Child(member, ("etcd", "--name", member)) for member in member_names(config)]
    async with Watchdog(console, directory, members, logs) as watchdog:
        ended = await watchdog.run(Child(name, ("log", "leave", "--name", name)))
    if ended.status:
        raise Rejected(f"{name} {ended.describe()}")
    _delete_log(directory, config)


def _delete_log(directory: DataDirectory, config: ClusterConfig) -> None:
    for name in (*member_names(config), *(master.name for master in config.masters[1:])):
        shutil.rmtree(directory.path / name, ignore_errors=True)
