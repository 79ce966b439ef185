"""Every query and every answer arrives unchanged."""

from typing import Any

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.shard.queries.accounts import ReadAccount, ReadPendingNonce, ReadStorage
from quarkparsec.shard.queries.blocks import ReadSize, ReadTransaction
from quarkparsec.shard.queries.query import Query
from quarkparsec.shard.queries.table import (
    QUERIES,
    decode_query,
    encode_query,
    encode_response,
    read_response,
)
from quarkparsec.types import Address, Epoch, Fingerprint, Recipient, ShardId, ShardKey, Slot

BOB = Recipient(b"b" * 20)
KEY = ShardKey(2**32 - 1)


def concrete(kind: type[Any]) -> set[type[Any]]:
    """The descendants of a class that can be answered."""
    found = {one for child in kind.__subclasses__() for one in concrete(child)}
    return found if getattr(kind.handle, "__isabstractmethod__", False) else {kind, *found}


def test_every_query_is_in_the_table() -> None:
    """A query that only goes to another shard is sent with the tag of the one that it extends."""
    tags = [{each.__struct_config__.tag for each in some} for some in (concrete(Query), QUERIES)]
    assert tags[0] == tags[1]


@pytest.mark.parametrize(
    "query",
    [
        ReadAccount(BOB, Epoch(7), key=KEY),
        ReadStorage(BOB, Epoch(7), (Slot(b"s" * 32),)),
        ReadTransaction(ShardId(3), Fingerprint(Epoch(7), 2, 2**64 - 1)),
    ],
)
def test_a_query_arrives_as_it_was_sent(query: Query[Any, Any]) -> None:
    assert decode_query(encode_query(query)) == query


def test_a_query_keeps_the_key_that_it_names() -> None:
    assert ReadPendingNonce(BOB).under(KEY).place == Address(BOB, KEY)
    named = ReadPendingNonce(BOB, key=ShardKey(1))
    assert named.under(KEY).place == Address(BOB, ShardKey(1))
    assert ReadPendingNonce(BOB).place == BOB
    assert ReadSize(ShardId(3)).under(KEY).place == 3


class Large:
    """The part of a shard that `ReadSize` needs."""

    def size_bytes(self) -> int:
        return 2**40


def test_an_answer_must_be_of_the_kind_that_the_query_says() -> None:
    shard: Any = Large()
    encoded = encode_response(ReadSize(ShardId(0)), shard)
    assert read_response(ReadSize(ShardId(0)), encoded) == 2**40
    for broken in (encoded[:-1], b"", b"\xc0"):
        with pytest.raises(InvalidInput, match="a malformed answer"):
            read_response(ReadSize(ShardId(0)), broken)
        with pytest.raises(InvalidInput, match="a malformed query"):
            decode_query(broken)
