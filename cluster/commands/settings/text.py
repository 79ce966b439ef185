"""The settings as lines for people."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from cluster.local.options.table import SETTINGS
from cluster.local.settings.values import Source, Values

_HEADINGS: Final = {"genesis": "The genesis file", "autopilot": "The autopilot", "rules": "Rules"}


def lines(values: Values) -> Iterator[str]:
    """A line for each setting, under the headings of `run --help`. The value is last, because it may be long."""
    sections: dict[str, list[str]] = {}
    for name in values:
        other = _HEADINGS.get(name.partition(".")[0], "This machine")
        sections.setdefault(SETTINGS[name].heading if name in SETTINGS else other, []).append(name)
    for heading, names in sections.items():
        yield f"\n{heading}:"
        width = max(28, *map(len, names))
        for name in names:
            it = values[name]
            is_open = name in ("rules.senders", "rules.deployers") and not it.value
            text = (
                "" if it.source is Source.UNKNOWN else "everybody" if is_open else shown(it.value)
            )
            yield f"  {name:{width}}  {it.source:11}  {text}".rstrip()


def shown(value: object) -> str:
    """A value as its flag takes it."""
    if isinstance(value, list):
        return ",".join(map(shown, value)) or "none"
    if isinstance(value, dict):  # one of the chain's members
        return f"{value['label']}={value['address']}"
    return str(value).lower() if value is None or isinstance(value, bool) else str(value)
