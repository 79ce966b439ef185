"""Scenarios as plain text: commands, each followed by the indented lines with which a scene answers it.

    switch_off c
    wait 160
        move master-2 to d: master-2 has been down for too long

A command calls the scene's method of that name, with the other words as its arguments. Without lines below it, it
must cause nothing. A `#` begins a comment.
"""

from difflib import unified_diff
from textwrap import dedent

import pytest


def check_transcript(scene, transcript):
    """Give the commands of `transcript` to `scene`, and fail unless it answers with exactly the other lines."""
    __tracebackhide__ = True
    lines = (line.partition("#")[0].rstrip() for line in dedent(transcript).splitlines())
    expected, actual = [*filter(None, lines)], []
    for command in (line for line in expected if not line.startswith(" ")):
        name, *arguments = command.split()
        actual += [command, *(f"    {line}" for line in getattr(scene, name)(*arguments) or ())]
    if actual != expected:
        changes = unified_diff(expected, actual, "expected", "actual", n=len(actual), lineterm="")
        pytest.fail("\n".join(changes))
