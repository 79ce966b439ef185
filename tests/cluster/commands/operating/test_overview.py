"""The lines of `status` about the busiest contracts."""

import pytest
from rich.console import Console, Group

from cluster.commands.operating.overview import render_load
from quarkparsec.jsonrpc.views.load import load_view
from quarkparsec.wire.load import OTHER_CONTRACTS, Limit, LoadReport
from tests.root.load.scenes import COIN, COUNTER, Scene, calls


def test_the_rows_and_the_advice_fit_80_columns():
    tallies = {shard: [calls(0.02, contract=OTHER_CONTRACTS)] for shard in (1, 2, 3, 5, 7)}
    report = Scene(8).run(10, tallies | {0: [calls(0.4, slot=COUNTER)]}).report()
    console = Console(width=80)
    with console.capture() as shown:
        console.print(Group(*render_load(load_view(report))))
    words = " ".join(shown.get().split())
    assert f"0x{COIN.hex()} 80 % 16,000 0 80 % in calls that wait for slot 6 of" in words
    assert words.startswith("busiest addresses")  # those of payees may be among them
    assert "other addresses 20 % 4,000 1-3, 5, 7" in words
    assert words.endswith(report.advice)


@pytest.mark.parametrize("load", [None, load_view(LoadReport(Limit.NOTHING, "No.", payments=9))])
def test_without_calls_there_are_no_lines(load):
    assert render_load(load) == []


def test_a_long_list_of_shards_becomes_their_number():
    report = Scene(32).run(10, {shard: [calls(0.02)] for shard in range(0, 32, 2)}).report()
    assert render_load(load_view(report))[1].plain.endswith("  16 shards")
