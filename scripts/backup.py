#!/usr/bin/env python3
"""Back up a running or stopped cluster, or verify a backup. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.backups.backup import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
