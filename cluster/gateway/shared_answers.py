"""The answers that all clients ask for, such as the suggested tip and the latest block. Each is made once."""

import asyncio
from collections.abc import Awaitable, Callable, Hashable
from typing import Any, Final

from quarkparsec.primitives.cache import Cache

ANSWERS_MAX: Final = 32
"""The answers that are kept. `jsonrpc.limits.SHARED_ANSWER_BYTES_MAX` bounds each of them."""


class SharedAnswers:
    """A cache in which concurrent requests for a missing answer wait for the first of them ("single flight")."""

    def __init__(self) -> None:
        self._made: Final[Cache[Hashable, Any]] = Cache(ANSWERS_MAX)
        self._making: Final[dict[Hashable, asyncio.Event]] = {}

    async def get[Made](
        self, key: Hashable, make: Callable[[], Awaitable[Made]], keeps: Callable[[Made], bool]
    ) -> Made:
        """Return the answer for `key`, from `make` if it is missing. It is kept if `keeps` says so.

        Errors aren't shared. If the first request keeps nothing, each of the others makes its own answer.
        """
        if (making := self._making.get(key)) is not None:
            await making.wait()
        made: Made | None = self._made.get(key)
        if made is not None:
            return made
        if making is not None:
            return await make()
        self._making[key] = asyncio.Event()
        try:
            if keeps(made := await make()):
                self._made.put(key, made)
            return made
        finally:
            self._making.pop(key).set()
