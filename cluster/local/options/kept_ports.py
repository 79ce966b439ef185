"""A follower that is restarted without port flags reuses its previous ports.

The default ports won't do: on a machine that it shares with its producer, they are the producer's.
"""

import contextlib
from pathlib import Path

import click
from click.core import ParameterSource

from cluster.configuration.cluster_file import CONFIG_FILE, load_config
from cluster.local.options.table import SETTINGS, Lasts
from quarkparsec.errors import QuarkparsecError


def kept_ports(data_dir: Path, context: click.Context) -> dict[str, int]:
    """Return a follower's previous ports for the options that the command line leaves out. Empty for any other
    cluster."""
    kept: dict[str, int] = {}
    with contextlib.suppress(QuarkparsecError, OSError):  # if that matters, the launcher says so
        held = load_config(data_dir / CONFIG_FILE)
        if held.follow and held.gateways and context.params["rpc_port"] != 0:
            kept = {
                setting.parameter: setting.read(held)
                for setting in SETTINGS.values()
                if setting.lasts is Lasts.FOLLOWER
            }
    given = {
        name: context.params[name]
        for name in kept
        if context.get_parameter_source(name) is not ParameterSource.DEFAULT
    }
    return {
        name: port
        for name, port in kept.items()
        if name not in given and port not in given.values()
    }
