"""The guide for three hosts works with their names, and with a proxy and etcd's variables in the environment."""

import pytest
import requests

from tests.patience import PATIENCE_S, wait_for
from tests.system.hosts.guide import HOSTS, MAIN_PART, Guide
from tests.system.hosts.network import Network, address
from tests.system.hosts.running_hosts import wait_until_whole

pytestmark = pytest.mark.processes


def status(port, name):
    """How the second host answers a client that calls it by a name."""
    url, call = f"http://{address(2)}:{port}", {"jsonrpc": "2.0", "id": 1, "method": "eth_chainId"}
    return requests.post(url, json=call, headers={"Host": name}, timeout=PATIENCE_S).status_code


def test_hosts_with_names_and_a_foreign_environment_come_together(tmp_path):
    names = {address(host): f"node-{host}" for host in HOSTS}
    (tmp_path / "names").write_text("".join(f"{at} {name}\n" for at, name in names.items()))

    def edit(commands):
        # `ip netns exec` gives each command mounts of its own. Nothing listens at the proxy's port there.
        return (
            f"mount --bind {tmp_path}/names /etc/hosts\n"
            "export HTTPS_PROXY=http://127.0.0.1:3128 ETCD_NAME=another\n"
        ) + commands.replace(" ".join(names), " ".join(names.values()))

    with Network(len(HOSTS)) as network:
        guide = Guide(network, tmp_path, edit)
        guide.follow(MAIN_PART)
        wait_until_whole()
        wait_for(lambda: "http://node-2:8545" in guide.said(2), "run-host shows no URLs")
        assert [status(8545, name) for name in ("node-2", "other")] == [200, 403]
        assert [status(8546, name) for name in ("node-2", "other")] == [401, 403]
        guide.interrupt()
