#!/usr/bin/env python3
"""Rebuild the damaged or lost database of a shard while the cluster runs. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.operating.repair import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
