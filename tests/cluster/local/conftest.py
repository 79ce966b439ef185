"""Port reservations that end with their test."""

from collections.abc import Iterator

import pytest

from cluster.local.directory.ports import PortReservations


@pytest.fixture
def reserved() -> Iterator[PortReservations]:
    with PortReservations() as ports:
        yield ports
