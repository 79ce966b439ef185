"""A run on hosts that can't work is refused before anything is written. tests/system/hosts has one that works."""

import pytest
from benchmarks.command import main
from click.testing import CliRunner


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ("", "need etcd"),
        ("--shards 3", "'3' is not one of"),
        ("--seconds 119", "a fault needs --seconds 120"),
        ("--keep .", "exists already"),
    ],
)
def test_the_refusal_names_the_cause(options, reason, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    done = CliRunner().invoke(main, f"soak-hosts --keep kept {options}")
    assert (done.exit_code, reason in done.output, [*tmp_path.iterdir()]) == (2, True, [])
