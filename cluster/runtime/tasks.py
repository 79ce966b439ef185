"""Runs the tasks of a process together."""

import asyncio
from collections.abc import Coroutine, Sequence
from typing import Any


async def until_one_ends(works: Sequence[Coroutine[Any, Any, object]]) -> None:
    """Run `works` concurrently until one finishes, then cancel the others in order. Raises the finished one's
    error."""
    tasks = [asyncio.create_task(work) for work in works]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            task.result()
    finally:
        for task in tasks:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
