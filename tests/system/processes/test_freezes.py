"""The honest payers name a node that freezes, although it makes no blocks meanwhile that could pass over them."""

import shutil

import pytest

from tests.patience import wait_for
from tests.system.followers.clusters import launcher_of
from tests.system.processes.freezes import BLOCKED_S_MAX, COMPUTING_S_MAX, Watch
from tests.system.processes.payers import Payers
from tests.system.processes.running_cluster import ROOT, RunningCluster
from tests.system.processes.web3_wallets import CAROL

pytestmark = pytest.mark.processes

FREEZE = """
def build_root_block(*arguments, sound=build_root_block, **options):
    import os, time
    while os.path.exists({folder!r} + "/computes"):
        pass
    while os.path.exists({folder!r} + "/is blocked"):
        time.sleep(0.1)
    return sound(*arguments, **options)
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """A cluster whose master freezes while a file beside its data directory says so."""
    folder = tmp_path_factory.mktemp("freezing")
    for name in ("cluster", "quarkparsec", "genesis"):
        shutil.copytree(ROOT / name, folder / "code" / name)
    with (folder / "code/quarkparsec/root/blocks.py").open("a") as module:
        module.write(FREEZE.format(folder=str(folder)))
    with RunningCluster(folder / "data", installed=launcher_of(folder / "code")) as running:
        yield running


@pytest.mark.parametrize(("who", "how"), [("master-0", "computes"), ("the node", "is blocked")])
def test_a_planted_freeze_is_named(cluster, who, how):
    switch = cluster.data_dir.parent / how
    with Payers(cluster, CAROL) as payers, Watch(cluster.data_dir) as watch:
        switch.touch()
        try:
            with watch.waiting("the test", COMPUTING_S_MAX + 1, BLOCKED_S_MAX + 2) as wait:
                wait_for(lambda: wait.freeze, "the freeze goes unnoticed")
        finally:
            switch.unlink()
    with pytest.raises(AssertionError, match=f"{who} {how} for more than .* while a payment"):
        payers.check()
