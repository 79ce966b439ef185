"""The benchmarks' network of hosts on this machine, for tests."""

from benchmarks.distant import namespaces
from benchmarks.distant.namespaces import CLIENT, address

from quarkparsec.errors import Unavailable
from tests.needs import ROOT_USER

__all__ = ["CLIENT", "Network", "address"]


class Network(namespaces.Network):
    """Skips the test where namespaces aren't allowed."""

    def __enter__(self):
        try:
            return super().__enter__()
        except Unavailable as error:
            ROOT_USER.skip(error)
