"""In any order, each command does what it promises and exits with 0, or changes nothing and doesn't."""

import shutil
from contextlib import closing
from random import Random

import pytest

from cluster.disk import data_lock
from tests.needs import skip_without_etcd
from tests.settings import amount
from tests.system.sequences.steps import Steps

pytestmark = [pytest.mark.processes, pytest.mark.timeout(1_800)]

WEIGHTS = {
    # Weights while the cluster runs, and while it is stopped.
    Steps.start: (1, 12),
    Steps.stop: (3, 0),
    Steps.kill: (2, 0),
    Steps.clean: (1, 1),
    Steps.change_replicas: (2, 2),
    Steps.change_pace: (1, 1),
    Steps.keep_files: (2, 2),
    Steps.send: (6, 0),
    Steps.change_rules: (4, 1),
    Steps.schedule_rules: (3, 0),
    Steps.reach_scheduled_rules: (2, 0),
    Steps.reshard: (3, 1),
    Steps.rebalance: (2, 1),
    Steps.remove_slave: (3, 1),
    Steps.remove_slave_unasked: (1, 0),
    Steps.add_slave: (2, 0),
    Steps.backup: (2, 3),
    Steps.restore: (1, 1),
    Steps.repair: (1, 6),
    Steps.audit: (1, 2),
}


@pytest.fixture(autouse=True)
def refuse_at_once(monkeypatch):
    monkeypatch.setattr(data_lock, "LOCK_RELEASE_MS", 0)


def take(steps, *sequence):
    for step in sequence:
        print(step.__name__)  # noqa: T201 - shown if the test fails
        step(steps)
        steps.check()


@pytest.mark.parametrize("seed", range(amount("COMMAND_SEEDS", 1)))
def test_a_random_sequence_keeps_every_promise(tmp_path, seed):
    random = Random(seed)
    possible = [each for each in WEIGHTS if each != Steps.change_replicas or shutil.which("etcd")]
    with closing(Steps(tmp_path, random)) as steps:
        take(steps, Steps.start)
        for _ in range(amount("COMMANDS", 20)):
            weights = [WEIGHTS[each][0 if steps.is_running else 1] for each in possible]
            take(steps, *random.choices(possible, weights))
        take(steps, Steps.start, Steps.schedule_rules, Steps.change_rules)
        take(steps, Steps.reach_scheduled_rules, Steps.stop, Steps.audit)


def test_replicas_come_after_the_first_slave_has_left(tmp_path):
    skip_without_etcd()
    with closing(Steps(tmp_path, Random(0))) as steps:
        take(steps, Steps.start, Steps.send, lambda steps: steps.remove_slave("slave-0"))
        take(steps, Steps.change_replicas, Steps.keep_files, Steps.stop, Steps.clean)
