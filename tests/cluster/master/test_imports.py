"""A master, with its gateway, starts without what only slaves need."""

import subprocess
import sys


def test_a_master_does_not_load_the_evm():
    code = "import sys, cluster.master.process; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", code], text=True).split()
    assert "cluster.gateway.process" in loaded
    assert "quarkparsec.runners.evm.forks" not in loaded
