"""The environment variables that choose how much the tests run. docs/testing.md lists them."""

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


IS_QUICK = setting("TIER") == "quick"
"""Whether only the quick tier runs (tests/tiers.py)."""

PART = setting("PART")
"""The only part of the tier that runs (tests/tiers.py), or None for both."""


def amount(name, usual, *, quick=None):
    """The number in a variable. Without one it is `usual`, or `quick` in the quick tier."""
    default = quick if IS_QUICK and quick is not None else usual
    text = setting(name) or str(default)
    if not text.isdecimal():
        raise ValueError(f"{PREFIX}{name} must be a whole number, not {text!r}")
    return int(text)
