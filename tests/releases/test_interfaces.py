"""Programs keep working: today's product has every command, flag, method, field and metric of each release."""

import pytest

from tests.releases.make_interface import INTERFACE, RELEASES, interface_of, read_list
from tests.system.processes.running_cluster import ROOT

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module", autouse=True)
def stored_ports():
    """Reserve no ports. These tests open no stored chain, so they needn't wait for those that do."""


@pytest.fixture(scope="module")
def today():
    return interface_of(ROOT)


def required(lines):
    return {line for line in lines if line.startswith("required ")}


@pytest.mark.parametrize("release", RELEASES)
def test_nothing_of_a_release_is_renamed_or_removed(today, release):
    then = read_list(release, INTERFACE)
    assert sorted(then - required(then) - today) == []


@pytest.mark.parametrize("release", RELEASES)
def test_no_command_of_a_release_requires_more_than_it_did(today, release):
    then = read_list(release, INTERFACE)
    added = required(today) - then
    commands = {line: line.replace("required", "command", 1).partition(":")[0] for line in added}
    assert sorted(line for line, command in commands.items() if command in then) == []
