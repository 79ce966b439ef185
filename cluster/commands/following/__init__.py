"""The commands for producers, followers and light clients: `handover`, `rewind` and `verify`."""
