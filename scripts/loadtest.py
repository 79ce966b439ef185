#!/usr/bin/env python3
"""Send signed transactions to an Ethereum node and measure how fast it commits them. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.loadtest.command import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
