#!/usr/bin/env python3
"""Check a contract in Lua, and print its ABI and bytecode. See `--help`."""

from environment import ensure

ensure()

from cluster.commands.compile_lua import main  # noqa: E402 - the environment comes first

if __name__ == "__main__":
    main()
