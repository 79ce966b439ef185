"""The client is the rightmost hop that isn't a trusted proxy."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.policy import TrustedProxies, parse_proxies

PROXIES = parse_proxies(["127.0.0.1", "10.0.0.0/24", "fd00::/8"])


@pytest.mark.parametrize(
    ("header", "client"),
    [
        ("192.0.2.1", "192.0.2.1"),
        ("192.0.2.9, 192.0.2.1", "192.0.2.1"),
        ("192.0.2.9,192.0.2.1 , 10.0.0.3,\tfd00::1", "192.0.2.1"),
        ("10.0.0.4, 10.0.0.3", "10.0.0.4"),
        ("192.0.2.1:4711", "192.0.2.1"),
        ("[2001:DB8::1]:4711", "2001:db8::1"),
        ("2001:db8::1%eth0", "2001:db8::1"),
        ("192.0.2.1, ::ffff:10.0.0.3", "192.0.2.1"),
        ("192.0.2.1, unknown, 10.0.0.3", "10.0.0.3"),
        ("192.0.2.1, unknown", None),
        ("192.0.2.1,", None),
        ("192.0.2.256", None),
        ("[]", None),
        ("", None),
    ],
)
def test_the_client_in_a_header(header: str, client: str | None) -> None:
    assert PROXIES.client_in(header) == client


@given(st.text())
def test_what_a_client_sends_before_its_own_address_changes_nothing(forged: str) -> None:
    assert PROXIES.client_in(f"{forged}, 192.0.2.1") == "192.0.2.1"


def test_only_listed_peers_are_trusted() -> None:
    assert all(map(PROXIES.trusts, ("127.0.0.1", "::ffff:127.0.0.1", "10.0.0.255", "fd12::1")))
    assert not any(map(PROXIES.trusts, ("127.0.0.2", "10.0.1.0", "::1", "")))
    assert not TrustedProxies().trusts("127.0.0.1")


@pytest.mark.parametrize("text", ["localhost", "*", "10.0.0.1/24", "10.0.0.0/33"])
def test_a_proxy_is_an_address_or_a_network(text: str) -> None:
    with pytest.raises(InvalidInput, match="an address or a network"):
        parse_proxies([text])
