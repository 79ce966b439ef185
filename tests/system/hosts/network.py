"""The benchmarks' network of hosts on this machine, for tests."""

import pytest
from benchmarks.distant import namespaces
from benchmarks.distant.namespaces import CLIENT, address

from quarkparsec.errors import Unavailable

__all__ = ["CLIENT", "Network", "address"]


class Network(namespaces.Network):
    """Skips the test where namespaces aren't allowed."""

    def __enter__(self):
        try:
            return super().__enter__()
        except Unavailable as error:
            pytest.skip(str(error))
