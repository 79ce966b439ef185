"""The whole state in anvil's format: JSON, in gzip or not."""

from typing import Final

from quarkparsec.chain.genesis.ethereum import head_of_dump
from quarkparsec.chain.genesis.values import (
    Fields,
    load_object,
    number_of,
    read_address,
    read_data,
    read_number,
    read_word,
)
from quarkparsec.codec.json_text import JsonLimits, unpacked_json
from quarkparsec.codec.quantities import data
from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.scalars import parse_bool, parse_bytes
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.node import DevApi
from quarkparsec.limits import CHOSEN_TIME_S_MAX, STATE_DUMP_BYTES_MAX
from quarkparsec.types import Slot, home_key
from quarkparsec.wire.development import AccountChange, LoadState

DUMP_LIMITS: Final = JsonLimits(STATE_DUMP_BYTES_MAX, STATE_DUMP_BYTES_MAX // 8)
"""A field of a dump takes more than eight bytes."""


async def dump_state(dev_api: DevApi, with_history: bool) -> str:
    """All accounts, and the number and time of the latest block."""
    if with_history:
        raise Rejected("a dump can't have the states of earlier blocks")
    return data(await dev_api.dump_state())


async def load_state(dev_api: DevApi, order: LoadState) -> bool:
    """Put the accounts of a dump over the present ones, and go on to its block unless the chain is further."""
    await dev_api.order(order)
    return True


def parse_dump(value: object) -> LoadState:
    """Read what anvil_dumpState has returned, here or in anvil. Raises InvalidInput."""
    text = unpacked_json(parse_bytes(value), DUMP_LIMITS.bytes_max)
    try:
        dump = Fields(load_object(text, DUMP_LIMITS))
        if "accounts" not in dump.entries:
            raise dump.error("accounts", "this field is missing")
        accounts, head = dump.inner("accounts"), head_of_dump(dump)
        return LoadState(
            [_change(accounts, name) for name in accounts.entries],
            head.get("number", number_of(63), 0),
            head.get("timestamp", number_of(CHOSEN_TIME_S_MAX.bit_length() - 1), 0),
        )
    except InvalidInput as error:
        raise InvalidInput(str(error).replace("genesis", "state", 1)) from error


def _change(accounts: Fields, name: str) -> AccountChange:
    recipient, account = accounts.key(name, read_address), accounts.inner(name)
    storage = account.inner("storage")
    words = {
        storage.key(slot, read_word): storage.get(slot, read_word) for slot in storage.entries
    }
    return AccountChange(
        recipient,
        home_key(recipient),
        scalar_bytes(account.get("balance", read_number, 0)),
        account.get("nonce", number_of(63), 0),
        account.get("code", read_data, b""),
        tuple(
            [
                (Slot(slot.to_bytes(32, "big")), scalar_bytes(word))
                for slot, word in sorted(words.items())
            ]
        ),
    )


METHODS: Final = (
    Method("anvil_dumpState", dump_state, (Argument("history", parse_bool, False),), Cost.SEARCH),
    Method("anvil_loadState", load_state, (Argument("state", parse_dump),), Cost.SEARCH),
)
