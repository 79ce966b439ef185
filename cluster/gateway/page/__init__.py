"""The live page: its files are in static/, and docs/how-to/live-page.md says what it shows."""
