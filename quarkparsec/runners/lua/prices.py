"""What a program pays, in gas. docs/lua.md has the same table for readers.

Gas buys time: 30 M gas may take four seconds at most, so one gas buys 130 ns. Each price covers the worst case,
such as numbers that don't fit in 64 bits. What the host does, such as storage, logs and calls, has the EVM's prices
besides.
"""

from __future__ import annotations

from typing import Final

TOKEN: Final = 10
"""For each word, number and sign of the source, on every call: it may have to be translated. A line of the interface
counts as 30 or so."""

FRAME: Final = 200
"""For each call, because it needs a runtime."""

DATA_WORD: Final = 10
"""For each 32 bytes of arguments and results."""

LIST_ITEM: Final = 10
"""For each item of a list that leaves the program."""

LINE_BYTE: Final = 2
"""For each byte of a function's, event's or type's name that the program gives."""

HASH_WORD: Final = 6
"""For each 32 bytes that are hashed. It is the EVM's price."""

PRICES: Final = {
    "step": 1,  # a statement, a name, a literal
    "operator": 10,  # + - * // % .. # == < and the like
    "field": 4,  # t.x, t[i], an item of a list
    "call": 10,  # a function of the contract, or a turn of a loop that counts
    "library": 15,  # anything in the library, besides its own price
    "big_number": 10,  # an operator on numbers beyond 64 bits, or < of strings, besides
    "sorted_item": 10,  # each key when `pairs` begins
}
"""The prices in a program, by what stands there."""

LIBRARY_PRICES: Final = {
    "get": 40,
    "put": 40,
    "read": 40,
    "write": 40,
    "credit": 40,
    "emit": 40,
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
}
"""What some functions of the library cost, besides what the host takes."""
