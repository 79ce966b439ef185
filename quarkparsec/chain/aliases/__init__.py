"""Aliases for modules of earlier releases. Programs import them as if they were in `quarkparsec.chain`."""
