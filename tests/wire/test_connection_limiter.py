"""Which connection is closed when a port is full."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.wire.connection_limiter import ConnectionLimiter, network_of


def test_no_connection_is_closed_while_there_are_limiter() -> None:
    limiter = ConnectionLimiter[str](2)
    assert limiter.admit("a", "home", 1) is None
    assert limiter.admit("b", "home", 2) is None
    limiter.leave("a")
    assert limiter.admit("c", "home", 3) is None
    assert limiter.admit("d", "home", 4) == "b"
    assert len(limiter) == 2


def test_the_network_with_the_most_limiter_loses_one() -> None:
    limiter = ConnectionLimiter[str](4)
    limiter.admit("wallet", "home", 1)
    for number in range(3):
        limiter.admit(f"greedy {number}", "greedy", 10 + number)
    assert limiter.admit("newcomer", "elsewhere", 20) == "greedy 0"
    assert limiter.admit("greedy 3", "greedy", 30) == "greedy 1"


def test_among_equal_networks_the_longest_idle_connection_is_closed() -> None:
    limiter = ConnectionLimiter[str](3)
    for now_ms, name in enumerate(("a", "b", "c")):
        limiter.admit(name, name, now_ms)
    limiter.begin_work("a", 10)
    limiter.end_work("a", 11)
    assert limiter.admit("d", "d", 12) == "b"
    assert limiter.admit("e", "e", 13) == "c"
    assert limiter.admit("f", "f", 14) == "a"


def test_a_busy_connection_is_only_closed_if_its_whole_network_is_busy() -> None:
    limiter = ConnectionLimiter[str](2)
    limiter.admit("a", "home", 1)
    limiter.begin_work("a", 1)
    limiter.admit("b", "home", 2)
    assert limiter.admit("c", "home", 3) == "b"
    limiter.begin_work("c", 4)
    assert limiter.admit("d", "home", 5) == "d"
    assert limiter.admit("e", "elsewhere", 6) == "a"


def test_events_of_a_closed_connection_are_ignored() -> None:
    limiter = ConnectionLimiter[str](1)
    limiter.admit("a", "home", 1)
    assert limiter.admit("b", "home", 2) == "a"
    limiter.begin_work("a", 3)
    limiter.end_work("a", 3)
    limiter.leave("a")
    assert len(limiter) == 1


@given(
    crowd=st.lists(st.tuples(st.sampled_from("ABC"), st.booleans()), max_size=40),
    connections_max=st.integers(1, 8),
)
def test_a_network_with_fewer_limiter_than_others_always_gets_one(
    crowd: list[tuple[str, bool]], connections_max: int
) -> None:
    limiter = ConnectionLimiter[int](connections_max)
    seated: dict[int, str] = {}
    for number, (network, works) in enumerate(crowd):
        counts = [list(seated.values()).count(each) for each in "ABC"]
        leaving = limiter.admit(number, network, number)
        seated[number] = network
        if leaving is not None:
            assert leaving != number or counts["ABC".index(network)] + 1 >= max(counts)
            del seated[leaving]
        if works:
            limiter.begin_work(number, number)
        assert len(limiter) == len(seated) <= connections_max


@pytest.mark.parametrize(
    ("address", "network"),
    [
        ("192.0.2.7", "192.0.2.7"),
        ("::ffff:192.0.2.7", "192.0.2.7"),
        ("2001:db8:1:2:3:4:5:6", "2001:db8:1:2::/64"),
        ("2001:db8:1:2::9", "2001:db8:1:2::/64"),
        ("fe80::1%eth0", "fe80::/64"),
        ("", ""),
    ],
)
def test_all_addresses_of_one_machine_count_as_one_network(address: str, network: str) -> None:
    assert network_of(address) == network
