"""`scripts/write-references`, and which function writes which part of which page."""

from collections.abc import Callable, Mapping
from typing import Final

import click

from cluster import ROOT
from cluster.command_line.command import Command
from references import commands, files, limits, methods, monitoring
from references.markdown import with_parts
from references.python_names import python_names

WRITERS: Final[Mapping[str, Mapping[str, Callable[[], str]]]] = {
    "docs/reference/cluster-json.md": {"fields": files.cluster_fields},
    "docs/reference/commands.md": {
        "overview": commands.overview,
        "lifetimes": commands.lifetimes,
        "commands": commands.details,
        "shared-options": commands.shared_options,
    },
    "docs/reference/dev-methods.md": {
        "methods": methods.development_methods,
        "limits": limits.development,
    },
    "docs/reference/genesis.md": {"fields": files.genesis_fields},
    "docs/reference/json-rpc.md": {"methods": methods.public_methods},
    "docs/reference/limits.md": {
        "limits": files.operator_limits,
        "geth-flags": limits.geth_flags,
        "rate-limiter": limits.rate_limiter,
        "connections": limits.connections,
        "compression": limits.compression,
        "long-blocks": limits.long_blocks,
        "transactions": limits.transactions,
        "backpressure": limits.backpressure,
        "calls": limits.calls,
        "searches": limits.searches,
        "websockets": limits.websockets,
        "followers": limits.followers,
        "backups": limits.backups,
        "files": limits.files,
        "json-texts": limits.json_texts,
    },
    "docs/reference/metrics.md": {"metrics": monitoring.metrics},
    "docs/reference/python.md": {"names": python_names},
    "docs/runbook/README.md": {"entries": monitoring.runbook_entries},
    "docs/runbook/alerts.md": {"alerts": monitoring.alerts},
}


@click.command(cls=Command)
def main() -> None:
    """Write the generated parts of the manual from the code, and print the pages that have changed."""
    for name, writers in WRITERS.items():
        old = (ROOT / name).read_text()
        new = with_parts(old, writers)
        if new != old:
            (ROOT / name).write_text(new)
            click.echo(name)
