"""Real clients, unmodified and with their default settings, against a real cluster."""

MARKERS = ("together",)
