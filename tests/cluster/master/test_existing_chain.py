"""What shows that a chain has begun elsewhere."""

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from cluster.configuration.cluster_file import Backup
from cluster.master.existing_chain import why_chain_exists
from cluster.master.used_place import UsedPlace
from tests.cluster.one_loop import make_identity


@pytest.mark.parametrize(
    ("changes", "exists"),
    [
        ({}, True),
        ({"backup": Backup("/mnt/other")}, False),
        ({"backup": Backup("/mnt/used", take_over=1)}, True),
        ({"backup": UNSET}, False),
        ({"follow": ("http://127.0.0.1:1",)}, False),
    ],
)
def test_the_note_counts_for_its_own_place_unless_the_cluster_follows(changes, exists, tmp_path):
    new = make_identity(tmp_path)
    identity = new._replace(config=replace(new.config, backup=Backup("/mnt/used")))
    assert why_chain_exists(identity) is None
    UsedPlace(identity).note()
    changed = identity._replace(config=replace(identity.config, **changes))
    assert (why_chain_exists(changed) is not None) == exists
