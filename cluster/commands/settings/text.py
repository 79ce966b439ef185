"""The settings as lines for people."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from cluster.local.options.table import SETTINGS
from cluster.local.settings.values import Source, Value, Values
from quarkparsec.operator_limits import TABLE

_OTHERS: Final = "This machine"
_HEADINGS: Final = {"genesis": "The genesis file", "autopilot": "The autopilot", "rules": "Rules"}


def lines(values: Values) -> Iterator[str]:
    """A line for each setting, under the headings of `run --help`. The value is last, because it may be long."""
    yield "Each line has a name, a source and a value."
    headings = *(it.heading for it in SETTINGS.values()), _OTHERS, *_HEADINGS.values()
    for heading in dict.fromkeys(headings):
        if not (names := [name for name in values if _heading_of(name) == heading]):
            continue
        yield f"\n{heading}:"
        width = max(map(len, names))
        for name in names:
            it = values[name]
            yield f"  {name:{width}}  {it.source:11}  {_text_of(name, it)}".rstrip()


def _text_of(name: str, it: Value) -> str:
    if it.source is Source.UNKNOWN:
        return ""
    if name in ("rules.senders", "rules.deployers") and not it.value:
        return "everybody"
    if name in TABLE:
        _, limit = TABLE[name]
        if limit.can_be_lifted and it.value == limit.unit.write(limit.most):
            return f"{shown(it.value)}, which is as good as no limit"
    return shown(it.value)


def _heading_of(name: str) -> str:
    if name in SETTINGS:
        return SETTINGS[name].heading
    return _HEADINGS.get(name.partition(".")[0], _OTHERS)


def shown(value: object) -> str:
    """A value as its flag takes it."""
    if isinstance(value, list):
        return ",".join(map(shown, value)) or "none"
    if isinstance(value, dict):  # one of the chain's members
        return f"{value['label']}={value['address']}"
    return str(value).lower() if value is None or isinstance(value, bool) else str(value)
