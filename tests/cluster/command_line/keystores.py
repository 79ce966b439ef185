"""A keystore that cast has written."""

from pathlib import Path

KEY, WORDS = b"\x12" * 32, "grüne Tür"
OF_CAST = Path(__file__).with_name("cast-keystore.json").read_text()
"""What `cast wallet import` 1.7.1 has written for that key and password."""
