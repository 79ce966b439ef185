"""The commands that change who produces a chain, or stop and rewind the producer: `handover`, `pause` and
`rewind`."""
