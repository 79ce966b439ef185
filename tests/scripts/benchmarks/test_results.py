"""A benchmark saves what it has found, and says whether that can be trusted."""

from pathlib import Path

import orjson
import pytest
from benchmarks.results import Results, benchmark
from click.testing import CliRunner

from tests.scripts.benchmarks.small_run import report


@pytest.mark.parametrize(
    ("event", "status", "is_sound", "words"),
    [
        ("nothing", 0, True, "1,235"),
        (
            "flaw",
            1,
            False,
            "payments: 10 not committed, 0 failed, 0 wrong nonces; 10 × nonce too low",
        ),
        ("miss", 1, True, "too slow"),
        ("Ctrl-C", 1, False, "1,235"),
    ],
)
def test_the_status_and_the_file_say_how_it_went(
    event: str, status: int, is_sound: bool, words: str, tmp_path: Path
) -> None:
    @benchmark("sample")
    def sample(results: Results) -> None:
        results.saved["rate"] = 1_234.6
        results.show("rates", ("load", "a second"), [("payments", 1_234.6)])
        results.check(
            "payments",
            report(990, 1, {"nonce too low": 10}) if event == "flaw" else report(1_000, 1),
        )
        if event == "miss":
            results.misses.append("too slow")
        if event == "Ctrl-C":
            raise KeyboardInterrupt

    done = CliRunner().invoke(sample, ["--json", str(tmp_path / "saved.json")])
    saved = orjson.loads((tmp_path / "saved.json").read_bytes())
    assert (done.exit_code, saved["sound"], saved["rate"]) == (status, is_sound, 1_234.6)
    assert saved["tables"][0]["rows"] == [["payments", "1,235"]]
    assert words in done.output
