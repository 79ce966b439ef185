"""Where a development chain may listen."""

import pytest

from cluster.gateway.process import check_private
from quarkparsec.errors import InvalidInput


@pytest.mark.parametrize("host", ["0.0.0.0", "::", "192.168.1.5", "example.org", ""])  # noqa: S104 - refused
def test_a_development_chain_is_not_offered_to_other_machines(host: str) -> None:
    with pytest.raises(InvalidInput, match="can't listen on"):
        check_private(host)


@pytest.mark.parametrize("host", ["127.0.0.1", "127.9.9.9", "::1", "localhost"])
def test_a_gateway_listens_on_this_machine(host: str) -> None:
    check_private(host)


def test_only_the_value_1_lifts_the_check_and_a_warning_remains(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("QUARKPARSEC_OPEN_DEV", "0")
    with pytest.raises(InvalidInput, match="can't listen on"):
        check_private("192.168.1.5")
    monkeypatch.setenv("QUARKPARSEC_OPEN_DEV", "1")
    check_private("192.168.1.5")
    assert "whoever can reach it may change it" in caplog.text
