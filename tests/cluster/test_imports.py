"""Processes and commands start without the code that only others need."""

import subprocess
import sys

import pytest

EVM, SHARD = "quarkparsec.runners.evm.forks", "quarkparsec.shard.machine"
METHODS, AUDIT = "quarkparsec.jsonrpc.node", "quarkparsec.maintenance.audit.auditor"


def loaded_by(module):
    code = f"import sys, {module}; print(*sys.modules)"
    return set(subprocess.check_output([sys.executable, "-c", code], text=True).split())


@pytest.mark.slow
def test_a_master_loads_neither_the_evm_nor_a_gateway():
    assert loaded_by("cluster.master.process") & {EVM, METHODS, "cluster.gateway.process"} == set()


@pytest.mark.slow
def test_a_gateway_starts_without_the_evm():
    loaded = loaded_by("cluster.gateway.process")
    assert METHODS in loaded
    assert EVM not in loaded


@pytest.mark.slow
@pytest.mark.parametrize(
    "module", ["cluster.__main__", "cluster.local.launcher", "cluster.commands.operating.status"]
)
def test_what_only_starts_or_asks_a_cluster_loads_neither_its_machines_nor_its_methods(module):
    assert loaded_by(module) & {EVM, SHARD, METHODS, AUDIT, "eth_keyfile"} == set()
