"""Cooperative multitasking: long work is a generator that yields where it can be interrupted."""

from collections.abc import Generator

type Steps[Result] = Generator[None, None, Result]


def finish[Result](steps: Steps[Result]) -> Result:
    """Run `steps` to completion without interruption, and return their result."""
    try:
        while True:
            next(steps)
    except StopIteration as end:
        result: Result = end.value
        return result
