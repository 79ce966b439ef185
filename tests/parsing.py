"""Parses Python source for the tests that check it."""

import ast
import gc


def parse(source: str) -> ast.Module:
    """The syntax tree of a module.

    In CPython 3.11, `ast.parse` raises SystemError if a finalizer parses something in the middle of it, as the
    formatting of a traceback does. So the garbage of other tests isn't collected meanwhile.
    """
    was_collecting = gc.isenabled()
    gc.disable()
    try:
        return ast.parse(source)
    finally:
        if was_collecting:
            gc.enable()
