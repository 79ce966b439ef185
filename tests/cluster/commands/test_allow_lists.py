"""A change says which scheduled lists it edits, too."""

from cluster.commands.allow_lists import scheduled_list_notes
from quarkparsec.jsonrpc.answers.admin import ChangedRules

A, B = ("0x" + each * 40 for each in "12")


def test_a_scheduled_list_that_gains_or_loses_an_account_is_named():
    upcoming = [{"atBlock": hex(500), "deniedSenders": [A]}, {"atBlock": hex(700), "senders": [A]}]
    before, after = (
        {"senders": [A], "deniedSenders": [A]},
        {"senders": [A, B], "deniedSenders": []},
    )
    assert scheduled_list_notes(ChangedRules(9, before, after), upcoming) == [
        f"Note: the senders that are scheduled for block 700 gain {B}",
        f"Note: the denied senders that are scheduled for block 500 lose {A}",
    ]
    assert scheduled_list_notes(ChangedRules(9, before, before), upcoming) == []
