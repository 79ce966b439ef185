"""A machine for tests. The code of a contract is the name of a Python function, which gets the contract's host.

After the name and a colon, there can be anything that the function wants to read from the code.
"""

from collections.abc import Callable
from typing import Final

from quarkparsec.runners.host import Host
from quarkparsec.runners.machines import MACHINES
from quarkparsec.types import Hash32, Recipient

PREFIX: Final = b"\xefPy3"
_CREATES: Final = b"\0"
"""Follows the prefix of init code."""

Program = Callable[[Host], None]

_programs: Final[dict[bytes, Program]] = {}


def program(function: Program) -> bytes:
    """The code of a contract that runs `function`."""
    name = function.__qualname__.encode()
    assert _programs.setdefault(name, function) is function, "two programs have the same name"
    return PREFIX + name


def initcode(code: bytes) -> bytes:
    """Init code that deploys `code`."""
    return PREFIX + _CREATES + code.removeprefix(PREFIX)


def arguments(*words: int | bytes) -> bytes:
    """The input of a call: four bytes for the function, as compilers have them, and words."""
    encoded = [each if isinstance(each, bytes) else each.to_bytes(32, "big") for each in words]
    return b"call" + b"".join(each.rjust(32, b"\0") for each in encoded)


def word(host: Host, position: int) -> int:
    """An argument."""
    start = 4 + 32 * position
    return int.from_bytes(host.data[start : start + 32], "big")


def account(host: Host, position: int) -> Recipient:
    """An argument that names an account."""
    return Recipient(word(host, position).to_bytes(32, "big")[12:])


def slot(number: int) -> Hash32:
    return Hash32(number.to_bytes(32, "big"))


def _run(host: Host) -> None:
    name = host.code.removeprefix(PREFIX)
    if name.startswith(_CREATES):
        host.output = PREFIX + name.removeprefix(_CREATES)
    else:
        _programs[name.partition(b":")[0]](host)


MACHINES[PREFIX] = _run
