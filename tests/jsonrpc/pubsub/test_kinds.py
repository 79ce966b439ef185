"""Ids of subscriptions and filters."""

import pytest

from quarkparsec.jsonrpc.pubsub.kinds import new_id


@pytest.mark.parametrize(
    ("entropy", "expected"),
    [
        (b"\xab" * 32, "0x" + "ab" * 16),
        (b"\x00\x0a" + bytes(30), "0xa" + "00" * 14),
        (bytes(32), "0x0"),
    ],
)
def test_an_id_stays_the_same_if_a_client_reads_it_as_a_number(
    entropy: bytes, expected: str
) -> None:
    assert new_id(entropy) == expected == hex(int(expected, 16))
