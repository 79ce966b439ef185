"""A slave keeps a bounded number of pointers to transactions."""

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.gateway import pointers
from quarkparsec.jsonrpc.gateway.pointers import PointerStore, encode_pointer
from quarkparsec.types import ShardKey


def test_the_latest_pointers_are_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pointers, "POINTERS_MAX", 10)
    store, hashes = PointerStore(), [keccak(b"%d" % each) for each in range(30)]
    last = ShardKey(2**32 - 1)
    store.keep(
        0, b"".join(encode_pointer(one, ShardKey(at), last) for at, one in enumerate(hashes))
    )
    assert store.keys_of(hashes[-1]) == (29, last)
    assert store.keys_of(hashes[0]) == ()


def test_a_pointer_that_nobody_asks_for_goes_after_two_periods() -> None:
    store, hashes = PointerStore(), [keccak(b"%d" % each) for each in range(3)]
    for period, one in enumerate(hashes):
        store.keep(period * pointers.POINTERS_MS, encode_pointer(one, 1, 2))
    assert [store.keys_of(one) for one in hashes] == [(), (1, 2), (1, 2)]


def test_a_part_of_a_pointer_is_refused() -> None:
    with pytest.raises(InvalidInput):
        PointerStore().keep(0, bytes(17))
