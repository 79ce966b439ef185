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
from tests import needs, tiers
from tests.settings import IS_QUICK, PART, setting

# A shell's background job ignores Ctrl-C, and the processes that tests interrupt would inherit that.
signal.signal(signal.SIGINT, signal.default_int_handler)
os.environ["QUARKPARSEC_CORES"] = "2"  # new clusters have the same processes on every machine
# The tests start hundreds of processes. Without bytecode, each would compile the whole project again.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
if find_spec("sha3"):  # py-evm and trie would hash with pycryptodome, which is seven times slower
    os.environ.setdefault("ETH_HASH_BACKEND", "pysha3")
start_engine()
allow_open_files()  # attackers hold thousands of connections

# Only the deep profile tries new examples in each run, so that no other run can fail by chance.
UNHURRIED = {"deadline": None, "suppress_health_check": [hypothesis.HealthCheck.too_slow]}
hypothesis.settings.register_profile("quick", max_examples=20, derandomize=True, **UNHURRIED)
hypothesis.settings.register_profile("ci", max_examples=200, derandomize=True, **UNHURRIED)
hypothesis.settings.register_profile("deep", max_examples=20_000, **UNHURRIED)
hypothesis.settings.load_profile(setting("HYPOTHESIS_PROFILE") or ("quick" if IS_QUICK else "ci"))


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
    if not collection_path.match("test_*.py"):
        return None
    if IS_QUICK and not tiers.has_quick_tests(collection_path):
        return True
    if PART and tiers.part_of(collection_path) != PART:
        return True
    return None


def pytest_itemcollected(item):
    """Give a test its folders' markers, and `quick` if it is in that tier, so that `-m` can select by them."""
    for name in tiers.markers_of_folder(item.path.parent):
        item.add_marker(name)
    if tiers.is_quick({marker.name for marker in item.iter_markers()}):
        item.add_marker("quick")


@pytest.hookimpl(trylast=True)  # after the shuffling
def pytest_collection_modifyitems(items):
    if PART:  # a file on the command line is collected in any case
        items[:] = [item for item in items if tiers.part_of(item.path) == PART]
    if IS_QUICK:
        items[:] = [item for item in items if item.get_closest_marker("quick")]
    groups = {}
    for item in items:
        group = item.path.parent if item.get_closest_marker("together") else item
        groups.setdefault(group, []).append(item)
    items[:] = chain.from_iterable(groups.values())


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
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
