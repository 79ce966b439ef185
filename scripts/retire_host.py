#!/usr/bin/env python3
"""Take a host out of a running cluster. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.operating.retire_host import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
