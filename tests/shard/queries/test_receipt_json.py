"""A receipt finds the target of every type of transaction."""

from quarkparsec.chain.transaction import _TYPED_FIELDS, decode_transaction
from quarkparsec.shard.queries.receipt_json import target_in
from tests.jsonrpc.accounts import sign
from tests.simulation.wallet import Wallet


def test_the_target_is_that_of_the_decoded_transaction():
    wallet, to = Wallet("sender"), b"t" * 20
    kinds = {}, {"gasPrice": 1}, {"gasPrice": 1, "accessList": [], "type": 1}
    signed = [
        decode_transaction(sign(to=target, **kind)) for kind in kinds for target in (to, None)
    ]
    signed.append(wallet.sign(0, to, authorizations=(wallet.authorize(to, 1),)))
    signed.append(wallet.sign_native(0, 1, to, 2, 3, 21_000))
    assert {transaction.type for transaction in signed} == {0, *_TYPED_FIELDS}
    for transaction in signed:
        assert target_in(transaction.raw) == transaction.to
