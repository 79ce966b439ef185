"""A list that changes between the command's look at it and its own change keeps both edits."""

import pytest
from click.testing import CliRunner

from cluster.commands.operating import change_rules
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from tests.jsonrpc.answers.samples import whole

A, B, C = (f"0x{digit * 40}" for digit in "123")


@pytest.mark.parametrize(
    ("option", "name", "read", "meanwhile", "due"),
    [
        ("--allow-sender", "senders", [A, B], [A], [A, C]),
        ("--allow-deployer", "deployers", [A, B], [A], [A, C]),
        ("--deny-sender", "deniedSenders", [], [B], [B, C]),
        ("--deny-sender", "deniedSenders", [A], [A], [A, C]),
    ],
)
def test_a_scheduled_change_that_takes_effect_meanwhile_is_not_undone(
    monkeypatch, tmp_path, option, name, read, meanwhile, due
):
    rules, recorded = {"senders": [], "deployers": [], "deniedSenders": [], name: meanwhile}, []

    def ask(_, method, change=None):
        if method == "admin_status":
            return whole(AdminStatus, {"epoch": "0x7", "rules": rules | {name: read}})
        answer = {"atBlock": "0x9", "before": dict(rules), "after": rules | {name: change[name]}}
        if not change.get("dryRun"):
            recorded.append(change)
            rules.update(answer["after"])
        return answer

    monkeypatch.setattr(change_rules, "ask_admin", ask)
    result = CliRunner().invoke(change_rules.main, [option, C, "--data-dir", str(tmp_path)])
    assert result.exit_code == 0, result.output
    assert (rules[name], len(recorded)) == (due, 1 + (read != meanwhile))
