"""Settings for all tests."""

import gc
import os
import signal
from importlib.util import find_spec
from itertools import chain

import hypothesis
import pytest

from cluster.disk.open_files import allow_open_files
from cluster.runtime.engine import start_engine
from tests import needs
from tests.settings import by_tier, setting
from tests.tiers import TESTS, gate, markers
from tests.tiers.costs import cpu_s
from tests.tiers.selection import Selection

SELECTION = Selection.of_environment()
CPU_AT_START = pytest.StashKey[float]()

# A shell's background job ignores Ctrl-C, and the processes that tests interrupt would inherit that.
signal.signal(signal.SIGINT, signal.default_int_handler)
os.environ["QUARKPARSEC_CORES"] = "2"  # new clusters have the same processes on every machine
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"  # boto3 would ask that address for credentials
# The tests start hundreds of processes. Without bytecode, each would compile the whole project again.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
if find_spec("sha3"):  # py-evm and trie would hash with pycryptodome, which is seven times slower
    os.environ.setdefault("ETH_HASH_BACKEND", "pysha3")
start_engine()
allow_open_files()  # attackers hold thousands of connections

# Only the deep profile tries new examples in each run, so that no other run can fail by chance.
UNHURRIED = {"deadline": None, "suppress_health_check": [hypothesis.HealthCheck.too_slow]}
hypothesis.settings.register_profile("quick", max_examples=20, derandomize=True, **UNHURRIED)
hypothesis.settings.register_profile("gate", max_examples=50, derandomize=True, **UNHURRIED)
hypothesis.settings.register_profile("ci", max_examples=200, derandomize=True, **UNHURRIED)
hypothesis.settings.register_profile("deep", max_examples=20_000, **UNHURRIED)
hypothesis.settings.load_profile(
    setting("HYPOTHESIS_PROFILE") or by_tier("ci", quick="quick", gate="gate")
)


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """The collected modules and tests live until the end, so the garbage collector needn't search them."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.enable()


def pytest_ignore_collect(collection_path):
    if collection_path.match("test_*.py") and not SELECTION.has_file(collection_path):
        return True
    return None


def pytest_itemcollected(item):
    """Give a test its folders' markers, and `quick` if it is in that tier, so that `-m` can select by them."""
    for name in markers.markers_of_folder(item.path.parent):
        item.add_marker(name)
    if markers.is_quick(_markers_of(item)):
        item.add_marker("quick")


@pytest.hookimpl(trylast=True)  # after the shuffling
def pytest_collection_modifyitems(config, items):
    if SELECTION.tier == "gate" and not (config.option.keyword or config.option.markexpr):
        _check_gate_list(items)
    # A file on the command line is collected in any case.
    files = set(filter(SELECTION.has_file, {item.path for item in items}))
    items[:] = [
        item
        for item in items
        if item.path in files and SELECTION.has_test(item.path, item.name, _markers_of(item))
    ]
    groups = {}
    for item in items:
        group = item.path.parent if item.get_closest_marker("together") else item
        groups.setdefault(group, []).append(item)
    items[:] = chain.from_iterable(groups.values())


def _markers_of(item):
    return {marker.name for marker in item.iter_markers()}


def _check_gate_list(items):
    """A renamed test must not drop out of the gate unnoticed."""
    for name, piece in gate.LISTED:
        path = TESTS / name
        tests = [item.name for item in items if item.path == path]
        if tests and not any(piece in test for test in tests):
            raise pytest.UsageError(
                f"tests/tiers/gate.txt: no test in {name} has {piece} in its name"
            )


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    item.stash[CPU_AT_START] = cpu_s()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    if call.when == "teardown" and CPU_AT_START in item.stash:
        seconds = round(cpu_s() - item.stash[CPU_AT_START], 3)
        item.user_properties.append((f"CPU seconds in {item.nodeid.partition('::')[0]}", seconds))
    return _without_skip((yield))


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report():
    return _without_skip((yield))


def _without_skip(report):
    """With QUARKPARSEC_SKIPS=fail, a test that lacks a program or a file fails, unless tests/needs.py excuses it."""
    if report.skipped and setting("SKIPS") == "fail" and not hasattr(report, "wasxfail"):
        reason = report.longrepr[2]
        if not needs.excuse(reason, report.fspath):
            report.outcome, report.longrepr = "failed", f"this test must run. {reason}"
    return report
