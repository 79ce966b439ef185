"""Rules for this code that no linter checks."""

MARKERS = ("computing",)
