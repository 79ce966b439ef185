"""One development chain of four shards for each file. What a test does is taken back after it."""

import pytest

from cluster.testing import start_chain


@pytest.fixture(scope="module")
def running():
    with start_chain(shards=4) as chain:
        yield chain


@pytest.fixture
def chain(running):
    with running.isolated():
        yield running
