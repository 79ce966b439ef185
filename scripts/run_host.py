#!/usr/bin/env python3
"""Run this machine's part of a cluster on several hosts. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.operating.run_host import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
