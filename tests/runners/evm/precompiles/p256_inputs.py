"""Valid and invalid signatures for the precompiled contract P256VERIFY."""

from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1, derive_private_key

ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551
MODULUS = 2**256 - 2**224 + 2**192 + 2**96 - 1


def point(factor: int) -> tuple[int, int]:
    numbers = derive_private_key(factor, SECP256R1()).public_key().public_numbers()
    return numbers.x, numbers.y


def signed(digest: int, secret: int) -> tuple[int, ...]:
    nonce = 77
    r = point(nonce)[0] % ORDER
    return digest, r, (digest + r * secret) * pow(nonce, -1, ORDER) % ORDER, *point(secret)


def words(*numbers: int) -> bytes:
    return b"".join(number.to_bytes(32, "big") for number in numbers)


HASH, R, S, X, Y = signed(1234, secret=5)
Y_AT_5 = pow(5**3 - 3 * 5 + Y * Y - X**3 + 3 * X, (MODULUS + 1) // 4, MODULUS)
"""(5, this) is on the curve. For the hash 0, r = s = x is a signature of any key."""

VALID = {
    "ordinary": words(HASH, R, S, X, Y),
    "the other s": words(HASH, R, ORDER - S, X, Y),
    "a hash above the order": words(*signed(2**256 - 1, secret=5)),
    "small numbers": words(0, 5, 5, 5, Y_AT_5),
}
INVALID = {
    "another hash": words(HASH + 1, R, S, X, Y),
    "short": words(HASH, R, S, X, Y)[:-1],
    "long": words(HASH, R, S, X, Y) + b"\0",
    "r is 0": words(HASH, 0, S, X, Y),
    "s is 0": words(HASH, R, 0, X, Y),
    "r isn't reduced": words(0, 5 + ORDER, 5, 5, Y_AT_5),
    "s isn't reduced": words(0, 5, 5 + ORDER, 5, Y_AT_5),
    "x isn't reduced": words(0, 5, 5, 5 + MODULUS, Y_AT_5),
    "off the curve": words(0, 5, 5, 5, Y_AT_5 + 1),
    "the key is infinity": words(HASH, R, S, 0, 0),
    "the sum is infinity": words(-5 * R % ORDER, R, S, X, Y),
}
