"""The console reports each problem once, and again when it is over."""

import asyncio
import shlex
from io import StringIO
from pathlib import Path

import pytest
from rich.console import Console

from cluster.local.console import problems
from cluster.local.console.problems import ProblemReporter
from quarkparsec.errors import Corrupt
from quarkparsec.jsonrpc.answers.cluster import ClusterState
from quarkparsec.shard.failure import judge
from quarkparsec.types import ShardId
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.answers.samples import sample


def view(chain: str | None = None, away: str = "", **shards: str) -> ClusterState:
    names = ("master-0", "slave-0")
    fields = {
        "trouble": chain,
        "processes": [
            {"name": name, "awaySince": "0x1" if name == away else None} for name in names
        ],
        "shards": [
            {"shardId": hex(number), "trouble": shards.get(f"shard_{number}")}
            for number in range(4)
        ],
    }
    return sample(ClusterState, fields)


NO_ANSWER = "slave-0: it doesn't answer; if that lasts, read its log and restart it"
HUNG = view(away="slave-0")
FINE, FULL, DOWN = view(), view(chain="the disk is full"), view(shard_2="it is damaged")


@pytest.mark.parametrize(
    ("views", "said"),
    [
        ([FINE, FINE, FINE], []),
        ([DOWN, FINE, FINE], []),  # a short restart isn't reported
        ([DOWN, DOWN, None, DOWN], ["shard 2: it is damaged"]),
        ([DOWN, DOWN, FINE, FINE], ["shard 2: it is damaged", "shard 2: working again"]),
        (
            [HUNG, HUNG, FINE],
            [NO_ANSWER, "slave-0: working again"],
        ),
        (
            [HUNG, HUNG, "no master", sample(ClusterState, {"trouble": "no master"})],
            [NO_ANSWER, "the chain: no master"],
        ),
        ([FULL, FULL, FINE], ["the chain: the disk is full", "the chain: working again"]),
    ],
)
def test_a_lasting_problem_and_its_end_are_each_reported_once(
    views: list[ClusterState | str | None], said: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(problems, "TROUBLE_POLL_MS", 0)
    written, left = StringIO(), iter(views)

    async def read_view() -> ClusterState | str | None:
        try:
            return next(left)
        except StopIteration:
            raise asyncio.CancelledError from None

    async def scene() -> None:
        with pytest.raises(asyncio.CancelledError):
            await ProblemReporter(Console(file=written), Path("/data")).follow(read_view)

    run_steadily(scene())
    assert written.getvalue().splitlines() == said


def test_the_repair_command_has_the_data_directory() -> None:
    written = StringIO()
    words = judge(ShardId(2), Corrupt("a checksum"), 0, None).reason
    ProblemReporter(Console(file=written), Path("/my data")).print_changes({"shard 2": words})
    command = shlex.split(written.getvalue().partition("repair it with ")[2])
    assert Path(command[0]).is_file()
    assert command[1:] == ["repair", "--data-dir", "/my data", "--shard", "2"]
