"""Long work shows a bar on a terminal, and nothing elsewhere."""

import os

import pytest

from cluster.command_line.progress import (
    REPORT_VARIABLE,
    StageProgress,
    parse_progress,
    progress_bars,
    progress_to_launcher,
)


@pytest.mark.parametrize("is_terminal", [True, False])
def test_only_a_terminal_gets_a_bar_for_each_stage(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], is_terminal: bool
) -> None:
    monkeypatch.setenv("TTY_COMPATIBLE", str(int(is_terminal)))
    monkeypatch.setenv("TERM", "xterm")
    with progress_bars() as track:
        taken = [[*track("inner", "ab"), step] for step in track("outer", range(2))]
    assert taken == [["a", "b", 0], ["a", "b", 1]]
    out, err = capsys.readouterr()
    assert out == ""
    assert all(word in err for word in ("outer", "inner", "0/2")) if is_terminal else err == ""


def test_a_process_reports_only_if_a_launcher_listens(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    assert list(progress_to_launcher()("counting", [5, 6])) == [5, 6]
    assert capfd.readouterr().out == ""
    monkeypatch.setenv(REPORT_VARIABLE, "1")
    assert list(progress_to_launcher()("counting", [5, 6])) == [5, 6]
    first, *_, last = (
        parse_progress(f"{line}\n") for line in capfd.readouterr().out.split("\n")[:-1]
    )
    assert (first, last) == (StageProgress("counting", 0, 2), StageProgress("counting", 2, 2))
    assert REPORT_VARIABLE not in os.environ, "its own children have no launcher"
    assert parse_progress("1 2 slaves are missing\n") is None
