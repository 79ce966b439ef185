"""Settings for all tests."""

import os

import hypothesis

from cluster.open_files import allow_open_files

allow_open_files()  # attackers hold thousands of connections
os.environ.setdefault("ETH_HASH_BACKEND", "pysha3")

hypothesis.settings.register_profile("ci", max_examples=200, deadline=None)
hypothesis.settings.register_profile("deep", max_examples=20_000, deadline=None)
hypothesis.settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "ci"))
