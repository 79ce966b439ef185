"""The fixtures that pytest finds once the package is installed.

pytest imports this module in every run, so it loads nothing of the node until a test asks for a chain. It is
installed outside of the package `cluster`, because a user's project may have a module of that name.
"""

from __future__ import (
    annotations,  # or `inspect.signature` would fail on the names that only mypy imports
)

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

from . import find_name_clash

if TYPE_CHECKING:
    from cluster.testing import Chain


@pytest.fixture(scope="session")
def quarkparsec_node() -> Iterator[Chain]:
    """One development chain for all tests. Override this fixture to choose its shards or its genesis file."""
    if clash := find_name_clash():
        pytest.fail(clash, pytrace=False)
    from cluster.testing import start_chain

    with start_chain() as chain:
        yield chain


@pytest.fixture
def quarkparsec_chain(quarkparsec_node: Chain) -> Iterator[Chain]:
    """The session's development chain. What a test does to it is taken back afterwards."""
    with quarkparsec_node.isolated() as chain:
        yield chain
