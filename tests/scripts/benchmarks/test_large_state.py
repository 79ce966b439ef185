"""The large state is as large as it is said to be, and all of it is in use."""

import shutil

import pytest
from benchmarks.large_state import coin_among
from benchmarks.ordinary.keys import addresses

from tests.scripts.benchmarks.small_run import results_of

pytestmark = pytest.mark.skipif(shutil.which("npm") is None, reason="the contracts come from npm")


def test_every_holder_gets_coins_and_any_of_them_is_paid():
    dapp = coin_among(25_000)(addresses(3))
    calls = [action.call for stage in dapp.set_up for action in stage if action.to]
    holders = {call[start : start + 32] for call in calls for start in range(132, len(call), 32)}
    payees = {dapp.action(0).call[4:36] for _ in range(5_000)}
    assert len(holders) == 25_000
    assert payees <= holders
    assert len(payees) > 4_400


@pytest.mark.processes
def test_each_size_has_a_row(tmp_path, monkeypatch):
    monkeypatch.setattr("benchmarks.large_state.PER_S_MAX", 100)
    options = "--holders 300 --holders 600 --seconds 1 --min-epoch-ms 20"
    (table,) = results_of(f"large-state {options}", tmp_path)["tables"]
    assert [row[0] for row in table["rows"]] == ["300", "600"]
    assert table["rows"][0][-1] == "1.00"
