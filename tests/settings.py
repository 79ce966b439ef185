"""The environment variables that choose how much the tests run. docs/internals/testing.md lists them."""

import os

PREFIX = "QUARKPARSEC_"

OLD_NAMES = {
    "ETHEREUM_TESTS": "ETHEREUM_TESTS",
    "EXECUTION_APIS": "EXECUTION_APIS",
    "FAULT_ROUNDS": "QP_FAULT_ROUNDS",
    "FAULT_SEED": "QP_FAULT_SEED",
    "HYPOTHESIS_PROFILE": "HYPOTHESIS_PROFILE",
    "LUA_PROGRAMS": "LUA_PROGRAMS",
    "MALFORMED_REQUESTS": "MALFORMED_REQUESTS",
    "ORDERING_SEEDS": "ORDERING_SEEDS",
    "SIMULATION_SEEDS": "SIMULATION_SEEDS",
    "UPGRADES": "QP_UPGRADES",
}
"""The names that releases have used. They still work."""


def setting(name):
    """The value of the variable with this name after the prefix, or None."""
    return os.environ.get(PREFIX + name) or os.environ.get(OLD_NAMES.get(name, "")) or None


TIER = setting("TIER")
"""The tier that runs (tests/tiers/selection.py)."""

IS_QUICK = TIER == "quick"


def by_tier(usual, *, quick=None, gate=None):
    """How much the running tier does. Without a number of its own, the gate does as much as the quick tier."""
    return {"quick": quick, "gate": gate or quick}.get(TIER) or usual


def amount(name, usual, *, quick=None, gate=None):
    """The number in a variable, or else that of the running tier."""
    default = by_tier(usual, quick=quick, gate=gate)
    text = setting(name) or str(default)
    if not text.isdecimal():
        raise ValueError(f"{PREFIX}{name} must be a whole number, not {text!r}")
    return int(text)
