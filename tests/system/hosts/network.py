"""The benchmarks' network of hosts on this machine, for tests."""

import shutil
from contextlib import contextmanager

import pytest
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

    @contextmanager
    def lossy(self, host):
        """Drop a fifth of the packets between a host and the others. The caller's own all arrive."""
        if shutil.which("nft") is None:
            pytest.skip("needs nft, which Debian has as nftables")
        nft = "netns", "exec", self._space("router"), "nft"
        sides = ("saddr", "daddr"), ("daddr", "saddr")
        rules = [
            f"ip {own} {address(host)} ip {other} != {address(CLIENT)}" for own, other in sides
        ]
        drops = "".join(f"{each} numgen random mod 5 == 0 drop; " for each in rules)
        self._ip(
            *nft,
            f"table ip loss {{ chain drops {{ type filter hook forward priority 0; {drops}}}; }}",
        )
        try:
            yield
        finally:
            self._ip(*nft, "delete table ip loss")
