"""Tables in which a hash or an address stays whole, so that it can be copied."""

from collections.abc import Iterator, Sequence
from typing import Final

from rich.console import Console, ConsoleOptions, RenderableType
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

_GAP: Final = 2


class LabelledRows:
    """A table of labels and values. A value with a word that doesn't fit beside its label goes below the label."""

    def __init__(self, label_style: str = "") -> None:
        self._label_style: Final = label_style
        self._rows: Final[list[tuple[Text, Text]]] = []

    def add_row(self, label: str | Text, value: str | Text) -> None:
        """Add a `label` and its `value`. A string may have rich's markup."""
        self._rows.append((_text(label), _text(value)))

    def __rich_console__(self, _: Console, options: ConsoleOptions) -> Iterator[RenderableType]:
        label_width = max((len(label) for label, _value in self._rows), default=0) + _GAP
        for label, value in self._rows:
            row = Table.grid()
            row.add_column(width=label_width, style=self._label_style)
            row.add_column(overflow="fold")
            fits = all(
                label_width + len(word) <= options.max_width for word in value.plain.split()
            )
            row.add_row(label, value if fits else "")
            yield row
            if not fits:
                yield Padding(value, (0, 0, 0, _GAP))


def _text(text: str | Text) -> Text:
    return Text.from_markup(text) if isinstance(text, str) else text


def number_lines(rows: Sequence[tuple[str, str]], width: int = 80) -> Iterator[str]:
    """Yield a line for each label and number in `rows`, with the numbers aligned to the right.

    A number that doesn't fit beside its label within `width` gets its own line.
    """
    widest = max(len(label) for label, _ in rows) + _GAP + max(len(number) for _, number in rows)
    width = min(width, widest)
    for label, number in rows:
        if len(label) + _GAP + len(number) <= width:
            yield label + number.rjust(width - len(label))
        else:
            yield from (label, number.rjust(width))
