"""Module names that a release has offered. Programs import them as if they were in `quarkparsec.trie`."""
