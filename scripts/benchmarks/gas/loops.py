"""Loops that are slow for their gas: each opcode and precompiled contract, with the worst arguments.

A body is repeated until the code is long enough that the jump back doesn't count. It must leave the stack as it was.
"""

import hashlib
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final, NamedTuple

from benchmarks.assembler import assemble, push
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.rules import CODE_SIZE_LIMIT_MAX
from quarkparsec.runners.evm.precompiles import alt_bn128, bls12_381
from quarkparsec.types import Recipient

CODE_BYTES: Final = 1_000
"""The size of an ordinary loop."""

CODE_BYTES_LONG: Final = 24_000
"""The size of a loop that nearly fills a contract."""

SLOTS: Final = 16_384
"""Slots that are there to be read cold; as many accounts have a wei. 30 M gas pay for 14,286."""

FIRST_ACCOUNT: Final = 0xAA << 152
"""Where these accounts begin: one at each number."""


def account(number: int) -> Recipient:
    return Recipient((FIRST_ACCOUNT + number).to_bytes(20, "big"))


STOPS, REVERTS, SPENDS, RECURS, DESTROYS = (account(SLOTS + number) for number in range(1, 6))
LACKS, CALLS_IN_VAIN, COUNTS, UNDOES = (account(SLOTS + number) for number in range(6, 10))

PROGRAM: Final = account(2 * SLOTS)
"""The first of the contracts that a loop brings along."""

PROGRAMS: Final = 1_024
"""How many of them there may be: more than a process remembers."""

CALLEES: Final = {
    STOPS: assemble("STOP"),
    REVERTS: assemble("0 0 REVERT"),
    SPENDS: assemble("INVALID"),
    RECURS: assemble("0 0 0 0 0 ADDRESS GAS CALL STOP"),
    DESTROYS: assemble("CALLER SELFDESTRUCT"),
    LACKS: assemble("1 0 0 CALLER EXTCODECOPY"),
    CALLS_IN_VAIN: assemble("PUSH0 " * 6 + "STATICCALL"),
    COUNTS: assemble("SELFBALANCE"),
    UNDOES: assemble("1 0 TSTORE 0 0 REVERT"),
}


COLD_CODES: Final = {
    "JUMPDEST": "JUMPDEST",
    "PUSH0, POP": "PUSH0 POP",
    "ADD": "DUP1 ADD",
    "MUL": "DUP1 MUL",
}
"""The bodies that fill contracts of nearly 24 KB."""

COLD_CONTRACTS: Final = 64
"""The contracts of each kind. They are called in turn, so none runs often enough to be compiled."""


def cold_contract(kind: int, number: int) -> Recipient:
    return account(SLOTS + (kind + 1) * COLD_CONTRACTS + number)


def cold_contracts() -> Iterator[tuple[Recipient, bytes]]:
    for kind, body in enumerate(COLD_CODES.values()):
        code = assemble(body)
        for number in range(COLD_CONTRACTS):
            yield (
                cold_contract(kind, number),
                push(number + 3) + code * (CODE_BYTES_LONG // len(code)),
            )


STORED: Final = 2_048
"""Contracts of 24 KB in the database that stop at once: more than a shard caches."""

FIRST_STORED: Final = FIRST_ACCOUNT + 3 * SLOTS


def stored_contracts() -> Iterator[tuple[Recipient, bytes]]:
    for number in range(STORED):
        yield (
            account(3 * SLOTS + number),
            number.to_bytes(3, "big").ljust(CODE_BYTES_LONG, b"\x5b"),
        )


class Loop(NamedTuple):
    """A program that runs until its gas is gone."""

    name: str
    code: bytes
    data: bytes = b""
    program: Callable[[int], bytes] | None = None
    """The codes of the contracts from PROGRAM on, by their number."""


def loop(name: str, body: str, before: str = "", size: int = CODE_BYTES) -> Loop:
    """Return a loop that runs `before` once, and then `body` until the gas is gone."""
    start, code = assemble(before), assemble(body)
    turns = max(1, size // len(code))
    back = push(len(start)) + assemble("JUMP")
    return Loop(name, start + assemble("JUMPDEST") + code * turns + back)


WORD: Final = hex(2**256 - 0x1234567)
HALF: Final = hex(2**128 - 159)
NEGATIVE: Final = hex(2**255 + 12345)


def loops() -> list[Loop]:
    """Return the loops of all opcodes and precompiles."""
    return [
        *_arithmetic(),
        *_environment(),
        *_memory(),
        *_state(),
        *_calls(),
        *_misses(),
        *_creations(),
        *_cold_code(),
        *_large_code(),
        *_precompiles(),
    ]


def _arithmetic() -> Iterator[Loop]:
    yield Loop("JUMP", assemble("JUMPDEST 0 JUMP"))
    yield Loop("JUMPI", assemble("JUMPDEST 1 0 JUMPI"))
    yield Loop("JUMP to a computed place", assemble("JUMPDEST 0 MLOAD JUMP"))
    yield loop("JUMPDEST", "JUMPDEST")
    yield loop("JUMPDEST, in the largest contract", "JUMPDEST", size=CODE_SIZE_LIMIT_MAX - 4)
    yield loop("PUSH0, POP", "PUSH0 POP")
    yield loop("PUSH32, POP", f"{WORD} POP")
    yield loop("DUP1, POP", "DUP1 POP", "1")
    yield loop("SWAP16", "SWAP16", " ".join(["1"] * 17))
    for name in ("ADD", "MUL", "SUB", "AND", "OR", "XOR", "LT", "GT", "SLT", "SGT", "EQ"):
        yield loop(name, f"DUP2 {name}", f"{WORD} {WORD}")
    for name in ("DIV", "MOD", "SDIV", "SMOD"):
        yield loop(name, f"DUP2 DUP2 {name} SWAP2 POP", f"{HALF} {NEGATIVE} 0")
    for name in ("ADDMOD", "MULMOD"):
        yield loop(name, f"DUP3 DUP3 DUP3 {name} XOR", f"{HALF} {WORD} {WORD}")
    yield loop("EXP of one byte", "255 DUP2 EXP POP", WORD)
    yield loop("EXP of 32 bytes", "DUP1 DUP1 EXP POP", WORD)
    yield loop("ISZERO", "ISZERO", "1")
    yield loop("NOT", "NOT", "1")
    yield loop("CLZ", "DUP1 CLZ XOR", WORD)
    for name in ("SHL", "SHR", "SAR", "BYTE", "SIGNEXTEND"):
        yield loop(name, f"DUP2 7 {name} XOR", f"{WORD} 0")


def _environment() -> Iterator[Loop]:
    names = (
        "ADDRESS ORIGIN CALLER CALLVALUE CALLDATASIZE CODESIZE GASPRICE RETURNDATASIZE COINBASE TIMESTAMP NUMBER"
        " PREVRANDAO GASLIMIT CHAINID SELFBALANCE BASEFEE BLOBBASEFEE PC MSIZE GAS"
    )
    for name in names.replace("PREVRANDAO", "DIFFICULTY").split():
        yield loop(name, f"{name} XOR", "0")
    yield loop("CALLDATALOAD", "5 CALLDATALOAD XOR", "0")
    yield loop("BLOCKHASH", "4 BLOCKHASH POP")
    yield loop("BLOBHASH", "4 BLOBHASH POP")


def _memory() -> Iterator[Loop]:
    yield loop("MLOAD", "0 MLOAD POP")
    yield loop("MSTORE", "DUP1 0 MSTORE", WORD)
    yield loop("MSTORE8", "DUP1 0 MSTORE8", WORD)
    yield loop("MSTORE, growing", "MSIZE MSIZE MSTORE")
    yield loop("KECCAK256 of nothing", "0 0 SHA3 POP")
    yield loop("KECCAK256 of 32 bytes", "32 0 SHA3 POP")
    yield loop("KECCAK256 of 100 KB", "100000 0 SHA3 POP")
    for name in ("CALLDATACOPY", "CODECOPY", "MCOPY"):
        yield loop(f"{name} of 1 byte", f"1 0 0 {name}")
        yield loop(f"{name} of 100 KB", f"100000 0 0 {name}")
    yield loop("RETURNDATACOPY of nothing", "0 0 0 RETURNDATACOPY")
    for topics in (0, 4):
        yield loop(f"LOG{topics}", "0 " * topics + f"0 0 LOG{topics}")
    yield loop("LOG0 of 10 KB", "10000 0 LOG0")


def _state() -> Iterator[Loop]:
    stops = hex(int.from_bytes(STOPS, "big"))
    for name in ("BALANCE", "EXTCODESIZE", "EXTCODEHASH"):
        yield loop(f"{name}, warm", f"{stops} {name} POP")
        yield loop(f"{name}, cold", f"1 ADD DUP1 {name} POP", hex(FIRST_ACCOUNT))
    yield loop("EXTCODECOPY of 1 byte", f"1 0 0 {stops} EXTCODECOPY")
    yield loop("SLOAD, warm", "0 SLOAD POP")
    yield loop("SLOAD, cold", "1 ADD DUP1 SLOAD POP", "0")
    yield loop("SLOAD, cold and empty", "1 ADD DUP1 SLOAD POP", WORD)
    yield loop("SSTORE, warm", "PUSH0 PUSH0 SSTORE", "0")
    yield loop("SSTORE, there and back", "7 PUSH0 SSTORE PUSH0 PUSH0 SSTORE")
    yield loop("SSTORE, cold", "1 ADD DUP1 DUP1 SSTORE", WORD)
    yield loop("SSTORE of zero, cold", "1 ADD PUSH0 DUP2 SSTORE", "0")
    yield loop("TLOAD", "PUSH0 TLOAD POP")
    yield loop("TSTORE", "GAS PUSH0 TSTORE")
    yield loop("TSTORE, many slots", "GAS DUP1 TSTORE")


def _calls() -> Iterator[Loop]:
    callees = {
        "what stops": STOPS,
        "what reverts": REVERTS,
        "what spends its gas": SPENDS,
        "what asks for its balance": COUNTS,
        "nobody": account(0),
    }
    for name, callee in callees.items():
        to = hex(int.from_bytes(callee, "big"))
        yield loop(f"CALL of {name}", f"0 0 0 0 0 {to} 100 CALL POP")
    for name, callee in (("a code", LACKS), ("a call", CALLS_IN_VAIN)):
        to = hex(int.from_bytes(callee, "big"))
        yield loop(f"CALL of what lacks the gas for {name}", f"0 0 0 0 0 {to} 12 CALL POP")
    to = hex(int.from_bytes(STOPS, "big"))
    yield loop("CALL with value", f"0 0 0 0 1 {to} 100 CALL POP")
    yield loop("CALL with more value than there is", f"0 0 0 0 {WORD} {to} 100 CALL POP")
    yield loop("CALL with 100 KB", f"0 0 100000 0 0 {to} 100 CALL POP")
    for name in ("DELEGATECALL", "STATICCALL"):
        yield loop(name, f"0 0 0 0 {to} 100 {name} POP")
    yield loop("CALLCODE", f"0 0 0 0 0 {to} 100 CALLCODE POP")
    yield loop("CALL, cold", "1 ADD 0 0 0 0 0 DUP6 100 CALL POP", hex(FIRST_ACCOUNT))
    to = hex(int.from_bytes(RECURS, "big"))
    yield loop("CALL, as deep as it goes", f"0 0 0 0 0 {to} GAS CALL POP")
    to = hex(int.from_bytes(DESTROYS, "big"))
    yield loop("SELFDESTRUCT", f"0 0 0 0 0 {to} 10000 CALL POP")


def _misses() -> Iterator[Loop]:
    """Yield loops of cache misses: a reverted frame empties the native interpreter's cache of warm accesses."""
    undo = f"0 0 0 0 0 0x{UNDOES.hex()} 200 CALL POP "
    first = int.from_bytes(PROGRAM, "big")
    bodies = {
        "SLOAD": "{number} SLOAD POP",
        "SSTORE": "GAS {number} SSTORE",
        "STATICCALL": "PUSH0 PUSH0 PUSH0 PUSH0 {callee} GAS STATICCALL POP",
    }
    for name, body in bodies.items():
        accesses = [
            body.format(number=number, callee=hex(first + number)) for number in range(1, 33)
        ]
        missing = loop(f"{name}, never cached", undo + " ".join(accesses))
        yield missing._replace(program=lambda _: assemble("STOP"))
    for name, callee in (("what reverts", REVERTS), ("what is undone", UNDOES)):
        failing = f"PUSH0 PUSH0 PUSH0 PUSH0 0x{callee.hex()} GAS DELEGATECALL POP"
        yield loop(f"DELEGATECALL of {name}", failing)


def _creations() -> Iterator[Loop]:
    # What is created jumps to its end: that takes a look at all of the code. Each is another one.
    jump = int.from_bytes(assemble("49151 JUMP").ljust(32, b"\x60"), "big")
    fill = f"49120 0 0 CALLDATACOPY {hex(jump)} 0 MSTORE 0x5b 49151 MSTORE8"
    yield loop("CREATE of nothing", "0 0 0 CREATE POP")
    yield loop("CREATE2 of nothing", "GAS 0 0 0 CREATE2 POP")
    for name, salt in (("CREATE", ""), ("CREATE2", "0 ")):
        body = f"GAS 49000 MSTORE {salt}49152 0 0 {name} POP"
        yield loop(f"{name} with 48 KB of init code", body, fill)._replace(data=b"\x60" * 49_152)


def _cold_code() -> Iterator[Loop]:
    """Yield loops over so much code that none of it runs often."""
    for kind, (name, body) in enumerate(COLD_CODES.items()):
        yield loop(f"{name}, 24 KB", body, "1", CODE_BYTES_LONG)
        first = hex(int.from_bytes(cold_contract(kind, 0), "big"))
        callee = f"DUP6 {COLD_CONTRACTS - 1} AND {first} ADD"
        turn = f"1 ADD 0 0 0 0 0 {callee} GAS CALL POP"
        yield loop(f"{name} in {COLD_CONTRACTS} contracts of 24 KB", turn, "0")


def _large_code() -> Iterator[Loop]:
    """Yield loops over codes of the largest sizes that rules can allow. All differ, and jump to their ends."""

    def jumping(size: int, number: int) -> bytes:
        start = push(size - 1) + assemble("JUMP") + number.to_bytes(2, "big") + bytes(32)
        return start.ljust(size - 1, b"\0") + assemble("JUMPDEST")

    first = hex(int.from_bytes(PROGRAM, "big"))
    for name, count in (("one", 1), (f"{PROGRAMS:,}", PROGRAMS)):
        turn = f"1 ADD 0 0 0 0 0 DUP6 {count - 1} AND {first} ADD GAS CALL POP"
        calling = loop(f"CALL of {name} of the largest contracts", turn, "0")
        yield calling._replace(program=partial(jumping, CODE_SIZE_LIMIT_MAX))
    turn = f"1 ADD 0 0 0 0 0 DUP6 {STORED - 1} AND {hex(FIRST_STORED)} ADD GAS CALL POP"
    yield loop("CALL of more stored contracts than a shard caches", turn, "0")
    size = 2 * CODE_SIZE_LIMIT_MAX
    body = f"GAS 100 MSTORE {size} 0 0 CREATE POP"
    creating = loop("CREATE with the largest init code", body, f"{size} 0 0 CALLDATACOPY")
    yield creating._replace(data=jumping(size, 0))


def _precompiles() -> Iterator[Loop]:
    for recipient in sorted(PRECOMPILES["osaka"]):
        number = int.from_bytes(recipient, "big")
        for name, data in _INPUTS[number].items():
            size, to = len(data), hex(number)
            before = f"{size} 0 0 CALLDATACOPY"
            body = f"0 0 {size} 0 {to} GAS STATICCALL POP"
            yield loop(f"{number:#04x} {name}", body, before)._replace(data=data)


def _numbers(*numbers: int, size: int = 32) -> bytes:
    return b"".join([number.to_bytes(size, "big") for number in numbers])


def _powers(base: int, exponent: int, modulus: int) -> bytes:
    """Return MODEXP's input for numbers of these byte lengths: an exponent of ones, and an even modulus."""
    parts = b"\x77" * base + b"\xff" * (exponent + modulus - 1) + b"\xfe"
    return _numbers(base, exponent, modulus) + parts


BN_G1: Final = _numbers(1, 2)
BN_G2: Final = _numbers(
    11559732032986387107991004021392285783925812861821192530917403151452391805634,
    10857046999023057135944570762232829481370756359578518086990519993285655852781,
    4082367875863433681332203403145435568316851327593401208105741076214120093531,
    8495653923123431417604973247489272438418190587263600148770280649306958101930,
)
BLS_G1: Final = _numbers(
    0x17F1D3A73197D7942695638C4FA9AC0FC3688C4F9774B905A14E3A3F171BAC586C55E83FF97A1AEFFB3AF00ADB22C6BB,
    0x08B3F481E3AAA0F1A09E30ED741D8AE4FCF5E095D5D00AF600DB18CB2C04B3EDD03CC744A2888AE40CAA232946C5E7E1,
    size=64,
)
BLS_G2: Final = _numbers(
    0x024AA2B2F08F0A91260805272DC51051C6E47AD4FA403B02B4510B647AE3D1770BAC0326A805BBEFD48056C8C121BDB8,
    0x13E02B6052719F607DACD3A088274F65596BD0D09920B61AB5DA61BBDC7F5049334CF11213945D57E5AC7D055D042B7E,
    0x0CE5D527727D6E118CC9CDC6DA2E351AADFD9BAA8CBDD3A76D429A695160D12C923AC9CC3BACA289E193548608B82801,
    0x0606C4A02EA734CC32ACD2B02BC28B99CB3E287E85A763AF267492AB572E99AB3F370D275CEC1DA1AAA9075FF05F79BE,
    size=64,
)
SCALAR: Final = b"\xff" * 32
BN_OTHER: Final = alt_bn128.multiply(BN_G1 + SCALAR)
"""Unlike the generator, it has coordinates of full size."""

SECRET_ON_G1: Final = bytes.fromhex(
    "ad3eb50121139aa34db1d545093ac9374ab7bca2c0f3bf28e27c8dcd8fc7cb42d25926fc0c97b336e9f0fb35e5a04c81"
)
"""The commitment to the polynomial x, of which every opening is proved by the group's generator."""

GENERATOR_OF_G1: Final = bytes.fromhex(
    "97f1d3a73197d7942695638c4fa9ac0fc3688c4f9774b905a14e3a3f171bac586c55e83ff97a1aeffb3af00adb22c6bb"
)


def _opening(at: int) -> bytes:
    versioned_hash = b"\x01" + hashlib.sha256(SECRET_ON_G1).digest()[1:]
    return versioned_hash + _numbers(at, at) + SECRET_ON_G1 + GENERATOR_OF_G1


_INPUTS: Final[dict[int, dict[str, bytes]]] = {
    0x01: {
        "ECRECOVER": _numbers(
            0x456E9AEA5E197A1F1AF7A3E85A3212FA4049A3BA34C2289B4C860FC0B0C64EF3,
            28,
            0x9242685BF161793CC25603C231BC2F568EB630EA16AA137D2664AC8038825608,
            0x4F8AE3BD7535248D0BD448298CC2E2071E56992D0774DC340C368AE950852ADA,
        )
    },
    0x02: {"SHA256": b"", "SHA256 of 100 KB": bytes(100_000)},
    0x03: {"RIPEMD160": b"", "RIPEMD160 of 100 KB": bytes(100_000)},
    0x04: {"IDENTITY": b"", "IDENTITY of 100 KB": bytes(100_000)},
    0x05: {
        "MODEXP of small numbers": _powers(8, 32, 8),
        "MODEXP of 32 bytes": _powers(32, 4, 32),
        "MODEXP of 256 bytes": _powers(256, 3, 256),
        "MODEXP of 1 KB": _powers(1024, 32, 1024),
    },
    0x06: {"alt_bn128 addition": BN_OTHER + BN_G1, "alt_bn128 doubling": BN_OTHER + BN_OTHER},
    0x07: {"alt_bn128 multiplication": BN_G1 + SCALAR},
    0x08: {
        "alt_bn128 pairing": BN_G1 + BN_G2,
        "alt_bn128 pairing, 100 pairs": (BN_G1 + BN_G2) * 100,
    },
    0x09: {
        "BLAKE2F": bytes(4) + b"\xff" * 208 + b"\1",
        "BLAKE2F, 1 M rounds": (10**6).to_bytes(4, "big") + bytes(209),
    },
    0x0A: {"KZG": _opening(2**254 - 12345)},
    0x0B: {
        "BLS12-381 G1 addition": BLS_G1 + bls12_381.g1_msm(BLS_G1 + SCALAR),
        "BLS12-381 G1 doubling": BLS_G1 + BLS_G1,
    },
    0x0C: {
        "BLS12-381 G1 MSM": BLS_G1 + SCALAR,
        "BLS12-381 G1 MSM of 128": (BLS_G1 + SCALAR) * 128,
    },
    0x0D: {
        "BLS12-381 G2 addition": BLS_G2 + bls12_381.g2_msm(BLS_G2 + SCALAR),
        "BLS12-381 G2 doubling": BLS_G2 + BLS_G2,
    },
    0x0E: {
        "BLS12-381 G2 MSM": BLS_G2 + SCALAR,
        "BLS12-381 G2 MSM of 128": (BLS_G2 + SCALAR) * 128,
    },
    0x0F: {
        "BLS12-381 pairing": BLS_G1 + BLS_G2,
        "BLS12-381 pairing, 100 pairs": (BLS_G1 + BLS_G2) * 100,
    },
    0x10: {"BLS12-381 map to G1": _numbers(12345, size=64)},
    0x11: {"BLS12-381 map to G2": _numbers(12345, 54321, size=64)},
    0x100: {
        "P256VERIFY": _numbers(
            0xE3B0C44298FC1C149AFBF4C8996FB92427AE41E4649B934CA495991B7852B855,
            0x4EBFB494F5F4C9D7A482E307F0C445AD3F453FD6F34605779376383EFAF75A07,
            0x08183C720CD7CE7229B82C58674AAAC9253329904FAC90D93CBD96A5F9672BC1,
            0x26EFCEBD0EE9E34A669187E18B3A9122B2F733945B649CC9F9F921E9F9DAD812,
            0x90238BDE9CC7BB330D150C67704DD25AE7055205744B6F31BF4070745872D0E6,
        )
    },
}
"""The inputs of each precompile, by its number and by the loop's name."""
