"""The fixtures that pytest finds once the package is installed."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from cluster.testing import Chain, start_chain


@pytest.fixture(scope="session")
def quarkparsec_node() -> Iterator[Chain]:
    """One development chain for all tests. Override this fixture to choose its shards or its genesis file."""
    with start_chain() as chain:
        yield chain


@pytest.fixture
def quarkparsec_chain(quarkparsec_node: Chain) -> Iterator[Chain]:
    """That chain. What the test does is taken back after it."""
    with quarkparsec_node.isolated() as chain:
        yield chain
