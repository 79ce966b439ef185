#!/usr/bin/env python3
"""Run a cluster on this machine: a master, its slaves and one JSON-RPC port. See `--help`."""

import gc

from environment import ensure

ensure()
gc.disable()  # the imports leave little garbage, and looking for it would take a tenth of their time

from cluster.local.launcher import main  # noqa: E402 - the environment comes first

gc.freeze()
gc.enable()

if __name__ == "__main__":
    main()
