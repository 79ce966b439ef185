"""The live page: its files are in static/, and docs/monitoring.md says what it shows."""
