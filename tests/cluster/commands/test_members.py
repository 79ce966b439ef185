"""The options for members and proposals, and what `change-rules` says about a change."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import click
import pytest
from click.testing import CliRunner

from cluster.commands.members.approving import Expiry
from cluster.commands.members.consequences import notes, threshold_warning
from cluster.commands.members.options import edited_members
from cluster.commands.producer import handover
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.jsonrpc.answers.admin import ChangedRules
from quarkparsec.jsonrpc.answers.cluster import ClusterState
from tests.jsonrpc.answers.samples import sample, whole

A, B, C = ({"address": f"0x{label}", "label": label} for label in "abc")
COLD = {"approver": "0xd"}
RULES = {"members": [A | COLD, B], "threshold": "0x2", "directMints": True}


def edited(rules=RULES, **options):
    nothing = dict.fromkeys(("add_member", "remove_member", "approver", "threshold"), ())
    return edited_members(rules, nothing | options)["members"]


def status(b=(), **rules):
    signs = {"signed": "0x5", "missing": False, "otherHistory": False}
    view = {
        "epoch": "0x5",
        "rules": RULES | {"revision": "0x5", "nextProposal": "0x2", "upcoming": []} | rules,
        "network": {"certification": {"members": [A | signs, B | signs | dict(b)]}},
    }
    return sample(ClusterState, view)


@pytest.mark.parametrize("new", [A | {"address": "0x1"}, A | {"label": "renamed"}])
def test_a_member_keeps_its_approver_with_a_new_key_or_label(new):
    assert edited(remove_member=["a"], add_member=[new]) == [new | COLD, B]


def test_an_approver_is_replaced_and_removed():
    assert edited(approver=[{"label": "A", "address": "0xe"}]) == [A | {"approver": "0xe"}, B]
    assert edited(approver=[{"label": "a"}]) == [A, B]
    assert "a loses its approver" in next(notes(status(), {"members": [A, B]}, None))


@pytest.mark.parametrize(
    ("rules", "approvers", "words"),
    [(RULES, [C], "no member has"), (RULES, [A, A], "twice")],
)
def test_an_approver_is_refused(rules, approvers, words):
    with pytest.raises(InvalidInput, match=words):
        edited(rules, approver=approvers)


@pytest.mark.parametrize("b", [{"missing": True}, {"signed": "0x0"}, {"otherHistory": True}])
def test_only_keys_that_sign_today_count_towards_a_new_threshold(b):
    change = {"members": [A, B, C], "threshold": 2}
    assert threshold_warning(status(), change, None) is None
    assert "not yet: c." in threshold_warning(status(), change | {"threshold": "0x3"}, None)
    assert "not yet: b, c." in threshold_warning(status(b), change, None)


@pytest.mark.parametrize(
    ("rules", "words"),
    [
        ({}, "withdraws the producer"),
        ({"revision": "0x4"}, "still takes over"),
        ({"nextProposal": "0x1"}, "have never approved the change of producer for block 9"),
    ],
)
def test_a_scheduled_change_is_pointed_out(rules, words):
    view = status(upcoming=[{"atBlock": "0x9", "producer": "0x1"}], **rules)
    assert words in [*notes(view, {"producer": "0x2"}, None)][-1]


def test_an_expiry_is_a_duration_or_a_date_in_the_future(monkeypatch):
    monkeypatch.setattr("time.time", lambda: 86_400)
    for text in ("1d", "23h60m", "1970-01-03", "1970-01-03T01:00+01:00", "1970-01-03T00:00:00Z"):
        assert Expiry().convert(text, None, None) == 2 * 86_400
    for text in ("0", "7", "soon", "1970-01-01", "999999999d", "1970-02-30"):
        with pytest.raises(click.BadParameter):
            Expiry().convert(text, None, None)


@pytest.mark.parametrize(
    ("network", "is_certain"),
    [
        ({"sources": [{"block": "0x5"}]}, False),
        ({"sources": [{"block": "0x9"}]}, True),
        ({"lag": "0x4"}, True),
    ],
)
def test_an_appointment_says_if_receipts_are_certain_to_be_lost(network, is_certain):
    risk = handover._risk_of_appointing(sample(ClusterState, {"epoch": "0x5", "network": network}))
    assert "Receipts of blocks after 5 are lost" in risk
    assert ("has blocks up to 9" in risk, "if the old producer" in risk) == (
        is_certain,
        not is_certain,
    )


def test_a_handover_without_a_proposal_cannot_expire(tmp_path, monkeypatch):
    follower = SimpleNamespace(
        genesis_hash="0x01",
        role="follower",
        candidate=f"0x{'1' * 40}",
        trouble=None,
        syncing=False,
    )
    identity = SimpleNamespace(genesis=SimpleNamespace(hash=b"\x01"))
    monkeypatch.setattr(handover, "ask_network", AsyncMock(return_value=(None, follower)))
    monkeypatch.setattr(handover, "load_identity", lambda _: identity)
    monkeypatch.setattr(handover, "ask_admin", lambda *_: whole(ChangedRules))
    options = {"address": None, "at_block": None, "expires": 86_400, "signature": ()}
    with pytest.raises(Rejected, match="only a proposal can expire"):
        handover._hand_over(tmp_path, "http://follower", options, yes=True)


@pytest.mark.parametrize("way", ["--appoint", "--resume"])
def test_only_a_handover_to_a_url_can_expire(way, tmp_path):
    done = CliRunner().invoke(handover.main, [way, "--expires=1d", f"--data-dir={tmp_path}"])
    assert "--expires requires the URL" in done.output
