"""The commands that change a chain's producer, or stop or rewind a cluster: `handover`, `pause` and `rewind`."""
