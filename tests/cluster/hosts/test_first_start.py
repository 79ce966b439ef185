"""When a host without data may start."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from msgspec.structs import replace
from rich.console import Console

from cluster.bus.identity import load_identity
from cluster.commands.operating import new_cluster, run_host
from cluster.configuration.cluster_file import Backup
from cluster.hosts import first_start
from cluster.local.directory.layout import DataDirectory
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


@pytest.mark.parametrize(
    ("folder_at_creation", "creator", "folder_at_start", "starter", "outcome"),
    [
        (True, "first", False, "first", "refusal"),
        (True, "first", True, "first", "silence"),
        # Only the first host begins a chain.
        (True, "first", False, "second", "warning"),
        # The first host may never have had the folder.
        (True, "second", False, "first", "warning"),
        # The folder may be created later.
        (False, "first", False, "first", "warning"),
    ],
)
def test_a_folder_that_has_gone_since_new_cluster_keeps_a_chain_from_beginning(
    tmp_path, monkeypatch, capsys, folder_at_creation, creator, folder_at_start, starter, outcome
):
    hosts = {"first": "127.0.0.1", "second": "127.0.0.2", "third": "127.0.0.3"}
    place, directory = tmp_path / "place", DataDirectory(tmp_path / "data")

    def go_to(host, has_folder):
        monkeypatch.setattr(first_start, "is_ours", lambda address: address == hosts[host])
        if has_folder:
            place.mkdir(exist_ok=True)
        elif place.exists():
            place.rmdir()

    go_to(creator, folder_at_creation)
    line = f"--genesis devnet --data-dir {directory.path} --backup-to {place}"
    result = CliRunner().invoke(new_cluster.main, [*line.split(), *hosts.values()])
    assert result.exit_code == 0, result.output

    go_to(starter, folder_at_start)
    identity = load_identity(directory.config)
    identity = identity._replace(config=replace(identity.config, etcd=None))
    refuses = outcome == "refusal"
    advice = "mount its disk. Create the folder only if this chain has never had a backup there"
    with pytest.raises(Rejected, match=advice) if refuses else nullcontext():
        first_start.check_begins_no_second_chain(Console(), directory, identity)
    said = " ".join(capsys.readouterr().err.split())
    assert ("Warning: there is no folder" in said, advice in said) == (outcome == "warning",) * 2


@pytest.mark.parametrize("requires_folder", [False, True])
def test_a_host_that_joins_a_running_chain_says_nothing_of_a_missing_folder(
    made, tmp_path, monkeypatch, capsys, requires_folder
):
    monkeypatch.setattr(first_start, "has_root_log", lambda _: True)
    identity = load_identity(made.config)
    backup = Backup(str(tmp_path / "missing"), requires_folder=requires_folder)
    identity = identity._replace(config=replace(identity.config, backup=backup))
    first_start.check_begins_no_second_chain(Console(), made, identity)
    assert capsys.readouterr() == ("", "")


def test_a_host_without_data_is_told_of_the_bundle(tmp_path):
    result = CliRunner().invoke(run_host.main, ["--data-dir", str(tmp_path / "data")])
    assert result.exit_code == 2
    assert "on a host without data, add --bundle cluster.tgz" in " ".join(result.output.split())
