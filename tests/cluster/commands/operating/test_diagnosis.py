"""An operator reads in plain words what is wrong, and what to do."""

from typing import Any, Final

import pytest
from rich.console import Console

from cluster.commands.operating.diagnosis import (
    Findings,
    choose_best_view,
    format_age,
    problem_topics,
    texts_of,
    warning_topics,
)
from cluster.commands.operating.overview import overview
from cluster.commands.operating.runbook import RunbookEntry
from tests.jsonrpc.answers.samples import sample

NOW_S: Final = 1_700_000_000
SLAVES: Final = ("slave-0", "slave-1", "slave-2")


def diagnose(view: dict[str, Any], now_s: float) -> list[str]:
    return texts_of(problem_topics(sample(Findings, view), now_s))


def warnings(view: dict[str, Any], now_s: float) -> list[str]:
    return texts_of(warning_topics(sample(Findings, view), now_s))


def process(kind: str, name: str, away_s: int = 0) -> dict[str, Any]:
    moment = hex(NOW_S - away_s) if away_s else None
    return {
        "kind": kind,
        "name": name,
        "leads": name == "master-0",
        "lag": "0x0",
        "awaySince": moment,
    }


def cluster(replicas: int = 3) -> dict[str, Any]:
    """A cluster that works, with two shards."""
    shards = [
        {
            "shardId": hex(number),
            "slave": SLAVES[number],
            "epoch": "0x7",
            "term": "0x1",
            "trouble": None,
            "replicas": [
                {"name": name, "state": "following", "lag": "0x0", "since": None, "reason": None}
                for name in SLAVES[number : number + replicas] + SLAVES[: max(0, number)]
            ][:replicas],
        }
        for number in range(2)
    ]
    names = [("master", "master-0"), *(("slave", name) for name in SLAVES[: max(2, replicas)])]
    return {
        "epoch": "0x7",
        "trouble": None,
        "replicaCount": hex(replicas),
        "shards": shards,
        "processes": [process(*each) for each in (*names, ("gateway", "gateway-0"))],
    }


def lose(view: dict[str, Any], slave: str, away_s: int = 120) -> None:
    """A slave is away with its replicas."""
    view["processes"] = [
        process("slave", slave, away_s) if each["name"] == slave else each
        for each in view["processes"]
    ]
    for shard in view["shards"]:
        for replica in shard["replicas"]:
            if replica["name"] == slave:
                replica |= {"state": "away", "since": hex(NOW_S - away_s)}


def drawn(view: dict[str, Any]) -> str:
    """What a terminal of 80 columns shows."""
    console = Console(width=80, highlight=False)
    with console.capture() as capture:
        findings = sample(Findings, view)
        topics = problem_topics(findings, NOW_S), warning_topics(findings, NOW_S)
        console.print(overview(findings, *topics, NOW_S))
    return capture.get()


def test_each_kind_of_problem_and_warning_is_followed_by_its_entry_in_the_runbook() -> None:
    view = cluster() | {"lastBackup": hex(NOW_S - 3 * 86_400)}
    lose(view, "slave-2")
    lines = [
        line for line in drawn(view).splitlines() if line.startswith(("!", "Warning", "  See"))
    ]
    assert [line if "See" in line else line[:24] for line in lines] == [
        "! slave-2 has been unrea",
        "  See docs/runbook/processes.md#a-process-is-down",
        "! Shards 0 and 1 can't l",
        "  See docs/runbook/hosts.md#the-next-loss-can-stop-the-chain",
        "Warning: The last backup",
        "  See docs/runbook/backups.md#there-is-no-recent-backup",
    ]


def test_an_old_backup_needs_attention() -> None:
    view = cluster() | {"lastBackup": hex(NOW_S - 3 * 86_400)}
    assert "its backup needs attention.\nWarning: The last backup " in drawn(view)


@pytest.mark.parametrize("replicas", [1, 3])
def test_nothing_is_wrong_in_a_cluster_that_works(replicas: int) -> None:
    view = cluster(replicas)
    assert diagnose(view, NOW_S) == []
    assert "Everything works." in drawn(view)
    assert "master-0 leads" in drawn(view)


def test_a_lost_slave_leaves_the_shards_working_but_at_risk() -> None:
    view = cluster()
    lose(view, "slave-1")
    absence, risk = diagnose(view, NOW_S)
    assert absence.startswith("slave-1 has been unreachable for 2 min. The others")
    assert risk == "Shards 0 and 1 can't lose another replica without stopping."
    assert drawn(view).count("slave-1 (down 2 min)") == 3
    assert max(map(len, drawn(view).splitlines())) <= 80


def test_without_other_replicas_a_lost_slave_stops_its_shards() -> None:
    view = cluster(replicas=1)
    lose(view, "slave-1")
    view["shards"][1]["trouble"] = "slave-1 can't be reached"
    (absence,) = diagnose(view, NOW_S)
    assert "Shard 1 can't work without it." in absence


def test_a_shard_that_stopped_by_itself_is_told_with_the_reason() -> None:
    view = cluster()
    for shard in view["shards"]:
        shard["trouble"] = "the disk is full"
    assert diagnose(view, NOW_S) == ["No new blocks in shards 0 and 1: the disk is full"]


def test_a_replica_that_is_copied_needs_nothing() -> None:
    view = cluster()
    view["shards"][0]["replicas"][2]["state"] = "copying"
    copying, _ = diagnose(view, NOW_S)
    assert copying == "slave-2 is copying shard 0. There is nothing to do."
    assert "slave-2 (copying)" in drawn(view)


def test_a_replica_that_stays_behind_is_told() -> None:
    view = cluster()
    view["shards"][0]["replicas"][1]["lag"] = "0x400"
    assert diagnose(view, NOW_S) == [
        "slave-1 is catching up with shard 0. There is nothing to do."
    ]
    assert "slave-1 (1,024 behind)" in drawn(view)


def test_a_chain_that_has_stopped_comes_first() -> None:
    view = cluster() | {"trouble": "no master leads"}
    assert diagnose(view, NOW_S) == ["The chain has stopped: no master leads"]


@pytest.mark.parametrize(
    ("seconds", "words"),
    [(0, "0 s"), (59, "59 s"), (60, "1 min"), (7_200, "2 h"), (200_000, "2 d")],
)
def test_a_time_has_one_unit(seconds: int, words: str) -> None:
    assert format_age(NOW_S - seconds, NOW_S) == words


def test_missing_replicas_are_a_problem() -> None:
    view = cluster()
    del view["shards"][1]["replicas"][1:]
    (said,) = diagnose(view, NOW_S)
    assert said.startswith("Shard 1 should have 3 replicas")


def test_a_chain_whose_replicas_are_still_to_be_made_does_not_work_yet() -> None:
    view = cluster(replicas=1) | {"replicaCount": "0x3"}
    (said,) = diagnose(view, NOW_S)
    assert said.startswith("Shards 0 and 1 should have 3 replicas")


def test_a_standby_that_copies_the_chain_is_told() -> None:
    view = cluster()
    view["processes"].append(process("master", "master-1") | {"lag": "0x400"})
    (said,) = diagnose(view, NOW_S)
    assert said == "master-1 is syncing the root chain, and is 1,024 blocks behind."


def test_an_unfinished_upgrade_is_shown_and_is_no_problem() -> None:
    view = cluster()
    for each in view["processes"]:
        each["release"] = "0.3.0" if each["name"] == "slave-1" else "0.2.0"
    assert "release 0.3.0  slave-1 " in drawn(view)
    assert "Everything works" in drawn(view)


def test_a_leader_that_has_joined_is_not_opening_any_more() -> None:
    view = cluster(replicas=1)
    view["shards"][0]["replicas"][0]["state"] = "opening"
    assert diagnose(view, NOW_S) == []
    view["shards"][0]["trouble"] = "it hasn't joined"
    assert "slave-0 is opening shard 0. There is nothing to do." in diagnose(view, NOW_S)


def test_a_replica_that_reopens_after_a_move_is_a_problem_only_if_that_lasts() -> None:
    view = cluster()
    view["shards"][0]["replicas"][1] |= {"state": "opening", "since": hex(NOW_S)}
    assert diagnose(view, NOW_S + 3) == []
    assert diagnose(view, NOW_S + 4) == [
        "slave-1 is opening shard 0. There is nothing to do.",
        "Shard 0 can't lose another replica without stopping.",
    ]


def test_the_rules_are_shown_with_their_changes_and_a_switch_that_waits() -> None:
    change = {"atBlock": "0x7d0", "gasLimit": hex(60_000_000)}
    rules = {"trueBlocks": True, "fork": "prague", "upcoming": [change]}
    shown = drawn({**cluster(replicas=1), "rules": rules})
    assert "from block 2,000: 60,000,000 gas for a shard" in shown
    assert "prague" in shown
    assert "blocks in execution order" not in shown
    old = {**cluster(replicas=1), "epoch": "0x9", "rules": {**rules, "trueBlocks": False}}
    assert "blocks in execution order begin with the first block after every" in drawn(old)


def test_the_transaction_that_has_starved_longest_is_named() -> None:
    view = cluster()
    for shard, name, seconds in zip(view["shards"], ("0xaa", "0xbb"), (31, 130), strict=True):
        shard["starving"] = {"transactionHash": name, "seconds": hex(seconds)}
    (problem,) = diagnose(view, NOW_S)
    assert problem.startswith(
        "Transactions are starved in shards 0 and 1: 0xbb could run, but has waited for 2 min."
    )


@pytest.mark.parametrize(
    ("enabled", "percent", "untraced", "words"),
    [
        (True, 37, 0, "37 % of the blocks"),
        (True, 37, 5, "37 % of the blocks, and then the internal calls of old ones"),
        (True, 100, 1_200, "internal calls of old blocks: 1,200 left to trace"),
        (False, 0, 0, "switched off"),
    ],
)
def test_an_index_that_is_not_complete_is_shown_and_is_no_problem(
    enabled, percent, untraced, words
):
    index = {"enabled": enabled, "percent": hex(percent), "untracedBlocks": hex(untraced)}
    shown = drawn(cluster(1) | {"index": index | {"complete": False}})
    assert words in shown
    assert "Everything works." in shown
    assert "index" not in drawn(cluster(1) | {"index": index | {"complete": True}})


def on_hosts(*unreached, trouble=None):
    """What a gateway on one of three hosts says."""
    slaves = [{"name": name, "connected": name not in unreached} for name in SLAVES]
    hosts = [{"slaves": [name]} for name in SLAVES]
    return cluster() | {"hostCount": "0x3", "hosts": hosts, "slaves": slaves, "trouble": trouble}


@pytest.mark.parametrize("hosts", [0, 1])
def test_not_everything_works_while_no_host_may_be_lost(hosts):
    survives = {"hosts": hex(hosts), "zones": None, "limit": "the masters"}
    shown = drawn(on_hosts() | {"survives": survives})
    assert ("No host may be lost now" in shown) == (hosts == 0)
    assert ("would survive fewer failures" in shown) == (hosts == 0)
    assert ("Everything works" in shown) == (hosts == 1)


def test_the_gateway_that_knows_most_is_believed_and_one_that_is_cut_off_is_named():
    lone, other = on_hosts("slave-0", "slave-1", trouble="no master leads"), on_hosts("slave-2")
    lose(other, "slave-2")
    url, lacking = choose_best_view(
        {"http://lone": sample(Findings, lone), "http://other": sample(Findings, other)}
    )
    cut_off, absence, _ = diagnose(
        other | {"cutOff": [gateway.view() for gateway in lacking]}, NOW_S
    )
    assert url == "http://other"
    assert cut_off.startswith(
        "The gateway at http://lone runs, but can't reach the leading master, slave-0 and slave-1."
    )
    assert absence == "slave-2 has been unreachable for 2 min. The others continue."


def test_a_gateway_that_is_alone_does_not_claim_that_the_chain_has_stopped():
    (said,) = diagnose(on_hosts("slave-0", "slave-1", trouble="no master leads"), NOW_S)
    assert "If its host is cut off from the network, the other hosts continue" in said


def test_the_advice_for_what_is_away_fits_one_machine_or_several():
    one, several = cluster(), on_hosts()
    for view in (one, several):
        view["processes"].append(process("etcd", "etcd-1", 5))
    assert (
        "unless the launcher does. Check its disk. If its data is damaged, delete"
        in diagnose(one, NOW_S)[0]
    )
    said = " ".join(diagnose(several, NOW_S))
    assert all(each in said for each in ("quarkparsec run-host", "run-host --replace"))
    assert not any(each in said for each in ("launcher", "delete"))


@pytest.mark.parametrize(
    ("make", "host_answers", "entry"),
    [
        (cluster, False, RunbookEntry.ETCD_MEMBER_DOWN),
        (on_hosts, True, RunbookEntry.ETCD_MEMBER_DOWN),
        (on_hosts, False, RunbookEntry.PROCESS_DOWN),
    ],
)
def test_an_etcd_member_leads_to_its_own_entry_unless_its_host_is_down(make, host_answers, entry):
    view = make()
    view["processes"].append(process("etcd", "etcd-1", 5) | {"hostAnswers": host_answers})
    assert [topic.entry for topic in problem_topics(sample(Findings, view), NOW_S)] == [entry]


def test_the_network_of_a_host_that_answers_is_not_blamed_for_its_etcd():
    view = on_hosts()
    view["processes"].append(process("etcd", "etcd-1", 5) | {"hostAnswers": True})
    (said,) = diagnose(view, NOW_S)
    assert "read logs/etcd-1.log there, and check that its disk takes writes" in said
    assert "network" not in said


def test_a_process_that_stalled_and_then_left_is_not_only_said_to_resume_by_itself():
    view = on_hosts()
    view["processes"].append(process("master", "master-1", 5) | {"fault": "its disk is full"})
    said = " ".join(diagnose(view, NOW_S))
    assert "master-1 is stalled: its disk is full" in said
    assert "check that it still runs" in said


def test_bad_links_are_told_once_and_by_the_process_that_has_most():
    view = on_hosts()
    first, second, third = view["processes"][1:4]
    first |= {"unreachable": ["slave-1"], "lossy": ["slave-2"]}
    second |= {"unreachable": ["slave-0"], "lossy": ["slave-2"]}
    third |= {"lossy": ["master-0", "slave-0"]}
    assert [each.partition(". ")[0] for each in diagnose(view, NOW_S)] == [
        "slave-0 has no link to slave-1",
        "slave-2 loses packets on its link to master-0, slave-0 and slave-1",
    ]


@pytest.mark.parametrize(
    ("hosts", "host_count", "remedy"),
    [
        ("0 1 23", 3, None),
        ("0123", 1, None),
        ("01 23", 2, None),
        ("01 2 3", 3, "Run"),
        ("01 23", 3, "Add a slave on a host that has none, and run"),
    ],
)
def test_replicas_on_one_host_are_named_if_there_are_hosts_enough(hosts, host_count, remedy):
    view = cluster() | {
        "hostCount": hex(host_count),
        "hosts": [{"slaves": [f"slave-{each}" for each in host]} for host in hosts.split()],
        "slaves": [{"name": f"slave-{each}", "connected": True} for each in range(4)],
    }
    said = "Replicas of shards 0 and 1 share a host, so its failure can lose receipts. "
    said += f"{remedy} quarkparsec rebalance."
    assert diagnose(view, NOW_S) == ([said] if remedy else [])


@pytest.mark.parametrize(
    ("field", "value", "problem", "warning"),
    [
        ("lowDiskBytes", hex(900 * 2**20), "", "gateway-0 has 900 MB left"),
        ("lowDiskBytes", hex(100 * 2**20), "gateway-0 has 100 MB left", ""),
        ("lowDiskBytes", "0x0", "gateway-0 has 0 MB left", ""),
        ("certificateExpires", hex(NOW_S + 15 * 86_400), "", ""),
        ("certificateExpires", hex(NOW_S + 13 * 86_400), "", "gateway-0 expires in 13 d"),
        ("certificateExpires", hex(NOW_S - 60), "gateway-0 expired 1 min ago", ""),
        ("expiringIssuer", {"expires": hex(NOW_S + 15 * 86_400), "subject": "CN=R"}, "", ""),
        ("expiringIssuer", {"expires": hex(NOW_S - 60), "subject": "CN=R"}, "", "R has expired"),
    ],
)
def test_what_runs_out_is_first_a_warning_and_then_a_problem(field, value, problem, warning):
    view = cluster()
    view["processes"][-1][field] = value
    for found, words in ((diagnose(view, NOW_S), problem), (warnings(view, NOW_S), warning)):
        assert [words in each for each in found] == [True] * bool(words)


def test_a_full_disk_is_not_blamed_on_the_network():
    view = cluster() | {"hostCount": "0x3"}
    view["processes"].append(away := process("etcd", "etcd-1", 5))
    assert "network" in " ".join(diagnose(view, NOW_S))
    away["lowDiskBytes"] = "0x0"
    said = " ".join(diagnose(view, NOW_S))
    assert ("network" in said, "Its disk is full" in said) == (False, True)


@pytest.mark.parametrize(("followers", "counts"), [("0x0", (0, 1)), ("0x1", (1, 0))])
def test_a_producer_that_does_not_sign_is_a_problem_once_it_has_followers(followers, counts):
    network = {"role": "producer", "trouble": "it was restored", "followers": followers}
    view = cluster() | {"network": network}
    assert (len(diagnose(view, NOW_S)), len(warnings(view, NOW_S))) == counts


@pytest.mark.parametrize(("reached", "is_alone"), [("cde", True), ("ab", False)])
def test_the_last_host_is_told_to_salvage_however_many_slaves_it_has(reached, is_alone):
    view = cluster() | {"hostCount": "0x3", "trouble": "no master leads"}
    names = {letter: f"slave-{number}" for number, letter in enumerate("abcde")}
    view["slaves"] = [{"name": names[it], "connected": it in reached} for it in names]
    view["hosts"] = [{"slaves": [*map(names.get, it)], "zone": None} for it in ("a", "b", "cde")]
    assert ("backup --salvage" in " ".join(diagnose(view, NOW_S))) == is_alone


def test_a_hash_in_a_row_stays_whole():
    block_hash = "0x" + "ab" * 32
    source = {"url": "http://a", "trouble": f"it has another block, {block_hash}"}
    view = cluster() | {"network": {"role": "follower", "sources": [source]}}
    for number, member in enumerate(view["processes"]):
        member["release"] = f"0.1{number % 2}.0"
    assert block_hash in drawn(view).split()


@pytest.mark.parametrize("signing", [0, 1])
def test_the_wait_of_a_producing_member_is_explained_if_no_member_signs(signing):
    members = [{"label": f"bank-{number}", "missing": number >= signing} for number in range(3)]
    network = {"certification": {"finalized": "0x3", "threshold": "0x2", "members": members}}
    (problem,) = diagnose(cluster() | {"network": network}, NOW_S)
    assert "finality has stalled at block 3" in problem
    assert ("signs only after another one has" in problem) == (not signing)


@pytest.mark.parametrize(("gap_end", "is_old"), [(None, False), ("0x9", True)])
def test_a_weekly_full_backup_is_not_old_while_the_blocks_since_are_stored(gap_end, is_old):
    backup = {"timeline": "0x1", "block": "0x9", "lagSeconds": "0x0", "fullBlock": "0x1"}
    backup |= {"gapEnd": gap_end, "encrypted": False, "trouble": None}
    view = cluster() | {"lastBackup": hex(NOW_S - 3 * 86_400), "backup": backup}
    assert ("backup is 3 d old" in str(warnings(view, NOW_S))) == is_old


def test_a_wait_is_shown_even_where_the_autopilot_has_never_run() -> None:
    paused = {"on": False, "steps": [], "waiting": None}
    assert "autopilot" not in drawn(cluster(1) | {"autopilot": paused})
    waiting = paused | {"waiting": "the split needs a root block"}
    assert "waiting: the split needs a root block" in drawn(cluster(1) | {"autopilot": waiting})


def test_the_disk_that_will_be_full_first_is_shown():
    view = cluster()
    assert "disk" not in drawn(view)
    view["processes"][1]["diskFullAt"] = hex(NOW_S + 90 * 86_400)
    view["processes"][2]["diskFullAt"] = hex(NOW_S + 41 * 86_400)
    assert "that of slave-1 is full in 41 d, at the last hour's rate" in drawn(view)
    assert warnings(view, NOW_S) == diagnose(view, NOW_S) == []


@pytest.mark.parametrize(("left_s", "count"), [(86_400, 0), (86_399, 1)])
def test_a_disk_that_will_be_full_within_a_day_gets_a_warning(left_s, count):
    view = cluster()
    view["processes"][2]["diskFullAt"] = hex(NOW_S + left_s)
    words = "The disk of slave-1 will be full in 23 h at this rate"
    assert [text.partition(". ")[0] for text in warnings(view, NOW_S)] == [words] * count
    assert diagnose(view, NOW_S) == []


@pytest.mark.parametrize(("role", "is_problem"), [("producer", True), ("follower", False)])
def test_a_backup_that_is_ahead_is_a_problem_only_for_a_producer(role, is_problem):
    backup = {"timeline": None, "block": None, "lagSeconds": "0x0", "fullBlock": None}
    backup |= {"gapEnd": None, "encrypted": False, "trouble": "it has block 9", "ahead": True}
    view = cluster() | {"backup": backup, "network": {"role": role}}
    said = ["The continuous backup stores nothing: it has block 9."]
    expected = (said, []) if is_problem else ([], said)
    assert (diagnose(view, NOW_S), warnings(view, NOW_S)) == expected
    assert "See docs/runbook/backups.md#a-cluster-is-behind-its-backup" in drawn(view)
    assert "Everything works" not in drawn(view)


@pytest.mark.parametrize(
    ("timeline", "full_block", "verdict"),
    [
        (None, None, "The chain works, but its backup is still starting."),
        ("0x1", None, "The chain works, but its backup is still starting."),
        ("0x1", "0x0", "Everything works."),
    ],
)
def test_a_backup_is_said_to_work_only_once_it_can_be_restored(timeline, full_block, verdict):
    backup = {
        "timeline": timeline,
        "block": timeline,
        "lagSeconds": "0x0",
        "fullBlock": full_block,
    }
    backup |= {"gapEnd": None, "encrypted": False, "trouble": None}
    assert verdict in drawn(cluster() | {"backup": backup})


def test_a_master_without_the_backup_is_not_said_to_work():
    view = cluster()
    view["processes"][0]["lacksBackup"] = True
    assert "its backup needs attention.\nWarning: The continuous backup " in drawn(view)


def test_a_producer_that_signs_nothing_is_not_said_to_work():
    shown = drawn(cluster() | {"network": {"role": "producer", "trouble": "it was restored"}})
    assert "The chain works, but nobody can follow it.\nWarning: This producer signs no" in shown
