"""How an operator adds a gateway process. That depends on what has started the present ones."""

import shlex
from typing import Final

from cluster.configuration.cluster_file import GATEWAY_PROCESSES_MAX, ClusterConfig, GatewayConfig

LAUNCHER_VARIABLE: Final = "QUARKPARSEC_LAUNCHER"
"""The environment variable in which a launcher tells its processes its command, such as `run-host`."""


def how_to_add_process(config: ClusterConfig, served: GatewayConfig, launcher: str) -> str:
    """Return the end of a sentence that says how to relieve the gateway `served`. `launcher` is the command that has
    started it, or "" if it was started by hand."""
    # A gateway with `own_process`, or a further one, runs under another name than its entry in the file.
    listed = max(
        config.gateways,
        key=lambda gateway: (gateway.host == served.host, gateway.port == served.port),
        default=served,
    )
    count = len(listed.process_names) + 1
    if not launcher or count > GATEWAY_PROCESSES_MAX:
        return (
            "send some of the clients to a further gateway, which you start on a free port with "
            f"`python -m cluster gateway --config cluster.json --name {shlex.quote(listed.name)} --port PORT`"
        )
    if launcher == "run" and listed is config.gateways[0]:
        ports = (
            f"--rpc-port {listed.port} --admin-port {listed.admin.port}"  # they aren't remembered
        )
        return f"restart the cluster with `quarkparsec run --gateways {count} {ports}`"
    setting = f'set `"processes": {count}` for {listed.name}'
    if launcher == "run":
        return f"{setting} in cluster.json, and restart `quarkparsec run`"
    return (
        f"{setting} in every host's cluster.json, and on its host restart `quarkparsec {launcher}`"
    )
