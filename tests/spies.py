"""Counts the calls of a function."""

import pytest


def spy(monkeypatch: pytest.MonkeyPatch, module: object, name: str) -> list[object]:
    """Gets an item for each call of a function."""
    calls: list[object] = []
    real = getattr(module, name)
    monkeypatch.setattr(module, name, lambda *given: (calls.append(given), real(*given))[1])
    return calls
