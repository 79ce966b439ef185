"""Where the private key comes from: never from the command line, which other users of the machine can see."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

import click

from quarkparsec.codec.quantities import parse_data
from quarkparsec.codec.text import as_utf8
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys
from quarkparsec.errors import InvalidInput

VARIABLE: Final = "QUARKPARSEC_PRIVATE_KEY"
PRIVATE_KEY_BYTES: Final = 32


def read_private_key(file: Path | None, devnet_account: int | None) -> bytes:
    """The key of a development account, from a file, from the environment or from a prompt. Raises InvalidInput."""
    if devnet_account is not None:
        return derive_keys(TEST_MNEMONIC, devnet_account + 1)[devnet_account]
    if file is not None:
        return _parse(as_utf8(file.read_bytes()).decode(errors="replace"))
    if VARIABLE in os.environ:
        return _parse(os.environ[VARIABLE])
    return _parse(click.prompt("Private key", hide_input=True))


def _parse(text: str) -> bytes:
    digits = text.strip().removeprefix("0x")
    try:
        return parse_data(f"0x{digits}", size=PRIVATE_KEY_BYTES)
    except InvalidInput:
        raise InvalidInput("a private key is 64 hexadecimal digits") from None
