"""Small contracts that use shared words in every way, and the accounts of a chain that has them."""

from enum import IntEnum, auto

from quarkparsec.chain.permissions.roles import ListRole, first_entry
from quarkparsec.runners.lua.machine import PREFIX
from quarkparsec.state.account import Spread
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.spreading import SENDER_LIST
from quarkparsec.types import home_key
from tests.shard.four_shards import ETHER, contract_at
from tests.shard.rounds import COINBASE
from tests.simulation.contracts import labelled, words
from tests.simulation.tokens import SOURCE
from tests.simulation.wallet import wallets

USERS = wallets(4, 4)
"""By shard. The last one of shard 2 delegates, and the last one of shard 3 has nearly all money and no role."""
EVERYBODY = [each for some in USERS.values() for each in some]
DELEGATING, WHALE = USERS[2][3], USERS[3][3]

TOKEN, SPREAD_TOKEN, POOL, MINT, CHASE, GOLD = (contract_at(it, 1) for it in (1, 2, 3, 4, 5, 6))
ROBOT, SPREAD_ROBOT, AWAY_ROBOT, TWIN_ROBOT = (contract_at(it, 2) for it in (1, 2, 3, 4))
NOBODY, EMPTY, NO_CODE, MERCHANT = (contract_at(it, 3) for it in (1, 2, 3, 4))
PAYING_CHASE = contract_at(5, 3)
TOKENS = 1_000
"""What everybody has of both tokens."""


class Do(IntEnum):
    """What a robot can do with two arguments. It logs a hash of all results."""

    LOAD = auto()
    STORE = auto()
    ADD = auto()
    PAY = auto()
    BALANCE = auto()
    CODE_HASH = auto()
    CODE_SIZE = auto()
    CALL = auto()
    """Lets another robot do the rest."""
    BORROW = auto()
    """Does the rest with another robot's code, by DELEGATECALL."""
    FOLLOW = auto()
    """Writes the slot whose number is in another one."""
    CREATE = auto()
    BEQUEATH = auto()
    REVERT = auto()


_REST = "0 MLOAD CALLDATASIZE SUB DUP1 0 MLOAD 96 CALLDATACOPY 0 0 SWAP2 96"
_ACTIONS = {
    Do.LOAD: "SLOAD",
    Do.STORE: "SSTORE 0",
    Do.ADD: "SWAP1 DUP2 SLOAD ADD SWAP1 SSTORE 0",
    Do.PAY: "0 0 0 0 DUP6 DUP6 GAS CALL",
    Do.BALANCE: "BALANCE",
    Do.CODE_HASH: "EXTCODEHASH",
    Do.CODE_SIZE: "EXTCODESIZE",
    Do.CALL: f"{_REST} DUP6 DUP6 GAS CALL CALLDATASIZE 0 MSTORE",
    Do.BORROW: f"{_REST} DUP5 GAS DELEGATECALL CALLDATASIZE 0 MSTORE",
    Do.FOLLOW: "SLOAD SSTORE 0",
    Do.CREATE: "0 0 0 CREATE",
    Do.BEQUEATH: "SELFDESTRUCT",
    Do.REVERT: "0 0 REVERT",
}
ROBOT_CODE = labelled(
    "0 :next 64 MSTORE 64 32 SHA3 32 MSTORE"
    " 0 MLOAD DUP1 96 ADD 0 MSTORE DUP1 64 ADD CALLDATALOAD DUP2 32 ADD CALLDATALOAD "
    + " ".join(f"DUP3 CALLDATALOAD {each} EQ @{each.name} JUMPI" for each in Do)
    + " 32 32 LOG0 STOP "
    + " ".join(f":{each.name} {code} @next JUMP" for each, code in _ACTIONS.items())
)

_BALANCE = "0 MSTORE 64 0 SHA3"
_TOKEN = labelled(
    f"""36 CALLDATALOAD CALLER {_BALANCE} DUP2 DUP2 SLOAD {TOKENS} ADD LT @poor JUMPI
    DUP2 DUP2 SLOAD SUB SWAP1 SSTORE
    4 CALLDATALOAD {_BALANCE} SWAP1 DUP2 SLOAD ADD DUP1 0 0 LOG1 SWAP1 SSTORE STOP
    :poor 0 0 REVERT"""
)
"""Stores by how much each balance differs from TOKENS, so most parts of the spread one don't exist."""
_POOL = labelled(
    f"""4 CALLDATALOAD 0 SLOAD ADD DUP1 0 SSTORE 4 CALLDATALOAD 1 SLOAD MUL DIV
    DUP1 1 SLOAD SUB 1 SSTORE CALLER {_BALANCE} SWAP1 DUP2 SLOAD ADD SWAP1 SSTORE"""
)
_MINT = labelled(f"CALLER 0 SLOAD 1 ADD DUP1 0 SSTORE {_BALANCE} SSTORE")
_CHASE = labelled(
    """4 CALLDATALOAD 0 MSTORE 36 CALLDATALOAD
    :step 0 MLOAD SLOAD 0 MSTORE 1 SWAP1 SUB DUP1 @step JUMPI 32 0 LOG0"""
)
_PAYING_CHASE = labelled(
    f"""1 0 MSTORE 40 :step 0 MLOAD SLOAD DUP1 0 MSTORE 36 MLOAD ADD 36 MSTORE 1 SWAP1 SUB DUP1 @step JUMPI
    0x{MERCHANT.hex()} 4 MSTORE 0 0 68 0 0 0x{SPREAD_TOKEN.hex()} GAS CALL"""
)
"""Follows a list, and pays the sum of its links to the merchant."""


def orders(*steps):
    """The data for a robot. A step is what to do, and up to two arguments."""
    return b"".join(words(*(*step, 0, 0)[:3]) for step in steps)


def robot(*steps, at=ROBOT):
    return at, orders(*steps)


def transfer(to, amount, token=TOKEN):
    return token, b"send" + words(to, amount)


def swap(amount):
    return POOL, b"swap" + words(amount)


def mint():
    return MINT, b"mint"


def chase(start, steps):
    """Follows a list, so another shard learns one key in each exchange. Its links are the numbers from 1 to 400."""
    return CHASE, b"walk" + words(start, steps)


def _contract(at, code, storage=(), spread=Spread.NOTHING, key=None):
    slots = {words(slot): word for slot, word in dict(storage).items()}
    return at, GenesisEntry(home_key(at) if key is None else key, 1, 100, code, slots, spread)


def _user(at, balance=ETHER, code=b""):
    return at, GenesisEntry(home_key(at), int(bool(code)), balance, code, {})


_ROLES = {each.recipient: ListRole.ADMIN for each in EVERYBODY if each is not WHALE}
ACCOUNTS = dict(
    [
        *[_user(each.recipient) for each in EVERYBODY],
        _user(DELEGATING.recipient, code=b"\xef\x01\x00" + ROBOT),
        _user(WHALE.recipient, 2**255),
        _contract(TOKEN, _TOKEN),
        _contract(SPREAD_TOKEN, _TOKEN, spread=Spread.STORAGE),
        _contract(POOL, _POOL, {0: 10**9, 1: 10**15}),
        _contract(MINT, _MINT),
        _contract(CHASE, _CHASE, {each: each + 1 for each in range(1, 400)}),
        _contract(PAYING_CHASE, _PAYING_CHASE, {link: link + 1 for link in range(1, 41)}),
        _contract(GOLD, PREFIX + SOURCE),
        _contract(ROBOT, ROBOT_CODE, {1: 2}),
        _contract(TWIN_ROBOT, ROBOT_CODE),
        _contract(SPREAD_ROBOT, ROBOT_CODE + b"\1", {1: 2}, Spread.STORAGE),
        _contract(AWAY_ROBOT, ROBOT_CODE + b"\2", key=2),
        _contract(COINBASE, ROBOT_CODE + b"\3"),
        _contract(NO_CODE, b"", key=0),
        (EMPTY, GenesisEntry(home_key(EMPTY), 0, 0, b"", {words(1): 1})),
        (SENDER_LIST, first_entry(SENDER_LIST, _ROLES)),
    ]
)
