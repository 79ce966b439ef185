"""Reads positional arguments by geth's rules.

`params` is a list; if it is missing or null, it counts as empty. A missing or null item gets the argument's
default. It is an error if there is no default, or if there are more items than arguments.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import zip_longest
from typing import Any, Final, NamedTuple

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.rpc_error import invalid_params

REQUIRED: Final = object()
"""Stands for the default of an argument that has none."""


class Argument(NamedTuple):
    """One position in `params`. The name appears in the documentation."""

    name: str
    parse: Callable[[object], Any]
    """Reads parsed JSON, but never None. Raises InvalidInput with geth's message."""
    default: Any = REQUIRED
    field: str = ""
    """The argument's name in `params`, for the few methods of anvil whose clients send an object."""


def read_arguments(arguments: Sequence[Argument], params: object) -> list[Any]:
    """Read `params`. Raises RpcError."""
    if params is None:
        params = []
    if type(params) is dict and arguments and all(each.field for each in arguments):
        params = [params.get(each.field) for each in arguments]
    if type(params) is not list:
        raise invalid_params("non-array args")
    if len(params) > len(arguments):
        raise invalid_params(f"too many arguments, want at most {len(arguments)}")
    values: list[Any] = []
    for argument, value in zip_longest(arguments, params):
        if value is None and argument.default is REQUIRED:
            raise invalid_params(f"missing value for required argument {len(values)}")
        try:
            values.append(argument.default if value is None else argument.parse(value))
        except InvalidInput as error:
            raise invalid_params(f"invalid argument {len(values)}: {error}") from None
    return values
