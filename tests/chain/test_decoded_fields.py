"""A decoded transaction arrives in another process as it was."""

import pytest
from msgspec import msgpack

from quarkparsec.chain.chain_ids import key_chain_id
from quarkparsec.chain.decoded_fields import fields_of, transaction_of
from quarkparsec.chain.signer import Unsigned, sign_dynamic_fee
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.types import Recipient, ShardKey, Slot
from quarkparsec.wire.queries import DecodedFields
from tests.chain import signed

SECRET, TO = b"k" * 32, Recipient(b"t" * 20)
USUAL = Unsigned(signed.CHAIN_ID, 0, 1, 2, 21_000, TO, 3)
UNUSUAL = {
    "a creation": USUAL._replace(to=None, data=b"code" * 10_000),
    "an access list": USUAL._replace(access_list=((TO, (Slot(b"s" * 32),)), (TO, ()))),
    "data that is in an earlier field, too": USUAL._replace(data=b"tt"),
    "the largest nonce and gas": USUAL._replace(nonce=2**64 - 2, gas_limit=2**64 - 1),
    "the largest value": USUAL._replace(value=2**256 - 1, gas_limit=0),
    "the largest fees": Unsigned(2**64 - 1, 0, 2**256 - 1, 2**256 - 1, 1, TO, 0),
    "a shard key": USUAL._replace(chain_id=key_chain_id(signed.CHAIN_ID, ShardKey(7))),
}
RAWS = {name: sign_dynamic_fee(each, SECRET) for name, each in UNUSUAL.items()} | {
    "legacy": signed.sign_legacy(),
    "type 1": signed.sign_access_list(),
    "authorizations": signed.sign_set_code(),
    "native": signed.sign_native(),
}


@pytest.mark.parametrize("raw", RAWS.values(), ids=RAWS)
def test_a_transaction_is_the_same_with_its_fields_and_without_them(raw: bytes) -> None:
    sent = decode_transaction(raw, cluster=signed.CHAIN_ID)
    fields = msgpack.decode(msgpack.encode(fields_of(sent)), type=DecodedFields)
    assert transaction_of(raw, sent.sender, fields, signed.CHAIN_ID) == sent
    assert transaction_of(raw, sent.sender, None, signed.CHAIN_ID) == sent


def test_the_data_of_a_transaction_is_not_sent_twice() -> None:
    sent = decode_transaction(RAWS["a creation"], cluster=signed.CHAIN_ID)
    assert len(msgpack.encode(fields_of(sent))) < 300
