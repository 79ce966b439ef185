#!/usr/bin/env python3
"""Make a new cluster that goes on from a backup. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.backups.restore import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
