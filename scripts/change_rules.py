#!/usr/bin/env python3
"""Change the fork, the gas limits or the coinbase of a running chain. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.operating.change_rules import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
