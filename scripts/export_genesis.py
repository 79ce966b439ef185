#!/usr/bin/env python3
"""Write the state at a block as a genesis file. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.export_genesis import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
