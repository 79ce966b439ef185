"""Real clusters get members with approvers, and the example light client follows their boundary and appointment."""

import shutil

import pytest

from tests.patience import wait_for
from tests.system.clients.toolbox import node_needed
from tests.system.followers.clusters import (
    BOB,
    catch_up,
    cluster_in,
    devnet_with,
    fails,
    follower_of,
    head_of,
    pay_at,
    succeeds,
)
from tests.system.followers.members import KEYS, give_key, signatures, until_finalized
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import ROOT
from tests.system.processes.wallet import somebody

pytestmark = [pytest.mark.processes, node_needed]


def test_only_approvers_change_the_rules_and_appoint(toolbox, tmp_path):
    with (
        cluster_in(tmp_path, "lost", *devnet_with(tmp_path)) as lost,
        follower_of(lost, tmp_path, name="heir") as heir,
    ):
        name_the_first_member(lost)
        catch_up(heir, lost)
        give_key(heir, "a")
        pay_at(lost)
        until_finalized(lost, heir)
        replace_its_approver(lost, tmp_path / "proposal.txt")
        head = until_finalized(lost, heir)
        lost.stop()

        # The head still names the former approver.
        added = [f"--add-member={it:032}={somebody(str(it), 0).address}" for it in range(10)]
        options = "handover", "--appoint", "--force", *added
        text, _, summary = succeeds(heir, *options).partition("this summary instead:")
        summary = summary.strip()
        assert f"a (approver {KEYS['c'].address.lower()})" in text
        assert "needs its key for approvals" in fails(heir, *options, *signatures(summary, "a"))
        succeeds(heir, *options, *signatures(summary, "c"))
        wait_for(lambda: head_of(heir) > head, "no block records the appointment")
        wait_for(lambda: heir.rpc("qp_getMemberChanges", "0x1"), "the appointment isn't listed")
        # The added members never sign, which `status` finds wrong once they are overdue.
        wait_for(lambda: Operator(heir).run_script("status")[0], "nobody misses the new members")
        assert f"approver {KEYS['c'].address.lower()}" in fails(heir, "status")

        shutil.copy(ROOT / "docs" / "examples" / "light-client.mjs", toolbox.folder)
        anchor = heir.rpc("eth_getBlockByNumber", "0x1", False)["hash"]
        proved = toolbox.command("node", "light-client.mjs", heir.url, anchor, "balance", BOB)
        assert int(proved) == int(heir.rpc("eth_getBalance", BOB, "finalized"), 16) > 0


def name_the_first_member(producer):
    succeeds(producer, "change_rules", "--gas-limit=40000000", "--at-block=1000")
    member = f"--add-member=a={KEYS['a'].address}", f"--approver=a={KEYS['b'].address}"
    said = succeeds(producer, "change_rules", *member)
    assert "withdraws the change of gasLimit for block 1,000" in said
    assert "no member signs yet" in said


def replace_its_approver(producer, path):
    assert producer.rpc("qp_getRules", "latest")["upcoming"] == []
    silent = f"--add-member=d={KEYS['d'].address}"
    assert "not yet: d." in succeeds(producer, "change_rules", silent, "--dry-run")
    wanted = f"--approver=a={KEYS['c'].address}", "--expires=1d", f"--output={path}"
    assert "Warning" not in succeeds(producer, "change_rules", *wanted)
    options, text = ("change_rules", f"--proposal={path}"), path.read_text()
    assert "needs its key for approvals" in fails(producer, *options, *signatures(text, "a"))
    assert "The proposal expires at" in succeeds(producer, *options, *signatures(text, "b"))
