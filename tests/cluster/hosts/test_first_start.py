"""When a host without data may start."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from rich.console import Console

from cluster.bus.identity import load_identity
from cluster.configuration.cluster_file import Backup
from cluster.hosts import first_start
from cluster.master.existing_chain import why_chain_exists
from cluster.master.used_place import UsedPlace
from quarkparsec.errors import Rejected
from tests.maintenance.backups.worlds import backed_up, empty_chain


@pytest.mark.parametrize(("late_s", "starts"), [(0, True), (30, True), (31, False)])
def test_a_host_starts_if_the_others_come_within_half_a_minute(made, monkeypatch, late_s, starts):
    slept = []
    clock = SimpleNamespace(monotonic=lambda: sum(slept), sleep=slept.append)
    monkeypatch.setattr(first_start, "time", clock)
    monkeypatch.setattr(first_start, "has_root_log", lambda _: sum(slept) >= late_s)
    identity = load_identity(made.config)
    identity = identity._replace(config=replace(identity.config, for_restore=True))
    with nullcontext() if starts else pytest.raises(Rejected, match="has restored nothing"):
        first_start.check_begins_no_second_chain(Console(), made, identity)
    assert sum(slept) == min(late_s, 30)


@pytest.mark.parametrize(
    ("is_mounted", "take_over", "refusal"),
    [(True, 1, None), (True, 2, "set backup.take_over to 1"), (False, 1, "has stored a chain in")],
)
def test_only_a_timeline_that_is_seen_can_be_given_up(
    made, tmp_path, is_mounted, take_over, refusal
):
    files, _ = backed_up(chain := empty_chain(), 2)
    (place := tmp_path / "place").mkdir()
    for path, contents in files.contents.items() if is_mounted else ():
        (place / path).parent.mkdir(parents=True, exist_ok=True)
        (place / path).write_bytes(contents)
    identity = load_identity(made.config)
    config = replace(identity.config, etcd=None, backup=Backup(str(place), take_over=take_over))
    identity = identity._replace(config=config, genesis=chain.genesis)
    UsedPlace(identity).note()
    with pytest.raises(Rejected, match=refusal) if refusal else nullcontext():
        first_start.check_begins_no_second_chain(Console(), made, identity)
    assert (why_chain_exists(identity) is None) == (refusal is None), "the master must agree"
