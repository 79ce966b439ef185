"""The power cuts' disk works beside tests with namespaces."""

import subprocess

import pytest

from tests.system.faults.disk_image import mounted_image


@pytest.mark.processes
def test_the_power_returns_although_another_namespace_has_copied_the_mount(tmp_path):
    copying = ["unshare", "--mount", "sh", "-c", "echo copied; read line"]
    with (
        mounted_image(tmp_path, 2**24) as disk,
        subprocess.Popen(copying, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other,
    ):
        assert other.stdout.readline() == b"copied\n"
        disk.commit_journal()
        disk.cut_power()
        disk.restore_power()
        assert (disk.path / "commit").read_bytes() == b"."
