"""`restore` and `backup --verify` on the stored repository, whole and damaged."""

import re
from datetime import UTC, datetime, timedelta, timezone

import pyrage
import pytest
from msgspec.structs import replace

from cluster.backups.folder import Folder
from cluster.backups.place import open_place
from cluster.commands.backups.backup import main as backup
from cluster.commands.backups.restore import main as restore
from quarkparsec.maintenance.backups.repository import Repository
from tests.cluster.commands.backups.continuous.sample import unpack_sample
from tests.cluster.commands.backups.restoring import run
from tests.system.backups.steps import refused, restored
from tests.system.followers.clusters import check_kept, pay_at

KEY = "--identity", "key.txt"


@pytest.fixture
def answers(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return unpack_sample(tmp_path)


@pytest.mark.processes
def test_the_stored_repository_gives_its_receipts(answers, tmp_path):
    with restored("repository", tmp_path / "chain", *KEY)[0] as cluster:
        assert (
            cluster.rpc("eth_getBlockByNumber", "latest", False)["hash"] == answers["last"]["hash"]
        )
        check_kept(answers["receipts"], cluster)
        pay_at(cluster)


def test_a_repository_is_listed_and_verified(answers):
    number = int(answers["last"]["number"], 16)
    listing = run(restore, "repository", "--list")
    assert re.search(
        rf"timeline 1, .*\n  full backup  block .*, encrypted\n  last block   {number} of", listing
    )
    assert answers["last"]["hash"] in run(backup, "--verify", "repository", *KEY)
    assert '"chain_id"' in run(restore, "repository", "--print-genesis", *KEY)


def test_a_time_may_have_any_zone_and_an_anchor_may_follow_the_full_backup(answers, tmp_path):
    last = answers["last"]
    moment = datetime.fromtimestamp(int(last["timestamp"], 16), UTC)
    text = moment.astimezone(timezone(timedelta(hours=-5))).isoformat(" ")
    said = run(restore, "repository", *KEY, "--to-time", text, "--anchor", last["hash"])
    assert last["hash"] in said
    assert "Warning" not in said
    earlier = (moment - timedelta(seconds=1)).isoformat()
    said = refused("repository", tmp_path, *KEY, "--to-time", earlier, "--anchor", last["hash"])
    assert "doesn't have the block of --anchor" in said


@pytest.mark.parametrize(
    ("index", "damage"),
    [(-1, "cut short"), (-1, "deleted"), (-2, "deleted"), (-2, "changed"), (-2, "swapped")],
)
def test_damage_names_the_last_good_block_which_can_be_restored(answers, tmp_path, index, damage):
    files = sorted(tmp_path.glob("repository/timelines/1/blocks/*/*"))
    path, last_good = files[index], int(files[index].name[:12]) - 1
    stored = path.read_bytes()
    path.unlink()
    if damage != "deleted":
        others = {"cut short": stored[:-9], "changed": stored[:-1] + bytes([stored[-1] ^ 1])}
        path.write_bytes(others.get(damage) or files[0].read_bytes())
    said = refused("repository", tmp_path, *KEY)
    assert f"The last good block is {last_good}; --to-block {last_good} restores" in said
    assert (path.name in said) == (damage != "deleted")
    assert f"up to block {last_good} " in run(restore, "repository", *KEY, "--to-block", last_good)


def test_a_changed_full_backup_and_a_wrong_key_are_named(answers, tmp_path):
    (path,) = tmp_path.glob("repository/timelines/1/full/*.age")
    (tmp_path / "wrong.txt").write_text(str(pyrage.x25519.Identity.generate()))
    said = refused("repository", tmp_path, "--identity", "wrong.txt", status=2)
    assert f"{path.name} can't be used: no key of --identity decrypts it" in said
    path.write_bytes(path.read_bytes()[::-1])
    assert f"{path.name} is damaged" in refused("repository", tmp_path, *KEY)


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ("repository --to-block 3 --to-time 5", "either --to-block or --to-time"),
        ("repository --to-time yesterday", "neither a time such as"),
        ("key.txt --to-block 3", "--to-block is for the folder or the bucket"),
        ("repository/timelines", "has no continuous backup"),
        ("https://example.invalid/backup", "or s3://BUCKET/PREFIX"),
    ],
)
def test_mistakes_on_the_command_line_are_named(answers, tmp_path, arguments, reason):
    place, *options = arguments.split()
    assert reason in refused(place, tmp_path, *options, status=2)


def test_the_contents_of_a_key_file_on_the_command_line_are_not_repeated(answers, tmp_path):
    said = refused(
        "repository", tmp_path, "--identity", *(tmp_path / "key.txt").read_text().split(), status=2
    )
    assert "give --identity its file" in said
    assert "AGE-SECRET" not in said


def add_later_full_backup(tmp_path):
    """Add a damaged full backup of the last block to the stored repository, and return its path."""
    repository = Repository(open_place("repository"))
    (first,) = repository.full_backups(1)
    later = replace(first, block=repository.head(1).last, made_s=first.made_s + 1)
    path = tmp_path / "repository/timelines/1/full" / later.file_name
    path.write_bytes(bytes(later.size_bytes))
    repository.write_manifest(1, later)
    return path


def test_a_restore_passes_over_a_damaged_full_backup_and_verify_names_it(answers, tmp_path):
    path = add_later_full_backup(tmp_path)
    said = " ".join(run(restore, "repository", *KEY).split())
    assert f"{path.name} is damaged" in said
    assert answers["last"]["hash"] in said
    said = " ".join(run(backup, "--verify", "repository", *KEY, status=1).split())
    assert f"{path.name} is damaged" in said
    assert (
        f"to {int(answers['last']['number'], 16)}" in said.partition("restores each block from")[2]
    )
    assert "is a verified backup" not in said


def test_bytes_that_change_once_on_their_way_are_fetched_again(answers, monkeypatch):
    read, download, seen = Folder.read, Folder.download, set()

    def changed_once(path, contents):
        is_first = path not in seen
        seen.add(path)
        return contents and contents[:-1] + bytes([contents[-1] ^ is_first])

    monkeypatch.setattr(Folder, "read", lambda *given: changed_once(given[1], read(*given)))
    monkeypatch.setattr(
        Folder,
        "download",
        lambda *given: iter([changed_once(given[1], b"".join(download(*given)))]),
    )
    assert answers["last"]["hash"] in run(restore, "repository", *KEY)


def test_nothing_plain_is_put_into_the_folder_of_an_encrypted_backup(answers, tmp_path):
    said = run(restore, "repository", *KEY, "--data-dir", "repository/restored", status=2)
    assert "a continuous backup that is encrypted" in " ".join(said.split())
    run(restore, "repository", *KEY)
    before = set(tmp_path.glob("repository/**/*"))
    for path in ("repository", "repository/timelines/chain.qpbackup"):
        assert "that is encrypted" in " ".join(run(backup, path, status=2).split())
    assert set(tmp_path.glob("repository/**/*")) == before
