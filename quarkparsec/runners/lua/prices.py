"""What a program pays, in gas. docs/reference/lua-language.md has the same table for readers.

Gas buys time: 2²⁴ gas must take under a second, so one gas buys 30 to 50 ns. Each price covers the worst case, which
`scripts/bench gas` measures. What the host does, such as storage, logs and calls, has the EVM's prices besides.

Prices are rules of the chain: a block is always executed with those of its revision.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from quarkparsec.chain.rules import ONLY_GAS_DECIDES

TOKEN: Final = 10
"""The price of each token of the source, on every call, because a runtime may have to load the program. A line of the
interface counts as 30 tokens or so."""

INCLUDED_TOKENS: Final = 1_000
"""The tokens of a transaction's first program whose translation its 21,000 gas already pay for."""

HASH_WORD: Final = 6
"""The price of each 32 bytes that are hashed, as in the EVM."""


@dataclass(frozen=True, eq=False)
class Prices:
    """The prices that differ between revisions, or that the parts in Lua need."""

    new_token: int
    """The extra price of each token the first time that a transaction runs a source, which may have to be
    translated."""
    frame: int
    """The price of each call, which needs a runtime."""
    data_word: int
    """The price of each 32 bytes of arguments and results."""
    list_item: int
    """The price of each item of a list that leaves the program."""
    line_byte: int
    """The price of each byte of a function's, event's or type's name that the program gives."""
    key: int
    """The price of each key from which a storage slot is derived, besides its hash."""
    language: Mapping[str, int]
    """The prices of the language's constructs."""
    library: Mapping[str, int]
    """What some functions of the library cost, besides what the host takes."""


FIRST_PRICES: Final = Prices(
    new_token=0,
    frame=200,
    data_word=10,
    list_item=10,
    line_byte=2,
    key=0,
    language={
        "step": 1,  # a statement, a name, a literal
        "operator": 10,  # + - * // % .. # == < and the like
        "field": 4,  # t.x, t[i], an item of a list
        "call": 10,  # a function of the contract, or a turn of a loop that counts
        "library": 15,  # anything in the library, besides its own price
        "big_number": 10,  # an operator on numbers beyond 64 bits, or < of strings, besides
        "uneven_loop": 0,  # a loop that counts with such numbers, or with another step than 1, besides
        "sorted_item": 10,  # each key when `pairs` begins
        "sorting": 0,  # besides, if several of them aren't in the list
        "joined_item": 0,  # each string or number that `..` or `table.concat` joins, besides
    },
    library={
        **dict.fromkeys(("get", "put", "read", "write", "credit", "emit"), 40),
        "call": 200,
        "try": 200,
        "pay": 100,
        "keccak256": 30,
        "abi.encode": 30,
        "abi.decode": 40,
        "muldiv": 30,
        "uint256": 20,
        "int256": 20,
        "ecrecover": 3000,
    },
)
"""The prices of revision 0. With them, some programs take several times as long as their gas pays for."""

PRICES: Final = Prices(
    new_token=30,
    frame=1_000,
    data_word=20,
    list_item=30,
    line_byte=6,
    key=30,
    language={
        **FIRST_PRICES.language,
        "big_number": 60,
        "uneven_loop": 80,
        "sorted_item": 25,
        "sorting": 150,
        "joined_item": 10,
    },
    library={
        **FIRST_PRICES.library,
        "call": 800,
        "try": 800,
        "keccak256": 160,
        "abi.encode": 200,
        "abi.decode": 200,
        "muldiv": 150,
        "uint256": 120,
        "int256": 120,
    },
)
"""The prices of the latest revision."""


def prices_in(revision: int) -> Prices:
    """Return the prices under the rules' `revision`."""
    return PRICES if revision >= ONLY_GAS_DECIDES else FIRST_PRICES
