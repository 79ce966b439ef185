#!/usr/bin/env python3
"""Verify the databases of a cluster: every hash, every root and the supply. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.auditing.command import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
