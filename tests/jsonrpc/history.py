"""Alice's transactions in the two blocks of the shared chain. Her next nonce is 6, and the amounts of the logs count
from 1 to 5."""

from functools import cache

from tests.jsonrpc.accounts import (
    REFUSER,
    RELAY,
    TOKEN,
    TOKENS,
    hash_of,
    reason,
    sign,
    sign_call,
    text,
    words,
)
from tests.jsonrpc.headers import GWEI
from tests.runners.assembler import deploying

CREATED_CODE = b"\x60\x00"
LISTED = [{"address": text(TOKEN), "storageKeys": [text(words(2))]}]
"""The access list of a call to TOKEN."""

PAYMENT = sign(nonce=0)
CREATION = sign_call(1, b"", deploying(CREATED_CODE), gasPrice=5 * GWEI)
LISTING = sign_call(2, TOKEN, words(1, 2), gasPrice=4 * GWEI, accessList=LISTED, type=1)
RELAYED = sign_call(3, RELAY, words(3))
REVERTED = sign_call(4, REFUSER, reason("user error"))
DIRECT = sign_call(5, TOKEN, words(4, 5))

BLOCKS = {"0x1": (PAYMENT, CREATION, LISTING), "0x2": (RELAYED, REVERTED, DIRECT)}
HASHES = {number: list(map(hash_of, raws)) for number, raws in BLOCKS.items()}

NEXT_PAYMENT = sign(nonce=6)


@cache
def busy_block():
    """32 transactions for block 3, in which the shards take turns. Number 7 has 50 logs of the last token, and number
    8 reverts. The others have up to two logs."""
    calls = [(TOKENS[number % 4], words(number) * (number % 3)) for number in range(30)]
    calls[7:7] = [(TOKENS[-1], words(*range(50))), (REFUSER, b"why")]
    return [sign_call(nonce, *call) for nonce, call in enumerate(calls, 6)]
