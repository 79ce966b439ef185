"""Optional native libraries: any failure to load one selects its fallback.

A library can fail in more ways than by being absent. The system may refuse its code, a release of Python may break
its binding, or a symbol may be missing.
"""

import sys
from typing import Final, Self

FAILURES: Final[dict[str, BaseException]] = {}
"""Why libraries couldn't be loaded, by their modules' names."""


class OptionalLibrary:
    """A context manager in which a library is imported and tried out. It stores any error in `failure`."""

    def __init__(self, module: str) -> None:
        self._module: Final = module
        self.failure: BaseException | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        # Catch BaseException, because the panic of a library in Rust is not an Exception.
        if error is None or isinstance(error, KeyboardInterrupt):
            return False
        self.failure = error
        FAILURES.setdefault(self._module, error)
        # The fallbacks' own packages look for the same library, and expect only an ImportError. This gives them one.
        sys.modules.setdefault(self._module, None)  # type: ignore[arg-type]
        return True


def first_line(failure: BaseException) -> str:
    """Return the first line of the message of `failure`, or the name of its type if it has no message."""
    return str(failure).strip().partition("\n")[0] or type(failure).__name__
