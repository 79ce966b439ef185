"""The options by which a client command selects its node: a URL, or a data directory."""

from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from cluster.command_line.options import Url, UserPath
from cluster.configuration.cluster_file import load_config
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.own_urls import public_url


def url_of_cluster(data_dir: Path) -> str:
    """Return the JSON-RPC URL of the cluster in `data_dir`, with any token. Raises InvalidInput, Unavailable."""
    config = load_config(data_dir / "cluster.json")
    DataDirectory(data_dir).check_no_other_cluster_answers()
    return public_url(data_dir, config, config.gateways[0])


def url_options(help_text: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Add `--url`, and `--data-dir` as another way to name the node. The command gets `url`."""
    url_option = click.option("--url", type=Url(), default="http://127.0.0.1:8545", help=help_text)
    folder_option = click.option(
        "--data-dir", type=UserPath(), help="Data directory of a cluster, instead of its URL."
    )

    def decorate(command: Callable[..., None]) -> Callable[..., None]:
        @wraps(command)
        def with_url(url: str, data_dir: Path | None, **others: Any) -> None:
            if data_dir is not None:
                source = click.get_current_context().get_parameter_source("url")
                if source is not ParameterSource.DEFAULT:
                    raise click.UsageError("use either --url or --data-dir")
                url = url_of_cluster(data_dir)
            command(url=url, **others)

        return url_option(folder_option(with_url))

    return decorate
