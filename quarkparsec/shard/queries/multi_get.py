"""A multi-get: all the small reads that a gateway has for one shard at one moment, in one message.

The first byte of a key says what is wanted:

| key | value |
|---|---|
| ACCOUNT ‖ recipient | the shard's encoded entry after the epoch; b"" if it has none |
| STORAGE ‖ recipient ‖ slot | the word after the epoch, without leading zeros |
| CODE ‖ hash | the code |
| NONCE ‖ recipient | the user's next nonce, counting the txpool |
| TRANSACTION ‖ hash | a `TransactionResponse` about this shard |
| POINTER ‖ hash | the slave's `Pointer` to the transaction |

No key waits for anything but the epoch, or it would hold up the others. Its value is None instead, and the gateway
then sends the query that waits.
"""

from collections.abc import Callable
from typing import Any

from quarkparsec.errors import Rejected
from quarkparsec.limits import LENT_AT_ONCE_MAX, LENT_CODE_BYTES_MAX
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.state.tables import ACCOUNT, CODE, STORAGE
from quarkparsec.types import Epoch
from quarkparsec.wire.queries import GotValue, MultiGet, MultiGot, TransactionResponse

NONCE, TRANSACTION, POINTER = b"N", b"T", b"P"

_ACCOUNT, _STORAGE, _CODE = ACCOUNT[0], STORAGE[0], CODE[0]


def multi_get(
    shard: Shard, request: MultiGet, read_other: Callable[[bytes], GotValue]
) -> MultiGot:
    """Read the rows of `request` from `shard`, and its other keys with `read_other`. Raises Rejected, Elsewhere,
    PrunedHistory.

    Once codes and transactions fill the answer, the further keys get None.
    """
    keys: list[Any] = request.keys
    if len(keys) > LENT_AT_ONCE_MAX:
        raise Rejected(f"a multi-get has at most {LENT_AT_ONCE_MAX} keys")
    values: list[GotValue] = []
    size_bytes, has_rows = 0, any(key[0] in (_STORAGE, _ACCOUNT, _CODE) for key in keys)
    view = shard.view(Epoch(request.epoch) if has_rows else None)
    for key in keys:
        value: GotValue
        if (kind := key[0]) == _STORAGE:
            value = view.stored(key) or b""
        elif kind == _ACCOUNT:
            value = view.encoded_account(key[1:])
        elif size_bytes >= LENT_CODE_BYTES_MAX:
            value = None
        elif kind == _CODE:
            value = view.stored_code(key[1:])
            size_bytes += len(value or b"")
        elif type(value := read_other(key)) is TransactionResponse and (found := value.found):
            size_bytes += len(found.entry) + len(found.receipt) + len(found.packed)
        values.append(value)
    return MultiGot(values)
