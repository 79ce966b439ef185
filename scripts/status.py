#!/usr/bin/env python3
"""Show who leads, who lags and who is away in a running cluster. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.operating.status import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
