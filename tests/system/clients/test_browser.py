"""A page in a real browser. Its wallet talks to the node from within the page, so the browser asks the node first."""

import pytest

from tests.system.clients.toolbox import CHROMIUM, KEYS, Toolbox, chromium_needed, node_needed
from tests.system.processes.running_cluster import RunningCluster

pytestmark = [pytest.mark.processes, node_needed, chromium_needed]


def test_a_page_on_this_machine_pays_through_its_wallet(
    cluster: RunningCluster, toolbox: Toolbox
) -> None:
    toolbox.run(cluster, "browser", KEYS[5], CHROMIUM=str(CHROMIUM))
