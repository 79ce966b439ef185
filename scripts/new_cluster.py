#!/usr/bin/env python3
"""Write the files of a cluster on several hosts. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.operating.new_cluster import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
