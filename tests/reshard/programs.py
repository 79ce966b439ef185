"""Random programs and transactions that hypothesis can shrink.

A program combines the results of all its operations, then returns and logs them and stores some, so that any
difference shows. Contracts call and inspect all accounts of the genesis, wherever they live, and contracts that are
created later.
"""

from typing import Final

from hypothesis import strategies as st

from quarkparsec.types import Recipient, ShardKey, home_key
from tests.reshard.row_programs import row_programs
from tests.reshard.scenery import (
    ABROAD,
    ABSENT,
    AUTHORITIES,
    CHILDREN,
    CONTRACTS,
    DELEGATED,
    KEYS,
    OLD,
    POOR,
    RICH,
    SALTS,
    SHA256,
    VAULT,
    born_of,
    creation_of,
    delegate_of,
)
from tests.reshard.signing import Intent
from tests.runners.assembler import assemble
from tests.shard.rounds import COINBASE
from tests.simulation.contracts import DEPLOYER

RECIPIENTS: Final = (
    *CONTRACTS,
    *POOR,
    *OLD,
    *RICH,
    *DELEGATED,
    *(address.recipient for address in ABROAD),
    *(signer.recipient for signer in AUTHORITIES),
    VAULT,
    DEPLOYER,
    COINBASE,
    ABSENT,
    SHA256,
)
CALL_GAS: Final = 90_000

_GATHER: Final = assemble("0 MLOAD 31 MUL ADD 0 MSTORE")
"""Combines an operation's result on the stack with the earlier results in memory."""

amounts = st.sampled_from([0, 1, 5, 1_000])


def _number(recipient: Recipient) -> str:
    return hex(int.from_bytes(recipient, "big"))


@st.composite
def operations(draw: st.DrawFn, targets: tuple[Recipient, ...]) -> bytes:
    """An operation that leaves one word on the stack."""
    target = _number(draw(st.sampled_from(targets)))
    value = draw(amounts)
    child = draw(st.sampled_from(CHILDREN))
    word, size = int.from_bytes(child, "big"), len(child)
    salt, slot = draw(st.sampled_from(SALTS)), draw(st.integers(0, 2))
    window = "32 32 0 0"
    program = draw(
        st.sampled_from(
            [
                f"{target} BALANCE",
                f"{target} EXTCODEHASH",
                f"{target} EXTCODESIZE",
                f"32 0 64 {target} EXTCODECOPY 64 MLOAD",
                f"{window} {value} {target} {CALL_GAS} CALL 32 MLOAD ADD RETURNDATASIZE ADD",
                f"{window} {value} {target} {CALL_GAS} CALLCODE 32 MLOAD ADD RETURNDATASIZE ADD",
                f"{window} {target} {CALL_GAS} DELEGATECALL 32 MLOAD ADD RETURNDATASIZE ADD",
                f"{window} {target} {CALL_GAS} STATICCALL 32 MLOAD ADD RETURNDATASIZE ADD",
                f"{word} 96 MSTORE {size} {128 - size} {value} CREATE",
                f"{word} 96 MSTORE {salt} {size} {128 - size} {value} CREATE2",
                f"{slot} SLOAD 1 ADD {slot} SSTORE {slot} SLOAD",
                f"{slot} TLOAD {value} ADD {slot} TSTORE {slot} TLOAD",
                f"0 {slot} SSTORE 1",
                "SELFBALANCE",
                "CALLER BALANCE",
                "ORIGIN BALANCE",
                "CALLER EXTCODEHASH",
                "ORIGIN EXTCODEHASH",
                f"{window} {value} CALLER {CALL_GAS} CALL",
                f"{window} {value} ORIGIN {CALL_GAS} CALL",
                f"{target} BALANCE {window} {value} {target} {CALL_GAS} CALL ADD {target} BALANCE ADD",
                "GAS",
                "CALLVALUE",
            ]
        )
    )
    return assemble(program)


@st.composite
def programs(draw: st.DrawFn, contract: Recipient | None = None) -> bytes:
    """The code of a contract. It may call the contracts that it creates."""
    born = born_of(contract) if contract else []
    targets = (*RECIPIENTS, *born)
    body = draw(st.lists(operations(targets), min_size=1, max_size=5))
    beneficiary = _number(draw(st.sampled_from(targets)))
    endings = [
        "0 MLOAD 3 SSTORE 32 0 LOG0 32 0 RETURN",
        "32 0 LOG0 32 0 RETURN",
        "32 0 RETURN",
        "32 0 REVERT",
        f"{beneficiary} SELFDESTRUCT",
    ]
    return b"".join(each + _GATHER for each in body) + assemble(draw(st.sampled_from(endings)))


@st.composite
def intents(draw: st.DrawFn, has_abroad: bool) -> Intent:
    """One transaction. `has_abroad`: whether some accounts have keys other than their homes'."""
    kinds = ["call", "call", "call", "vault", "pay", "create", "deploy", "own key", "authorize"]
    kind = draw(st.sampled_from([*kinds, "abroad", "native"] if has_abroad else kinds))
    sender = draw(st.sampled_from([*RICH, *DELEGATED]))
    value = draw(amounts)
    contract = draw(st.sampled_from(CONTRACTS))
    key = draw(st.sampled_from([None, *KEYS]))
    match kind:
        case "vault":
            return Intent(sender, VAULT, value, frame_key=key)
        case "pay":
            users = [each for each in RECIPIENTS if each not in (VAULT, DEPLOYER)]
            return Intent(sender, draw(st.sampled_from(users)), value)
        case "create":
            return Intent(sender, None, value, creation_of(draw(programs())), frame_key=key)
        case "deploy":
            salt = draw(st.sampled_from(SALTS)).to_bytes(32, "big")
            data = salt + draw(st.sampled_from(CHILDREN))
            return Intent(sender, DEPLOYER, value, data, frame_key=key)
        case "own key":
            return Intent(sender, draw(_of_key(home_key(sender))), value, key=home_key(sender))
        case "abroad":
            address = draw(st.sampled_from(ABROAD))
            to = draw(_of_key(address.shard_key))
            return Intent(address.recipient, to, value, key=address.shard_key)
        case "native":
            address = draw(st.sampled_from(ABROAD))
            to_key = home_key(contract)
            return Intent(address.recipient, contract, value, key=address.shard_key, to_key=to_key)
        case "authorize":
            return draw(_authorizations(sender, value))
    return Intent(sender, contract, value)


def _of_key(key: ShardKey) -> st.SearchStrategy[Recipient]:
    return st.sampled_from([each for each in RECIPIENTS if home_key(each) == key])


@st.composite
def _authorizations(draw: st.DrawFn, sender: Recipient, value: int) -> Intent:
    signer = draw(st.sampled_from(AUTHORITIES))
    nonce = draw(st.integers(0, 2))
    delegate = draw(
        st.sampled_from([delegate_of(signer), CONTRACTS[0], CONTRACTS[3], VAULT, bytes(20)])
    )
    to = draw(st.sampled_from([signer.recipient, CONTRACTS[1], CONTRACTS[2], RICH[3]]))
    return Intent(sender, to, value, authorizations=(signer.authorize(delegate, nonce),))


def codes() -> st.SearchStrategy[dict[Recipient, bytes]]:
    """A program for each contract."""
    return st.fixed_dictionaries(
        {contract: programs(contract) | row_programs() for contract in CONTRACTS}
    )
