"""The two readers of HTTP requests."""

import pytest

from cluster.gateway.port.http_server import HttpServer


@pytest.fixture(params=["with plain requests", "with aiohttp alone"])
def either_reader(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Every rule holds, whichever of the two reads a request."""
    if request.param == "with aiohttp alone":
        monkeypatch.setattr(HttpServer, "recognise", lambda *_: None)
