"""The way to another gateway process, for each kind of deployment."""

import pytest
from msgspec.structs import replace

from cluster.configuration.cluster_file import GATEWAY_PROCESSES_MAX
from cluster.configuration.more_gateways import how_to_add_process
from cluster.local.directory.hosts import config_of_hosts
from cluster.local.directory.shape import RpcPorts

CONFIG = config_of_hosts(["127.0.0.1", "127.0.0.2", "127.0.0.3"], 3, RpcPorts(8545, 8546))


@pytest.mark.parametrize(
    ("launcher", "index", "processes", "words"),
    [
        ("run", 0, 1, "`quarkparsec run --gateways 2 --rpc-port 8545 --admin-port 8546`"),
        ("run", 0, GATEWAY_PROCESSES_MAX - 1, "`quarkparsec run --gateways 32 "),
        ("run", 0, GATEWAY_PROCESSES_MAX, "--name gateway-0 --port PORT`"),
        (
            "run",
            1,
            1,
            '`"processes": 2` for gateway-1 in cluster.json, and restart `quarkparsec run`',
        ),
        ("run-host", 0, 3, """`"processes": 4` for gateway-0 in every host's cluster.json"""),
        (
            "",
            2,
            1,
            "`python -m cluster gateway --config cluster.json --name gateway-2 --port PORT`",
        ),
    ],
)
def test_the_advice_suits_what_has_started_the_gateway(launcher, index, processes, words):
    gateways = [replace(gateway, processes=processes) for gateway in CONFIG.gateways]
    assert words in how_to_add_process(
        replace(CONFIG, gateways=gateways), gateways[index], launcher
    )


def test_a_further_gateway_names_the_entry_of_its_host():
    further = replace(CONFIG.gateways[1], name="gateway-8547", port=8547)
    assert "--name gateway-1 " in how_to_add_process(CONFIG, further, "")
