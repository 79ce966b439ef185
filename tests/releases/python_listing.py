"""Prints which of some Python names the checkout in the current directory has, of whichever release.

It reads names such as `quarkparsec.chain.log.Log` from standard input. A named tuple is printed with its fields.
"""

import contextlib
import sys
from importlib import import_module
from pathlib import Path


def describe(name):
    """A name, followed by the fields that have a position. Raises ImportError or AttributeError if it is gone."""
    module, _, attribute = name.rpartition(".")
    value = getattr(import_module(module), attribute)
    is_tuple = isinstance(value, type) and issubclass(value, tuple)
    return " ".join((name, *(getattr(value, "_fields", ()) if is_tuple else ())))


def main():
    sys.path[0] = str(Path.cwd())
    for name in sys.stdin.read().split():
        with contextlib.suppress(ImportError, AttributeError):
            sys.stdout.write(f"{describe(name)}\n")


if __name__ == "__main__":
    main()
