"""The commands for a network of clusters: `handover` and `verify`."""
