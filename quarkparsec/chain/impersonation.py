"""Transactions that somebody sends for an account without its key. Only development chains accept them.

In place of a signature they name the sender:  r = "stand-in" ‖ recipient ‖ shard key,  s = 1.
The shard key is there because a contract needn't live at its home. Nobody can find a private key that makes such a
signature. So on every other chain, it belongs to an account without money.
"""

from typing import Final

from quarkparsec.types import Address, Recipient, ShardKey, home_key

_MARK: Final = b"stand-in"
_S: Final = 1

# The signature comes last, so its parts are found from the end of the encoding.
_MARK_AT: Final = slice(-33, -25)
_RECIPIENT_AT: Final = slice(-25, -5)
_KEY_AT: Final = slice(-5, -1)


def stand_in_for(sender: Address) -> tuple[int, int, int]:
    """Return the placeholder signature (parity, r, s) that marks a transaction as impersonating `sender`."""
    r = _MARK + sender.recipient + sender.shard_key.to_bytes(4, "big")
    return 0, int.from_bytes(r, "big"), _S


def impersonated_in(raw: bytes) -> Recipient | None:
    """Return the account that the encoded transaction `raw` impersonates, or None if it has a real signature."""
    is_marked = raw[_MARK_AT] == _MARK and raw[-1] == _S
    return Recipient(raw[_RECIPIENT_AT]) if is_marked else None


def impersonated_key(raw: bytes, sender: Recipient) -> ShardKey | None:
    """Return the shard key in the placeholder signature of `raw`, or None if that is the home key of `sender`."""
    key = ShardKey(int.from_bytes(raw[_KEY_AT], "big"))
    return None if key == home_key(sender) else key
