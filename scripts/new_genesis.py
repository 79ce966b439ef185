#!/usr/bin/env python3
"""Create a genesis file for a chain of your own. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.new_genesis import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
