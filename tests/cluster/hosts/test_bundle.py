"""A bundle gives a host the files of its cluster, and nothing else."""

import gzip
import tarfile

import pytest

from cluster.configuration.cluster_file import create_secret
from cluster.disk.durable import is_private
from cluster.hosts import bundle as bundles
from cluster.hosts.bundle import unpack
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from quarkparsec.errors import InvalidInput, Rejected


def files(directory):
    found = (path for path in directory.path.rglob("*") if path.is_file())
    return {str(path.relative_to(directory.path)): path.read_bytes() for path in found}


def unpacked(folder):
    directory = DataDirectory(folder / "data")
    unpack(folder / "cluster.tgz", directory, Rollback())
    return directory


def test_a_host_gets_all_files_and_the_secrets_stay_private(made, tmp_path):
    directory = unpacked(tmp_path)
    assert files(directory) == files(made)
    secrets = ("secret", "jwt.hex", "etcd/key.pem", "etcd/password", "../cluster.tgz")
    assert all(is_private(directory.path / name) for name in secrets)


def test_an_archive_of_a_used_directory_gives_no_data_and_nothing_outside(made, tmp_path):
    wanted = files(made)
    with tarfile.open(tmp_path / "cluster.tgz", "w:gz") as archive:
        archive.add(made.path, "data")
        for name in ("data/master-0/CURRENT", "data/etcd/supervised", "data/../outside.yml"):
            archive.add(made.secret, name)
    assert files(unpacked(tmp_path)) == wanted
    assert not (tmp_path / "outside.yml").exists()


def test_a_later_start_keeps_the_hosts_own_files(made, tmp_path):
    directory = unpacked(tmp_path)
    directory.config.write_text("changed")
    assert unpacked(tmp_path).config.read_text() == "changed"
    create_secret(directory.secret)
    with pytest.raises(Rejected, match="has another secret"):
        unpacked(tmp_path)


def test_a_strangers_file_is_not_replaced(made, tmp_path):
    (tmp_path / "data").mkdir()
    (tmp_path / "data/secret").write_text("dear")
    with pytest.raises(Rejected, match="already holds secret"):
        unpacked(tmp_path)
    assert files(DataDirectory(tmp_path / "data")) == {"secret": b"dear"}


def test_a_bundle_that_others_can_read_is_refused(made, tmp_path):
    (tmp_path / "cluster.tgz").chmod(0o644)
    with pytest.raises(InvalidInput, match="chmod 600"):
        unpacked(tmp_path)


@pytest.mark.parametrize("length", [0, 100, -1])
def test_a_torn_bundle_is_refused(made, tmp_path, length):
    bundle = tmp_path / "cluster.tgz"
    bundle.write_bytes(bundle.read_bytes()[:length])
    with pytest.raises(InvalidInput, match="is damaged"):
        unpacked(tmp_path)
    assert not (tmp_path / "data").exists()


def test_a_folder_is_no_bundle(tmp_path):
    with pytest.raises(InvalidInput, match="is a folder"):
        unpack(tmp_path, DataDirectory(tmp_path / "data"), Rollback())


@pytest.mark.parametrize(
    ("name", "kind", "size", "reason"),
    [
        ("data/secret", tarfile.REGTYPE, 2**31, "too large for a bundle's files"),
        ("data/genesis.json", tarfile.REGTYPE, 2**33, "too large for a genesis file"),
        ("data/other", tarfile.REGTYPE, 2**40, "68,719,476,736 bytes"),
        ("data/other", tarfile.REGTYPE, 0, "more than 200 entries"),
        ("long name", tarfile.GNUTYPE_LONGNAME, 2**31, "header or the padding is too long"),
        ("attributes", tarfile.XHDTYPE, 0, "header or the padding is too long"),
    ],
)
def test_a_small_bundle_cannot_ask_for_unlimited_work(
    tmp_path, monkeypatch, name, kind, size, reason
):
    monkeypatch.setattr(bundles, "ENTRIES_MAX", 200)
    entry = tarfile.TarInfo(name)
    entry.type, entry.size = kind, size
    (path := tmp_path / "bundle").write_bytes(gzip.compress(entry.tobuf(tarfile.GNU_FORMAT) * 300))
    path.chmod(0o600)
    with pytest.raises(InvalidInput, match=reason):
        bundles.unpack(path, DataDirectory(tmp_path / "new"), Rollback())
