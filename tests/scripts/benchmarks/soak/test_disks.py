"""A disk image really fails, works again afterwards, and leaves nothing behind."""

import errno
import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest
from benchmarks.soak import disks
from benchmarks.soak.disks import Disk, mounted_disk

from quarkparsec.errors import Unavailable
from tests.needs import ROOT_USER
from tests.patience import PATIENCE_S


@pytest.fixture
def mount(monkeypatch):
    """Mounts small disks until `mount.close()`."""
    monkeypatch.setattr(disks, "SIZE_BYTES", 2**25)

    class Mounts(ExitStack):
        def __call__(self, path, **options):
            if os.geteuid() or not os.path.exists("/dev/loop-control"):
                ROOT_USER.skip()
            return self.enter_context(mounted_disk(path, **options))

    with Mounts() as mounts:
        yield mounts


@pytest.mark.parametrize("fault", ["full", "read_only", "hanging"])
def test_no_fault_touches_a_folder_without_its_image(fault, tmp_path, monkeypatch):
    for name in "_grow_until_full", "_set_immutable", "subprocess":
        monkeypatch.setattr(disks, name, None)
    with pytest.raises(Unavailable, match="isn't mounted"), getattr(Disk(tmp_path), fault)():
        pass
    assert [*tmp_path.iterdir()] == []


def test_a_failed_mount_leaves_nothing(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(Unavailable, match=r"need mkfs\.ext4"), mounted_disk(tmp_path / "disk"):
        pass
    assert [*tmp_path.iterdir()] == []


@pytest.mark.processes
@pytest.mark.parametrize(("fault", "number"), [("full", errno.ENOSPC), ("read_only", errno.EPERM)])
def test_writes_to_an_open_file_fail_during_a_fault_only(fault, number, mount, tmp_path):
    disk = mount(tmp_path / "disk")
    (disk.path / "data").mkdir()
    with (disk.path / "data" / "log").open("wb", buffering=0) as file:
        with getattr(disk, fault)(), pytest.raises(OSError, match=os.strerror(number)):
            file.write(bytes(2**16))
        assert file.write(bytes(2**16)) == 2**16
    shutil.rmtree(disk.path / "data")
    mount.close()
    assert [*tmp_path.iterdir()] == []


@pytest.mark.processes
def test_a_write_hangs_until_an_interruption_thaws_the_disk_and_its_file_is_kept(mount, tmp_path):
    disk = mount(tmp_path / "disk", keep_files=True)
    with ThreadPoolExecutor() as pool:
        with suppress(KeyboardInterrupt), disk.hanging():
            write = pool.submit((disk.path / "log").write_text, "late")
            with pytest.raises(TimeoutError):
                write.result(0.3)
            raise KeyboardInterrupt
        write.result(PATIENCE_S)
    mount.close()
    assert [*tmp_path.iterdir()] == [disk.path]
    assert (disk.path.is_mount(), (disk.path / "log").read_text()) == (False, "late")
