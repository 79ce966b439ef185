"""The live page: its files are in static/, and README.md says what it shows."""
