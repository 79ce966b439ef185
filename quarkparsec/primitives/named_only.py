"""Keyword-only fields for named tuples, like the later fields of `os.stat_result`.

Programs unpack the tuples that the manual promises, so those tuples can't get longer.
"""

from typing import Any, ClassVar, Self


class NamedOnly:
    """A mixin that adds fields without a position to a named tuple. It must come first among the bases.

    The subclass lists these fields in `named_only`, and has their defaults as class attributes. They can be given by
    keyword and replaced, and they count in comparisons.
    """

    named_only: ClassVar[tuple[str, ...]]

    def __new__(cls, *values: Any, **by_name: Any) -> Self:
        further = {name: by_name.pop(name) for name in cls.named_only if name in by_name}
        instance = super().__new__(cls, *values, **by_name)
        vars(instance).update(
            {name: value for name, value in further.items() if value != getattr(cls, name)}
        )
        return instance

    def __init__(self, *values: Any, **by_name: Any) -> None:
        """Do nothing. The signature only makes type checkers accept the extra keywords."""

    def _asdict(self) -> dict[str, Any]:
        names = (*self._fields, *self.named_only)  # type: ignore[attr-defined]
        return {name: getattr(self, name) for name in names}

    def _replace(self, **by_name: Any) -> Self:
        return type(self)(**self._asdict() | by_name)

    __replace__ = _replace

    def __setattr__(self, name: str, value: object) -> None:
        raise AttributeError(f"{name} of a tuple can't be set")

    def __eq__(self, other: object) -> bool:
        if super().__eq__(other) is not True:
            return False
        own, others = vars(self), getattr(other, "__dict__", {})
        # Cached properties are there, too.
        return own == others or all(own.get(name) == others.get(name) for name in self.named_only)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return super().__hash__()

    def __repr__(self) -> str:
        values = ", ".join(f"{name}={value!r}" for name, value in self._asdict().items())
        return f"{type(self).__name__}({values})"
