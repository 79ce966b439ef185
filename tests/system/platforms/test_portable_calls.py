"""The node uses no call that only Linux has, except beside a way for other systems."""

import mmap
import os
import re
import socket
from types import SimpleNamespace
from typing import Final

import psutil

from cluster import ROOT
from cluster.disk import bounded, faults
from cluster.gateway.port import shared_port
from cluster.local.directory import hosts
from cluster.runtime import cores
from cluster.runtime.cores import usable_cores

ONLY_LINUX: Final = re.compile(
    r"memfd_create|SOCK_SEQPACKET|[\"']/(proc|sys)/|prctl|pidfd|eventfd|epoll|sched_[gs]etaffinity"
    r"|fdatasync|posix_fa|O_TMPFILE|O_PATH|pipe2|SO_PEERCRED|TCP_(CORK|KEEPIDLE|QUICKACK|USER_TIMEOUT)"
)


def test_only_modules_with_another_way_have_a_call_of_linux() -> None:
    """The other ways of ending with the parent and of huge pages are tested beside their modules, and the rest
    below."""
    found = {
        (path.name, call[0])
        for path in (ROOT / "cluster").rglob("*.py")
        for call in ONLY_LINUX.finditer(path.read_text())
    }
    assert found == {
        ("signals.py", "prctl"),
        ("cores.py", "sched_getaffinity"),
        ("cores.py", '"/proc/'),
        ("faults.py", '"/proc/'),
        ("hosts.py", '"/proc/'),
        ("huge_pages.py", '"/proc/'),
        ("huge_pages.py", '"/sys/'),
        ("shared_port.py", "memfd_create"),
    }


def test_a_disk_and_an_address_are_judged_without_proc(monkeypatch, tmp_path) -> None:
    def read_file(path, _):
        raise FileNotFoundError(path)

    monkeypatch.setattr(bounded, "read_file", read_file)
    assert faults.find_read_only_error(tmp_path) is None
    assert not hosts._binds_any_address(socket.AF_INET)


def test_cores_are_counted_without_affinity_and_cgroups(monkeypatch, tmp_path) -> None:
    monkeypatch.delattr(os, "sched_getaffinity", raising=False)
    monkeypatch.setattr(os, "cpu_count", lambda: 7)
    assert usable_cores(tmp_path / "missing") == 7


def test_all_idle_cores_count_without_affinity_and_iowait(monkeypatch) -> None:
    monkeypatch.delattr(os, "sched_getaffinity", raising=False)
    monkeypatch.setattr(psutil, "cpu_times", lambda **_: [SimpleNamespace(idle=2)] * 7)
    assert cores._read([]).idle_s == 14


def test_gateways_share_memory_without_a_file_that_is_only_in_memory(monkeypatch) -> None:
    monkeypatch.delattr(os, "memfd_create", raising=False)
    descriptor = shared_port._new_memory()
    try:
        os.ftruncate(descriptor, 8)
        with mmap.mmap(descriptor, 0) as one, mmap.mmap(descriptor, 0) as other:
            one[0] = 5
            assert other[0] == 5
    finally:
        os.close(descriptor)
