"""What one run of pytest collects. `scripts/test` says it in variables, which also reach pytest's workers."""

from typing import NamedTuple

from tests.settings import TIER, setting
from tests.tiers import TESTS, gate, name_of
from tests.tiers.markers import has_quick_tests, kind_of
from tests.tiers.release import part_of


class Selection(NamedTuple):
    tier: str | None = None
    """One of "quick", "gate" and the parts of the release tier, or None for all tests."""
    kind: str | None = None
    added: tuple[str, ...] = ()
    """Files that the gate runs whole, because of a change, or because the quick tier has skipped a test."""

    @classmethod
    def of_environment(cls):
        return cls(TIER, setting("KIND"), tuple((setting("ADDED") or "").split()))

    def variables(self):
        return {
            "QUARKPARSEC_TIER": self.tier or "",
            "QUARKPARSEC_KIND": self.kind or "",
            "QUARKPARSEC_ADDED": " ".join(self.added),
        }

    def has_file(self, path):
        """Whether a file is worth collecting."""
        if not path.is_relative_to(TESTS):
            return True
        if self.kind not in (None, kind_of(path)):
            return False
        if self.tier == "quick":
            return has_quick_tests(path)
        if self.tier == "gate":
            return name_of(path) in self.added or gate.has_tests(name_of(path))
        return self.tier in (None, part_of(name_of(path)))

    def has_test(self, path, test, markers):
        """Whether a test runs, of a file that is worth collecting."""
        if self.tier == "gate" and path.is_relative_to(TESTS):
            return name_of(path) in self.added or gate.has_test(name_of(path), test, markers)
        return self.tier != "quick" or "quick" in markers
