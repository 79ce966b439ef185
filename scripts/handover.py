#!/usr/bin/env python3
"""Change which cluster produces the blocks of a chain. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.producer.handover import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
