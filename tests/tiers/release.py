"""The release tier has every test, with all its seeds. Its parts run alone, each within half an hour."""

from tests.tiers import TESTS
from tests.tiers.markers import has_tests_with_processes

PARTS = {
    "simulation": ("simulation/",),
    "processes": ("system/processes/",),
    "faults": ("system/faults/", "system/attacks/", "system/sequences/", "system/backups/"),
    "networks": ("system/hosts/", "system/followers/"),
    "clients": ("system/clients/", "conformance/"),
    "releases": ("releases/",),
    "platforms": ("system/platforms/",),
    "scripts": ("scripts/",),
    "modules": ("",),
}
"""The folders of each part. A file belongs to the first part that has it, so the last one has all the rest."""

PART_CPU_S = 2_400
"""The budget of a part. It has two cores, but its clusters also wait, and CI installs first."""


def part_of(name):
    """The part that has a file."""
    return next(part for part, folders in PARTS.items() if name.startswith(folders))


def is_module_without_processes(name):
    """Whether a file is in the part "modules", and none of its tests starts processes."""
    return part_of(name) == "modules" and not has_tests_with_processes(TESTS / name)
