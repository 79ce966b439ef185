"""The arguments of `scripts/test` choose a tier, or are left to pytest."""

import shlex

import pytest

from tests.tiers.arguments import read_run


@pytest.mark.parametrize(
    ("arguments", "tier"),
    [
        ("", "quick"),
        ("--lowest -x", "quick"),
        ("--part=waiting", "quick"),
        ("--gate", "gate"),
        ("--part=faults -x", "faults"),
        ("--all", None),
        ("--all --part=computing -k 'a or b'", None),
    ],
)
def test_the_command_that_repeats_an_order_runs_the_same_tier_with_the_same_seed(arguments, tier):
    run = read_run(shlex.split(arguments))
    program, *again = shlex.split(run.command)
    assert (program, read_run(again), run.tier) == ("scripts/test", run, tier)


def test_tests_that_are_named_without_a_tier_are_left_to_pytest():
    assert read_run(["tests/trie", "--random-order-seed=7"]) is None


def test_only_the_release_tier_has_named_parts(capsys):
    with pytest.raises(SystemExit):
        read_run(["--gate", "--part=faults"])
    assert "leave out --gate" in capsys.readouterr().err
