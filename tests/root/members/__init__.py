"""Mirrors `quarkparsec/root/members`."""
