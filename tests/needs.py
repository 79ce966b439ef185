"""What some tests need, and a machine may be unable to get. A test that lacks one is skipped with its `reason`.

With QUARKPARSEC_SKIPS=fail, every skip fails, except for the needs whose names are in QUARKPARSEC_WITHOUT. Then the
test's file is noted in the file QUARKPARSEC_LEFT_OUT, from which `.ci/run` writes its last lines.
"""

import shutil
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.settings import setting


class Need(NamedTuple):
    name: str
    reason: str
    """What it is, and how to get it."""

    def unless(self, is_there):
        """A marker that skips its tests unless the need is met."""
        return pytest.mark.skipif(not is_there, reason=self.reason)

    def skip(self, cause=None):
        pytest.skip(f"{self.reason} ({cause})" if cause else self.reason)

    def note_left_out(self, file):
        if notes := setting("LEFT_OUT"):
            with Path(notes).open("a") as noted:
                noted.write(f"{self.reason}\t{file}\n")


ETHEREUM_TESTS = Need(
    "ethereum-tests",
    "needs Ethereum's test vectors: clone ethereum/tests from GitHub, and set QUARKPARSEC_ETHEREUM_TESTS to its path",
)
EXECUTION_APIS = Need(
    "execution-apis",
    "needs Ethereum's JSON-RPC schemas and recorded answers: clone ethereum/execution-apis from GitHub, "
    "and set QUARKPARSEC_EXECUTION_APIS to its path",
)
HISTORY = Need(
    "history", "needs earlier releases: install git, and run in a clone with the whole history"
)
ORACLES = Need(
    "oracles",
    "needs revm and Ethereum's specification, which scripts/test installs outside the quick tier: "
    "put python3.12 or python3.11 on the PATH, or install micromamba for .ci/run",
)
ROOT_USER = Need(
    "root", "needs mounts and network namespaces: run as root, and give a container --privileged"
)
SEAWEEDFS = Need(
    "seaweedfs",
    "needs an S3 server: put weed of SeaweedFS on the PATH, or install micromamba for .ci/run",
)
NEEDS = (ETHEREUM_TESTS, EXECUTION_APIS, HISTORY, ORACLES, ROOT_USER, SEAWEEDFS)


def skip_without_etcd():
    """`.ci/run` installs etcd, so this is no `Need`."""
    if shutil.which("etcd") is None:
        pytest.skip("needs etcd, which Debian has as etcd-server")


def skip_without_age():
    """`.ci/run` installs age, so this is no `Need`."""
    if shutil.which("age") is None:
        pytest.skip("needs the command age, which Debian has under that name")


def excuse(reason, file):
    """Whether the run may go without what a skip names. If so, its file is noted as left out."""
    excused = (setting("WITHOUT") or "").split()
    need = next((each for each in NEEDS if each.name in excused and each.reason in reason), None)
    if need:
        need.note_left_out(file)
    return need is not None
