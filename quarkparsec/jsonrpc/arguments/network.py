"""The arguments of the methods for other clusters.

They are passed on to the master and the slaves, so their sizes are limited, except for a signed block.
"""

from base64 import b64decode
from typing import Final

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.argument import as_object
from quarkparsec.jsonrpc.arguments.scalars import parse_bytes, parse_count
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.network.attestation_exchange import SHOWN_MAX

SHORT_BYTES_MAX: Final = 128
"""The size limit of a signature, a follower's name, or a key of a database."""


def parse_number(value: object) -> int:
    """Read a number below 2^62, so that adding to it can't overflow 64 bits."""
    number = parse_count(value)
    if number >> 62:
        raise InvalidInput("expected a number below 2^62")
    return number


def parse_short_bytes(value: object) -> bytes:
    """Read at most SHORT_BYTES_MAX bytes in hexadecimal."""
    found = parse_bytes(value)
    if len(found) > SHORT_BYTES_MAX:
        raise InvalidInput(f"expected at most {SHORT_BYTES_MAX} bytes")
    return found


def parse_base64(value: object) -> bytes:
    """Read bytes in Base64."""
    try:
        return b64decode(value if isinstance(value, str) else "?", validate=True)
    except ValueError as error:
        raise InvalidInput("expected bytes in Base64") from error


def parse_place(value: object) -> dict[str, int]:
    """Read a cursor that `qp_getArrivals` has returned: a number for each slave, and a few more."""
    fields = as_object(value)
    if len(fields) > 2 * SHARDS_MAX:
        raise InvalidInput(f"expected at most {2 * SHARDS_MAX} fields")
    return {name: parse_number(number) for name, number in fields.items()}


def parse_attestations(value: object) -> list[bytes]:
    """Read a list of encoded attestations."""
    if not isinstance(value, list) or len(value) > SHOWN_MAX:
        raise InvalidInput(f"expected a list of at most {SHOWN_MAX} attestations")
    return list(map(parse_short_bytes, value))
