"""The benchmark of a hindered cluster, with few transactions."""

from unittest.mock import patch

import pytest
from benchmarks import hindered

from tests.scripts.benchmarks.small_run import results_of


@pytest.mark.processes
def test_the_loads_beside_a_busy_process_commit_all_their_transactions(tmp_path):
    with patch.object(hindered, "SENDERS", 8):
        saved = results_of("hindered --only busy --busy 1 --transactions 40 --probes 10", tmp_path)
    assert [(each["committed"], each["failed"]) for each in saved["busy"].values()] == [
        (40, 0)
    ] * 2
