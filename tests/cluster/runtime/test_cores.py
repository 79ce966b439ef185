"""The cores that affinity and cgroups allow, read from imitations of /proc and /sys."""

import os

import pytest

from cluster.runtime.cores import usable_cores

V2 = "30 20 0:26 {root} {top}/unified rw,nosuid shared:4 - cgroup2 cgroup2 rw"
V1 = "31 20 0:27 {root} {top}/cpu rw - cgroup cgroup rw,cpu,cpuacct"
CPUSET = "32 20 0:28 {root} {top}/cpuset rw - cgroup cgroup rw,cpuset"


@pytest.fixture
def cores(tmp_path, monkeypatch):
    """Counts for a process whose affinity has 16 cores."""
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(16)))
    top = tmp_path / "with blank"

    def count(cgroup, mounts, files, root="/"):
        escaped = str(top).replace(" ", r"\040")
        lines = ["20 1 8:1 / / rw - ext4 /dev/sda1 rw", *mounts]
        (tmp_path / "mountinfo").write_text("\n".join(lines).format(root=root, top=escaped))
        (tmp_path / "cgroup").write_text(cgroup)
        for name, text in files.items():
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            (top / name).write_text(f"{text}\n")
        return usable_cores(tmp_path)

    return count


@pytest.mark.parametrize(
    ("quota", "expected"),
    [
        ("max 100000", 16),
        ("400000 100000", 4),
        ("250000 100000", 3),
        ("10000 100000", 1),
        ("6400000 100000", 16),
        ("", 16),
        ("100000 0", 16),
    ],
)
def test_a_quota_of_version_2_is_rounded_up_and_never_adds_cores(cores, quota, expected):
    assert cores("0::/a/b\n", [V2], {"unified/a/b/cpu.max": quota}) == expected


def test_the_smallest_quota_among_the_ancestors_counts_and_that_of_a_sibling_does_not(cores):
    quotas = {"a/b": 8, "a": 5, "a/c": 1}
    files = {f"unified/{path}/cpu.max": f"{each}000 1000" for path, each in quotas.items()}
    assert cores("0::/a/b\n", [V2], files) == 5


@pytest.mark.parametrize(("quota", "expected"), [(600_000, 6), (-1, 16)])
def test_a_quota_of_version_1_counts_beside_an_empty_hierarchy_of_version_2(
    cores, quota, expected
):
    files = {"cpu/a/cpu.cfs_quota_us": quota, "cpu/a/cpu.cfs_period_us": 100_000}
    assert cores("3:cpuset:/\n2:cpu,cpuacct:/a\n0::/\n", [V2, CPUSET, V1], files) == expected


def test_a_container_finds_its_cgroup_at_the_top_of_the_mount(cores):
    files = {"cpu/cpu.cfs_quota_us": 300_000, "cpu/cpu.cfs_period_us": 100_000}
    assert cores("2:cpu,cpuacct:/docker/abc\n", [V1], files, root="/docker/abc") == 3


def test_a_mount_of_another_cgroup_does_not_count(cores):
    assert cores("0::/ours\n", [V2], {"unified/cpu.max": "1 1"}, root="/theirs") == 16


def test_without_readable_cgroups_the_affinity_decides(cores, tmp_path):
    assert usable_cores(tmp_path / "missing") == 16
    assert cores("nonsense\n", [V2], {}) == 16
