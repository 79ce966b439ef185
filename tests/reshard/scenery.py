"""The accounts of the small state that is split: two contracts and several users for each key, and some special
cases.

The keys are small numbers. One shard holds all of them, each of two shards holds every other one, and so on.
"""

from typing import Final

from quarkparsec.chain.creation import create2_address
from quarkparsec.state.account import DELEGATION_PREFIX
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import Address, Recipient, ShardKey, home_key
from tests.reshard.signing import Signer
from tests.runners.assembler import assemble
from tests.shard.rounds import COINBASE
from tests.simulation.contracts import DEPLOYER, DEPLOYER_CODE, labelled

ETHER: Final = 10**18
KEYS: Final = tuple(map(ShardKey, range(4)))

AUTHORITIES: Final = (Signer("one"), Signer("five"))
VAULT: Final = Recipient(b"\xfa" * 16 + b"\x00\x00\x00\x02")
"""A contract with a random program. Everybody calls it."""
ABSENT: Final = Recipient(b"\xab" * 16 + b"\x00\x00\x00\x03")
SHA256: Final = Recipient(bytes(19) + b"\x02")


def at(kind: int, number: int, key: int) -> Recipient:
    """A recipient whose home key is `key`."""
    return Recipient(bytes((kind,)) * 15 + bytes((number,)) + key.to_bytes(4, "big"))


RICH: Final = tuple(at(0x11, 0, key) for key in KEYS)
POOR: Final = tuple(at(0x22, 0, key) for key in KEYS)
"""Users that have no money and have sent nothing, so they have no entries."""
OLD: Final = tuple(at(0x33, 0, key) for key in KEYS)
"""Users that have a nonce and one wei."""
ABROAD: Final = tuple(Address(at(0x44, key, key ^ 1), key) for key in KEYS)
"""Accounts with a key other than their home's. They can't exist in a cluster with one shard."""
DELEGATED: Final = tuple(at(0x55, 0, key) for key in KEYS)
"""Users that delegate to the first contract of their key."""
CONTRACTS: Final = tuple(at(0xDD, number, key) for key in KEYS for number in range(2))

SALTS: Final = (0, 1)
CHILDREN: Final = (
    assemble("SELFBALANCE 0 SSTORE 1 0 RETURN"),
    assemble("ORIGIN SELFDESTRUCT"),
    assemble("SELFBALANCE 0 SSTORE CALLER BALANCE 1 SSTORE 0 0 REVERT"),
    assemble("7 0 SSTORE CALLER SELFDESTRUCT"),
    assemble("ADDRESS BALANCE 0 SSTORE ORIGIN BALANCE 1 SSTORE 2 0 RETURN"),
)
"""Init codes of at most 32 bytes."""


def born_of(contract: Recipient) -> list[Recipient]:
    """The addresses at which a contract may have created others with CREATE2."""
    return [create2_address(contract, salt, init) for salt in SALTS for init in CHILDREN[:2]]


def entries(
    codes: dict[Recipient, bytes], vault: bytes, *, has_abroad: bool, shift: int = 0
) -> dict[Address, GenesisEntry]:
    """The genesis, with the given programs. `has_abroad`: with accounts that have another key than their home's.

    `shift`: how many keys from its home each of the programs lives.
    """
    made: dict[Address, GenesisEntry] = {}

    def put(who: Recipient, balance: int, key: ShardKey | None = None, nonce: int = 0) -> None:
        address = Address(who, home_key(who) if key is None else key)
        made[address] = GenesisEntry(address.shard_key, nonce, balance, b"", {})

    for who in RICH:
        put(who, ETHER)
    for who in OLD:
        put(who, 1, nonce=7)
    put(COINBASE, 1)
    for who, key in ABROAD if has_abroad else ():
        put(who, ETHER, key, nonce=3)
    for contract, code in (codes | {VAULT: vault, DEPLOYER: DEPLOYER_CODE}).items():
        key = home_key(contract)
        if shift and contract != DEPLOYER:
            key = KEYS[(key + shift) % len(KEYS)]
        made[Address(contract, key)] = GenesisEntry(key, 1, 1_000_000, code, {})
    for who in DELEGATED:
        key = home_key(who)
        code = DELEGATION_PREFIX + CONTRACTS[2 * key]
        made[Address(who, key)] = GenesisEntry(key, 5, ETHER, code, {})
    for signer in AUTHORITIES:
        put(signer.recipient, ETHER)
        # It can delegate to this contract with its own key.
        delegate = delegate_of(signer)
        key = home_key(signer.recipient)
        made[Address(delegate, key)] = GenesisEntry(key, 1, 50, codes[CONTRACTS[0]], {})
    # Money at the addresses of contracts that may be created later.
    for contract in CONTRACTS[::3]:
        put(born_of(contract)[0], 77)
    return made


def delegate_of(signer: Signer) -> Recipient:
    """A contract with the authority's key."""
    return at(0xD7, 0, home_key(signer.recipient))


def creation_of(code: bytes) -> bytes:
    """Init code that deploys a program and records its initial balance."""
    program = f"SELFBALANCE 9 SSTORE {len(code)} DUP1 @code 0 CODECOPY 0 RETURN .code"
    return labelled(program) + code
