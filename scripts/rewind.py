#!/usr/bin/env python3
"""Take a stopped cluster back to an earlier block. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.network.rewind import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
