"""Assembles EVM programs for tests, in the syntax of the benchmarks' assembler."""

from benchmarks.assembler import assemble as assemble
from benchmarks.assembler import push as push


def returning(words: int) -> str:
    """Return the top `words` words of the stack, starting from the top."""
    stores = [f"{32 * index} MSTORE" for index in range(words)]
    return " ".join([*stores, f"{32 * words} 0 RETURN"])


def deploying(code: bytes) -> bytes:
    """Init code that deploys `code`."""
    size = len(push(len(code)))
    start = size + 1 + 2 + 2 + 1 + 2 + 1  # the length of the program below
    return assemble(f"{len(code)} DUP1 {start} 0 CODECOPY 0 RETURN") + code
