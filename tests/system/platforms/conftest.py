"""The test on ARM is slow and downloads a system, so it is only collected on request."""

from tests.settings import setting

collect_ignore = [] if setting("ARM") else ["test_arm.py"]
