"""Real clusters certify blocks, approve changes, and replace a lost producer."""

import json
import re
import shutil
from types import SimpleNamespace

import pytest
import requests

from cluster.local.directory.admin_port import ask_admin
from quarkparsec.errors import Rejected
from tests.patience import PATIENCE_S, wait_for
from tests.system.followers.clusters import (
    catch_up,
    cluster_in,
    devnet_with,
    fails,
    follower_of,
    head_of,
    log_of,
    network_of,
    pay_at,
    run_script,
    succeeds,
)
from tests.system.followers.members import (
    KEYS,
    finalized_of,
    give_key,
    listed,
    signatures,
    until_finalized,
)
from tests.system.processes.json_rpc import JsonRpc

pytestmark = pytest.mark.processes


def saved_receipt(cluster, genesis, path):
    """Pay, and save the receipt."""
    pay_at(cluster)
    (transaction,) = cluster.rpc("eth_getBlockByNumber", "latest", False)["transactions"]
    code, said = run_script(
        "verify", *genesis, "--url", cluster.url, "--receipt", transaction, "--save", path
    )
    assert code == 0, said
    return path


def test_a_running_chain_gets_members_who_then_approve_each_change(tmp_path):
    genesis, proposal = devnet_with(tmp_path), tmp_path / "proposal.txt"
    with (
        cluster_in(tmp_path, "producer", *genesis) as producer,
        follower_of(producer, tmp_path) as member,
    ):
        pay_at(producer)
        assert finalized_of(producer) == head_of(producer)
        added = [word for it in "abc" for word in ("--add-member", f"{it}={KEYS[it].address}")]
        assert "can't be reached" in fails(producer, "change_rules", *added, "--threshold", "4")
        succeeds(producer, "change_rules", *added)
        catch_up(member, producer)
        assert "signs for a" in give_key(member, "a")
        pay_at(producer)
        assert finalized_of(producer) == finalized_of(producer, "safe") < head_of(producer)
        give_key(producer, "b")
        until_finalized(producer, member)
        first = saved_receipt(member, genesis, tmp_path / "first.json")

        wanted = (
            "--remove-member",
            "c",
            "--add-member",
            f"d={KEYS['d'].address}",
            "--output",
            str(proposal),
        )
        assert "Nothing has changed yet" in succeeds(producer, "change_rules", *wanted)
        _record_after_mistakes(producer, proposal)
        early = producer.rpc("eth_getBlockByNumber", "0x1", False)
        named_by = producer.rpc("eth_getBlockByNumber", "0x2", False)["hash"]
        wanted = (
            "--url",
            producer.url,
            "--receipt",
            early["transactions"][0],
            "--members-from",
            named_by,
        )
        assert "no members have certified" in run_script("verify", *genesis, *wanted)[1]
        second = saved_receipt(producer, genesis, tmp_path / "second.json")
        wait_for(lambda: "d" in _missing(producer), "nobody is missing")
        metrics = requests.get(f"{producer.url}/metrics", timeout=PATIENCE_S).text
        assert 'quarkparsec_member_signing{member="d"} 0' in metrics
        succeeds(producer, "audit")

    for path in (first, second):
        code, said = run_script("verify", path, *genesis)
        assert (code, "2 of 3 members have certified" in said) == (0, True), said
        assert f"add --members-from {named_by}" in said
    assert run_script("verify", second, *genesis, "--members-from", named_by)[0] == 0
    assert (
        "from another block"
        in run_script("verify", second, *genesis, "--members-from", early["hash"])[1]
    )
    saved = json.loads(second.read_text())
    saved["block"]["member_changes"] = []
    second.write_text(json.dumps(saved))
    code, said = run_script("verify", second, *genesis)
    assert (code, "proves nothing" in said) == (1, True), said


def _record_after_mistakes(producer, proposal):
    text, record = proposal.read_text(), ("change_rules", "--proposal", str(proposal))
    assert "only 1 did" in fails(producer, *record, *signatures(text, "a"))
    assert "signed twice" in fails(producer, *record, *signatures(text, "aa"))
    assert "no member's" in fails(producer, *record, *signatures(text, "ad"))
    other = text.replace(network_of(producer)["genesisHash"], "0x" + "77" * 32)
    proposal.write_text(other)
    assert "for another chain" in fails(producer, *record, *signatures(other, "ac"))
    proposal.write_bytes((text + "\n").replace("\n", "\r\n").encode("utf-8-sig"))
    assert "Windows line ends" in fails(
        producer, *record, *signatures(text.replace("\n", "\r\n"), "ac")
    )
    assert "Recorded" in succeeds(producer, *record, *signatures(text, "ac"))
    assert "used up" in fails(producer, *record, *signatures(text, "ab"))


def _missing(cluster):
    return [
        each["label"]
        for each in network_of(cluster)["certification"]["members"]
        if each["missing"]
    ]


def test_the_members_appoint_a_follower_but_nothing_drops_a_certified_block(tmp_path):
    with (
        cluster_in(tmp_path, "lost", *devnet_with(tmp_path, members=listed("abc"))) as lost,
        follower_of(lost, tmp_path, name="heir") as heir,
        follower_of(lost, tmp_path, "--follow", heir.url) as other,
    ):
        give_key(heir, "a")
        give_key(other, "b")
        pay_at(lost, 3)
        head = until_finalized(lost, heir, other)
        lost.kill_everything()
        other.stop()
        assert "no rewind drops" in fails(other, "rewind", str(head - 1), "--yes")
        other.start()
        wait_for(lambda: network_of(heir)["trouble"], "the heir doesn't miss its source")
        assert {each["missing"] for each in network_of(heir)["certification"]["members"]} == {None}
        said = succeeds(heir, "handover", "--appoint")
        text = said[said.index("QuarkParsec chain") : said.index(" Then run")]
        assert "only 1 did" in fails(heir, "handover", *signatures(text, "c"))
        succeeds(heir, "handover", *signatures(text, "bc"))
        pay_at(heir)
        assert until_finalized(heir, other) > head


def test_a_restored_member_signs_only_once_its_operator_lets_it(tmp_path):
    with (
        cluster_in(tmp_path, "producer", *devnet_with(tmp_path, members=listed("a"))) as producer,
        follower_of(producer, tmp_path) as member,
    ):
        give_key(member, "a")
        pay_at(producer)
        head = until_finalized(producer, member)
        succeeds(member, "backup", str(tmp_path / "backup"))
        member.stop()
        shutil.move(member.data_dir, tmp_path / "old")
        assert "add-key member" in succeeds(
            member, "restore", str(tmp_path / "backup"), "--slaves", "1"
        )
        shutil.copy(tmp_path / "old" / "member.key", member.data_dir)
        member.start()
        pay_at(producer)
        catch_up(member, producer)
        wait_for(
            lambda: "signs nothing" in json.dumps(network_of(member)),
            "it doesn't say why it is silent",
        )
        assert finalized_of(producer) == finalized_of(member) == head
        give_key(member, "a")
        until_finalized(producer, member)


def test_a_proposal_to_hand_over_holds_only_with_its_expiry(tmp_path):
    genesis = devnet_with(tmp_path, shard_count=1, members=listed("a"))
    with (
        cluster_in(tmp_path, "producer", *genesis) as producer,
        follower_of(producer, tmp_path) as heir,
    ):
        pay_at(producer)
        give_key(heir, "a")
        until_finalized(producer, heir)
        command, path = ("handover", heir.url), tmp_path / "proposal.txt"
        said = succeeds(producer, *command, "--expires=1d", f"--output={path}")
        date = re.search(r"1 member must approve .* --expires (\S+)", said)[1]
        assert f"Expires at {date}\n" in path.read_text()
        signed = signatures(path.read_text(), "a")
        assert "instead of a duration" in fails(producer, *command, "--expires=2d", *signed)
        late = network_of(heir)["candidate"], heir.url, 0, True, [], 1
        with pytest.raises(Rejected, match="expired at 1970"):
            ask_admin(producer.data_dir, "admin_handOver", *late)
        succeeds(producer, *command, f"--expires={date}", *signed)
        pay_at(heir)
        until_finalized(heir, producer)


def test_one_command_runs_a_network_with_members_and_runs_it_again(tmp_path):
    flags = "--members", "3", "--port", "0", "--admin-port", "0"
    network = cluster_in(tmp_path, "network", *devnet_with(tmp_path), *flags)
    for starts in (1, 2):
        network.launch()
        try:
            wait_for(
                lambda it=starts: log_of(network).count("2 of 3 must sign") == it,
                "it names no members",
            )
            producer = SimpleNamespace(url=re.findall(r"JSON-RPC (http\S+)", log_of(network))[-1])
            pay_at(producer)
            until_finalized(producer)
            assert JsonRpc(producer.url).request("qp_getCertificate")["membersSince"] == "0x2"
        finally:
            network.stop()
