"""Members of etcd for one machine: what happens if etcd or the member is missing."""

from pathlib import Path

import pytest

from cluster.configuration.cluster_file import save_config
from cluster.etcd.member import run_etcd_member
from cluster.local.directory.etcd_member import check_installed, etcd_member_names, mark_as_new
from cluster.local.directory.ports import PortReservations
from cluster.local.directory.shape import RpcPorts, new_config
from quarkparsec.errors import InvalidInput, Unavailable
from tests.cluster.devnet import GENESIS


def test_the_error_for_a_missing_etcd_says_how_to_install_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    with pytest.raises(Unavailable, match="run `apt-get install etcd-server`"):
        check_installed()


def test_a_member_must_be_in_the_configuration(tmp_path: Path) -> None:
    with PortReservations() as ports:
        config = new_config(GENESIS, 3, None, RpcPorts(8545, 8546), ports)
    assert etcd_member_names(config) == ["etcd-0", "etcd-1", "etcd-2"]
    save_config(tmp_path / "cluster.json", config)
    with pytest.raises(InvalidInput, match="no etcd-3"):
        run_etcd_member(tmp_path / "cluster.json", "etcd-3", "info")


def test_marking_goes_on_after_a_crash(tmp_path: Path) -> None:
    folders = [tmp_path / "etcd-0", tmp_path / "etcd-1"]
    mark_as_new(folders[:1])
    mark_as_new(folders)
    assert (folders[1] / "new").exists()
