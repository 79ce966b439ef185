"""Decodes many signed transactions in one call of a kernel (`usual_transactions`), without the interpreter's lock."""

from collections.abc import Sequence

from msgspec import msgpack

from quarkparsec.chain.transaction import Transaction
from quarkparsec.chain.usual_transactions import TRANSACTION_OVERHEAD_BYTES, UsualTransactions
from quarkparsec.crypto.secp256k1 import recovery_functions
from quarkparsec.kernels.running import borrowed, has_machine_code, unpacked

_CHAIN_ID_MAX = 2**54
_number = int.from_bytes


def decode_usual(raws: Sequence[bytes], chain_id: int) -> list[Transaction | None]:
    """Decode the common kinds of transactions in `raws` in machine code. `chain_id` is the cluster's.

    Each result equals that of `decode_transaction`, or is None if the caller must fall back to that function.
    """
    # As plain Python, the kernel would be much slower than `decode_transaction`.
    functions = recovery_functions() if has_machine_code(UsualTransactions) else None
    if functions is None or not 0 < chain_id < _CHAIN_ID_MAX:
        return [None] * len(raws)
    packed = msgpack.encode(raws)
    with borrowed(
        UsualTransactions, len(packed) + TRANSACTION_OVERHEAD_BYTES * (1 + len(raws))
    ) as kernel:
        kernel.context = functions.context
        kernel.parse.link(functions.parse)
        kernel.recover.link(functions.recover)
        kernel.serialize.link(functions.serialize)
        kernel.decode(packed, chain_id)
        results = unpacked(kernel.results)
    transactions: list[Transaction | None] = []
    for raw, fields in zip(raws, results, strict=True):
        if fields is not None:
            kind, nonce, tip, fee_cap, gas, to, value, data, parity, r, s, sender, digest = fields
            call = nonce, tip, fee_cap, gas, to, _number(value), data, (), ()
            signature = parity, _number(r), _number(s)
            transactions.append(
                Transaction(kind, chain_id, *call, *signature, sender, digest, raw)
            )
        else:
            transactions.append(None)
    return transactions
