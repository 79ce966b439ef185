"""A command says each step of the planner once, with the hosts' addresses."""

from cluster.hosts.progress import Progress
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from tests.jsonrpc.answers.samples import sample


def view(*steps, waiting=None):
    shown = [
        {"time": hex(time_s), "action": action, "error": error} for time_s, action, error in steps
    ]
    places = {"slave-3": {"host": "10.0.0.4"}}
    return sample(
        AdminStatus, {"autopilot": {"steps": shown, "waiting": waiting}, "places": places}
    )


def test_only_news_are_said():
    said, later_s = [], 2**40
    progress = Progress(said.append)
    old, new = (
        (1, "split the shards into 8", None),
        (later_s, "move etcd-2 to the host of slave-3", None),
    )
    progress.show(view(old, waiting="slave-3 can get replicas in 9 s"))
    progress.show(view(old, new, waiting="slave-3 can get replicas in 7 s"))
    progress.show(view(old, new, (later_s, new[1], "its port is closed")))
    assert said == [
        "Waiting: slave-3 can get replicas in 9 s",
        "Step: move etcd-2 to the host of slave-3 (10.0.0.4)",
        "Could not move etcd-2 to the host of slave-3 (10.0.0.4): its port is closed",
    ]
