"""Encrypted keystores (Web3 Secret Storage, version 3), as cast and geth write them. eth-keyfile decrypts them.

That library trusts a file's fields, so they are checked here first.
"""

import hashlib
import re
from collections.abc import Iterable
from typing import Annotated, Final, Literal

import msgspec

from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.crypto.signatures import is_private_key
from quarkparsec.errors import MALFORMED, InvalidInput

SCRYPT_WORK_MAX: Final = 2**23
"""The highest scrypt cost n × r × p: four times geth's. It takes up to 1 GiB of memory, and some seconds."""

SCRYPT_FACTOR_MAX: Final = 256
"""The highest r, and the highest p. geth writes 8 for r, and 1 or 6 for p."""

SCRYPT_BLOCKS_MAX: Final = 2_048
"""The highest r × p: forty times that of geth's light keystores. Whatever n is, scrypt first derives that many blocks
from the password, in a time that grows with their square. These take half a second."""

SCRYPT_SALT_WORK_MAX: Final = 2**23
"""The highest r × p × the bytes of the salt, which scrypt hashes four times for each block. Wallets write 32."""

PBKDF2_ROUNDS_MAX: Final = 10_000_000
"""The most PBKDF2 rounds: ten times what eth-keyfile writes. They take some seconds."""

USED_KEY_BYTES: Final = 32
"""What a keystore uses of its derived key. The first bytes are the same for any `dklen`."""

DERIVED_KEY_BYTES_MAX: Final = 64
"""The highest `dklen`. It leaves room for a wallet that derives twice what it uses."""

_HMAC_BLOCK_BYTES: Final = 64
"""HMAC-SHA256 replaces a longer key by its hash (RFC 2104)."""

_SECTION: Final = re.compile(rb'"crypto"(?=\s*:)', re.IGNORECASE)
"""Matches the key "crypto" in any case, because ethers and early versions of geth write "Crypto"."""

_Hex = Annotated[str, msgspec.Meta(pattern=r"^(0x)?([0-9a-fA-F]{2})+\Z")]
_Hex16 = Annotated[str, msgspec.Meta(pattern=r"^(0x)?([0-9a-fA-F]{2}){1,16}\Z")]
_Hex32 = Annotated[str, msgspec.Meta(pattern=r"^(0x)?[0-9a-fA-F]{64}\Z")]
_Factor = Annotated[int, msgspec.Meta(ge=1, le=SCRYPT_FACTOR_MAX)]


class _KdfParameters(msgspec.Struct):
    salt: _Hex
    dklen: Annotated[int, msgspec.Meta(ge=USED_KEY_BYTES, le=DERIVED_KEY_BYTES_MAX)]


class _ScryptParameters(_KdfParameters):
    n: int
    r: _Factor
    p: _Factor

    def __post_init__(self) -> None:
        if self.n < 2 or self.n.bit_count() != 1 or self.n * self.r * self.p > SCRYPT_WORK_MAX:
            raise ValueError(f"n must be a power of two, and n × r × p at most {SCRYPT_WORK_MAX}")
        blocks, salt_bytes = self.r * self.p, len(self.salt.removeprefix("0x")) // 2
        if blocks > SCRYPT_BLOCKS_MAX:
            raise ValueError(f"r × p must be at most {SCRYPT_BLOCKS_MAX}")
        if blocks * salt_bytes > SCRYPT_SALT_WORK_MAX:
            raise ValueError(
                f"the salt has {salt_bytes} bytes, but with this r and p it may have "
                f"at most {SCRYPT_SALT_WORK_MAX // blocks}"
            )


class _Pbkdf2Parameters(_KdfParameters):
    c: Annotated[int, msgspec.Meta(ge=1, le=PBKDF2_ROUNDS_MAX)]
    prf: Literal["hmac-sha256"]


class _CipherParameters(msgspec.Struct):
    iv: _Hex16


class _Encrypted(msgspec.Struct, tag_field="kdf"):
    cipher: Literal["aes-128-ctr"]
    cipherparams: _CipherParameters
    ciphertext: _Hex
    mac: _Hex32


class _WithScrypt(_Encrypted, tag="scrypt"):
    kdfparams: _ScryptParameters


class _WithPbkdf2(_Encrypted, tag="pbkdf2"):
    kdfparams: _Pbkdf2Parameters


class _Keystore(msgspec.Struct):
    version: Literal[3]
    crypto: _WithScrypt | _WithPbkdf2
    address: str | None = None


def is_keystore(text: bytes) -> bool:
    """Return whether `text` looks like a keystore, even a damaged one, and not like other JSON."""
    return bool(_SECTION.search(text))


def decrypt(text: bytes, name: str, passwords: Iterable[bytes]) -> bytes:
    """Decrypt the keystore `text` with the first of `passwords` that fits, and return its private key.

    Raises InvalidInput, whose message calls the keystore `name`.
    """
    try:
        store = read_typed_json(_SECTION.sub(b'"crypto"', text), _Keystore)
    except (InvalidInput, *MALFORMED) as error:
        raise InvalidInput(f"{name} is a damaged or unsupported keystore: {error}") from None
    from eth_keyfile.keyfile import decode_keyfile_json  # it takes half a second to load

    store.crypto.kdfparams.dklen = USED_KEY_BYTES  # PBKDF2 repeats all rounds for further bytes
    for password in map(_hmac_key, passwords):
        try:
            # Early versions of geth left out a key's leading zeros.
            key = decode_keyfile_json(msgspec.to_builtins(store), password).rjust(32, b"\0")
        except (MemoryError, ValueError) as error:
            if "MAC mismatch" in str(error):
                continue
            raise InvalidInput(
                f"cannot decrypt {name}, perhaps for lack of memory: {error}"
            ) from None
        # The MAC doesn't cover the IV, so a damaged one gives another key.
        address = (store.address or "").lower().removeprefix("0x")
        if not is_private_key(key) or address not in ("", recipient_of(key).hex()):
            raise InvalidInput(f"{name} is a damaged keystore: its key doesn't match its address")
        return key
    raise InvalidInput(f"wrong password for {name}, or the keystore is damaged")


def _hmac_key(password: bytes) -> bytes:
    """Return a short password that derives the same key as `password`. scrypt would hash a long one again for each
    block.
    """
    return hashlib.sha256(password).digest() if len(password) > _HMAC_BLOCK_BYTES else password
