#!/usr/bin/env python3
"""Check a node's word, or evidence against a producer. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.verifying.verify import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
