"""The benchmark of the history index, with few transactions."""

from unittest.mock import patch

import pytest

from quarkparsec.shard.index import indexer
from tests.scripts.benchmarks.small_run import results_of


@pytest.mark.processes
def test_the_index_takes_some_time_and_less_than_a_fifth_of_the_disk(tmp_path):
    with patch.object(indexer, "BATCH_POSTINGS_MIN", 1):
        saved = results_of("index --only payment --transactions 400", tmp_path)
    assert saved["engine"] == "native"
    cost = saved["index"]["payment"]
    assert cost["index_cpu_us"] > 0
    assert 0 < cost["index_bytes"] < cost["history_bytes"] / 5
