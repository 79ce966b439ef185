"""What a start remembers of the backup's flags, and which it refuses."""

from contextlib import nullcontext
from functools import partial

import pytest
from click.testing import CliRunner
from msgspec import UNSET
from msgspec.structs import replace

from cluster.commands.operating.new_cluster import main as new_cluster
from cluster.configuration.cluster_file import Backup, ClusterConfig, load_config
from cluster.configuration.genesis_file import DEVNET
from cluster.local.launcher import main as launcher
from cluster.local.options.backup_options import check_can_back_up, with_backup
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.errors import InvalidInput, Rejected
from tests.maintenance.backups.worlds import add_full, backed_up, empty_chain

WITHOUT = ClusterConfig("", "", "", [], [], [])


def test_each_flag_changes_one_field_and_off_ends_the_backup(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    config = with_backup(with_backup(WITHOUT, {"to": "folder", "keep": 2}), {"every": "1h"})
    assert config.backup == Backup(str(tmp_path / "folder"), every="1h", keep=2)
    assert with_backup(config, {}) == config
    assert with_backup(config, {"to": "s3://bucket/a"}).backup.to == "s3://bucket/a"
    assert with_backup(config, {"to": "off"}).backup is UNSET


@pytest.mark.slow
@pytest.mark.parametrize(
    ("flags", "reason"),
    [
        ("--backup-every 1h", "name it with --backup-to"),
        ("--backup-to missing", "there is no folder"),
        ("--backup-to data/backups", "would be lost with it"),
        ("--backup-to link", "would be lost with it"),
        ("--backup-to other", "the backups of another chain"),
        ("--backup-to s3://user:hunter2@bucket", "AWS_ACCESS_KEY_ID"),
        ("--backup-to folder --backup-every often", "isn't a period"),
        ("--backup-to folder --backup-wait 0s", "isn't a period"),
        ("--backup-to folder --backup-keep 0", "--backup-keep"),
        ("--backup-to folder --backup-recipients age1mistyped", "number 1 is mistyped"),
        ("--backup-to folder --backup-recipients AGE-SECRET-KEY-1hunter2", "age-keygen -y"),
        ("--backup-to folder --backup-recipients ,", "has no key"),
        ("--backup-to folder --dev", "a development chain"),
    ],
)
def test_a_bad_setting_is_refused_at_the_start(flags, reason, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "folder").mkdir()
    (tmp_path / "link").symlink_to("data/backups")
    (tmp_path / "other").mkdir()
    (tmp_path / "other/repository.json").write_text('{"format": 1, "genesis_hash": "0x01"}')
    result = CliRunner().invoke(launcher, ["--port", "0", *flags.split()], catch_exceptions=False)
    assert result.exit_code
    assert reason in " ".join(result.output.split())
    assert "hunter2" not in result.output
    assert not (tmp_path / "data").exists()


@pytest.mark.slow
def test_all_hosts_of_a_new_cluster_get_the_setting(tmp_path):
    flags = (
        "--genesis",
        "devnet",
        "--data-dir",
        str(tmp_path / "data"),
        "--backup-to",
        "/mnt/shared",
    )
    result = CliRunner().invoke(
        new_cluster, [*flags, "--backup-keep", "2", "127.0.0.2", "127.0.0.3", "127.0.0.4"]
    )
    assert result.exit_code == 0, result.output
    assert load_config(tmp_path / "data/cluster.json").backup == Backup("/mnt/shared", keep=2)


def test_a_place_that_has_been_set_may_be_away(tmp_path):
    config, genesis = (
        replace(WITHOUT, backup=Backup(str(tmp_path / "away"))),
        parse_genesis(DEVNET.read_bytes()),
    )
    check_can_back_up(config, genesis, tmp_path / "data", before=config)
    with pytest.raises(Rejected, match="there is no folder"):
        check_can_back_up(config, genesis, tmp_path / "data", before=WITHOUT)


def in_folder(files, folder):
    """A configuration whose backup is in `folder`, which gets `files`."""
    for path, contents in files.contents.items():
        (file := folder / path).parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(contents)
    return replace(WITHOUT, backup=Backup(str(folder)))


@pytest.mark.parametrize("recipients", [(), ("age1key",)])
def test_an_encrypted_place_is_refused_without_keys(recipients, tmp_path):
    files, _ = backed_up(chain := empty_chain(), 1)
    fork = chain.copy(1, "second")
    add_full(files, fork.writer(files).store_next(0).timeline, fork)
    add_full(files, 1, chain, recipients=recipients)
    config = in_folder(files, tmp_path / "place")
    encrypted = with_backup(config, {"recipients": ("age1key",)})
    check_can_back_up(config, chain.genesis, tmp_path / "data", before=config)
    for plain, before in (
        (config, WITHOUT),
        (with_backup(config, {"recipients": ()}), WITHOUT),
        (with_backup(encrypted, {"recipients": ("none",)}), encrypted),
    ):
        with pytest.raises(InvalidInput, match="are encrypted") if recipients else nullcontext():
            check_can_back_up(plain, chain.genesis, tmp_path / "data", before=before)


def test_an_empty_variable_does_not_end_the_encryption(capsys):
    plain = with_backup(WITHOUT, {"to": "/first", "recipients": ()})
    assert "isn't encrypted" in capsys.readouterr().err
    encrypted = with_backup(plain, {"recipients": ("age1key",)})
    for place in ({}, {"to": "/second"}):
        with pytest.raises(InvalidInput, match="is empty, but the backup is encrypted"):
            with_backup(encrypted, {"recipients": (), **place})
    assert not with_backup(encrypted, {"recipients": ("none",)}).backup.public_keys


def test_keys_move_to_another_place_but_what_is_about_the_place_does_not():
    about_place = {"to": "/first", "take_over": 2, "requires_folder": True}
    first = with_backup(WITHOUT, {"recipients": ("age1key",), **about_place})
    assert with_backup(first, {"to": "/first"}) == first
    assert with_backup(first, {"to": "/second"}).backup == Backup("/second", ("age1key",))
    assert with_backup(first, {"to": "/second", "take_over": 1}).backup.take_over == 1


def test_a_field_of_cluster_json_may_have_several_keys():
    keys = f"ssh-ed25519 AAAA{'a' * 64} alice", f"age1{'b' * 58}"
    assert Backup("/mnt", ("\n".join(keys),)).public_keys == keys


@pytest.mark.parametrize("is_remembered", [False, True])
def test_a_new_chain_is_refused_in_a_place_with_blocks_unless_it_follows_or_takes_over(
    is_remembered, tmp_path
):
    files, _ = backed_up(chain := empty_chain(), 2)
    config = in_folder(files, tmp_path / "place")
    start = partial(
        check_can_back_up,
        genesis=chain.genesis,
        data_dir=tmp_path / "data",
        before=config if is_remembered else WITHOUT,
        is_new=True,
    )
    with pytest.raises(Rejected, match=r"behind its backup.* block 2\..*quarkparsec restore"):
        start(config)
    start(with_backup(config, {"take_over": 1}))
    start(replace(config, follow=("http://127.0.0.1:1",)))
