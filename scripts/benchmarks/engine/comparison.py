"""What was measured, side by side."""

from __future__ import annotations

from typing import Any, NamedTuple


class Row(NamedTuple):
    """One kind of work, in microseconds per item."""

    work: str
    stock_us: float
    ours_us: float

    @property
    def ratio(self) -> float:
        """How many times faster we are."""
        return self.stock_us / self.ours_us

    def as_json(self) -> dict[str, Any]:
        return self._asdict() | {"ratio": self.ratio}


class Comparison(NamedTuple):
    """One table."""

    title: str
    rows: list[Row]
