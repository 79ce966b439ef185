"""The summary of a genesis file's accounts. The accounts themselves are only read when they are needed."""

from typing import Any

from quarkparsec.chain.genesis import Alloc, digest_of, sum_up
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import Recipient, ShardKey, Slot

USER, CONTRACT = Recipient(b"\x11" * 20), Recipient(b"\x22" * 20)
SLOT = Slot(bytes(32))
ENTRIES = {
    USER: GenesisEntry(ShardKey(1), 0, 5, b"", {}),
    CONTRACT: GenesisEntry(ShardKey(6), 1, 2, b"\x00", {SLOT: 7}),
}


def test_accounts_come_to_their_money_and_the_places_of_contracts() -> None:
    summary = sum_up(ENTRIES).summary
    assert summary.supply == 7
    assert summary.contracts == {CONTRACT: 6}


def test_the_digest_covers_every_field_and_no_order() -> None:
    assert digest_of(dict(reversed(ENTRIES.items()))) == digest_of(ENTRIES)
    changes: dict[str, Any] = {
        "shard_key": 9,
        "nonce": 9,
        "balance": 9,
        "code": b"\x01",
        "storage": {SLOT: 8},
    }
    digests = {
        digest_of(ENTRIES | {CONTRACT: ENTRIES[CONTRACT]._replace(**{field: value})})
        for field, value in changes.items()
    }
    assert len(digests | {digest_of(ENTRIES)}) == len(changes) + 1


def test_accounts_are_read_once_and_not_before_somebody_asks() -> None:
    readings = []

    def read() -> dict[Recipient, GenesisEntry]:
        readings.append("one")
        return ENTRIES

    alloc = Alloc(sum_up(ENTRIES).summary, read)
    assert alloc.summary.supply == 7
    assert not readings
    assert alloc.entries is alloc.entries
    assert readings == ["one"]
