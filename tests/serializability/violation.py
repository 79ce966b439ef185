"""The error that checkers raise."""


class Violation(AssertionError):
    """A promise is broken."""


def blame(reason: str) -> None:
    """Raise Violation."""
    raise Violation(reason)


def require(condition: object, reason: str) -> None:
    """Raise Violation unless `condition` holds."""
    if not condition:
        blame(reason)
