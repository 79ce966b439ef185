#!/usr/bin/env python3
"""Tell a running cluster that its clock is right, after a warning about it. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.operating.confirm_clock import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
