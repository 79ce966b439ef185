"""`add-key member` waits for a follower for as long as that gets nearer to its sources."""

from itertools import chain, repeat
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from cluster.commands.members import add_key
from quarkparsec.errors import CatchingUp
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from tests.jsonrpc.answers.samples import whole


def add_key_to(lags, tmp_path, monkeypatch):
    """Each request takes five seconds, and finds the follower so many blocks behind."""
    clock = SimpleNamespace(now_s=0, sleep=lambda _: None)
    clock.monotonic = lambda: clock.now_s

    def ask_admin(_, method, *__):
        clock.now_s, lag = clock.now_s + 5, next(lags)
        if method == "admin_beginAttesting" and lag:
            raise CatchingUp(
                "this cluster may lack blocks that the key has signed: it is catching up"
            )
        network = {"role": "follower", "syncing": bool(lag), "trouble": None, "lag": hex(lag)}
        return whole(AdminStatus, {"epoch": "0x1", "network": network})

    monkeypatch.setattr(add_key, "time", clock)
    monkeypatch.setattr(add_key, "ask_admin", ask_admin)
    monkeypatch.setattr(add_key.DataDirectory, "check_is_there", lambda _: None)
    return CliRunner().invoke(add_key.main, ["member", "--new", "--data-dir", str(tmp_path)])


@pytest.mark.parametrize(
    "lags", [range(100, 0, -1), (0, 9, 3)], ids=["catches up slowly", "falls behind again"]
)
def test_a_follower_that_catches_up_gets_the_key(lags, tmp_path, monkeypatch):
    result = add_key_to(chain(lags, repeat(0)), tmp_path, monkeypatch)
    assert (result.exit_code, (tmp_path / "member.key").exists()) == (0, True), result.output


def test_a_follower_that_stays_behind_is_refused(tmp_path, monkeypatch):
    result = add_key_to(repeat(50), tmp_path, monkeypatch)
    assert result.exit_code
    assert "it is catching up" in result.output
    assert not (tmp_path / "member.key").exists()
