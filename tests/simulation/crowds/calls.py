"""The contracts, the crowd and the ordinary calls."""

from enum import Enum, auto
from functools import cache

from msgspec.structs import replace

from quarkparsec.chain.genesis import sum_up
from quarkparsec.shard.candidate import Candidate
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import home_key
from tests.runners.assembler import assemble
from tests.simulation.contracts import labelled
from tests.simulation.scenery import genesis_of
from tests.simulation.wallet import GWEI, wallets

SHARD_COUNT = 4
CROWD_MAX = 512

WALK_GAS = 2_000_000
"""Enough to defeat batches. The most that a call may have would only make a turn take longer to simulate."""
FEE_CAP = 10**18
"""The base fee rises while calls wait, and must keep none out."""


class Target(Enum):
    """What the crowd calls."""

    FEW = auto()
    """One contract in each shard."""
    OWN = auto()
    """Another contract with each call."""
    SAME = auto()
    """The contract of the ordinary calls."""
    MAZES = auto()
    """One contract in each shard, whose calls enter legs of sums and never settle there."""


def _address(kind, shard_id, number=0):
    return bytes((kind,)) * 14 + number.to_bytes(2, "big") + shard_id.to_bytes(4, "big")


COUNTER, DAPP = _address(0xC1, 2), _address(0xD1, 1)

_WALK = """NUMBER 0 MSTORE CALLER 32 MSTORE
    :step 64 0 SHA3 DUP1 BALANCE ADD 0 MSTORE 45000 GAS GT @step JUMPI 0 0 0 CREATE STOP"""
"""Reads the balances of other accounts in each block, until its gas is used up.
Then it creates a contract. Otherwise a leg of sums would guess the empty balances, and the call would pay."""

_FUNDED = range(0x100000, 0x104000)
_MAZE = f"""NUMBER 0 MSTORE CALLER 32 MSTORE
    :step 64 0 SHA3 {len(_FUNDED)} DUP2 MOD {_FUNDED.start} ADD BALANCE ADD 0 MSTORE 9000 GAS GT @step JUMPI"""
"""A walk through accounts with money, so that every guess is wrong."""

_DAPP = f"""CALLVALUE @pay JUMPI CALLDATASIZE @count JUMPI {_WALK}
    :count 0 0 0 0 0 0x{COUNTER.hex()} GAS CALL STOP
    :pay CALLVALUE :next 0 0 0 0 1 DUP6 0x10000 ADD 0 CALL POP 1 SWAP1 SUB DUP1 @next JUMPI"""
"""With a value, it pays one wei each to so many accounts. With data, it calls the counter. Otherwise it walks."""


def _senders():
    return wallets(SHARD_COUNT, 1 + CROWD_MAX // SHARD_COUNT)


@cache
def genesis():
    codes = {COUNTER: assemble("0 SLOAD 1 ADD 0 SSTORE"), DAPP: labelled(_DAPP)}
    codes |= dict.fromkeys(
        [_target(Target.OWN, each) for each in range(CROWD_MAX)], labelled(_WALK)
    )
    codes |= {_address(0xE2, shard_id): labelled(_MAZE) for shard_id in range(SHARD_COUNT)}
    alloc = {at: GenesisEntry(at[-1], 1, 0, code, {}) for at, code in codes.items()}
    alloc |= {key.to_bytes(20): GenesisEntry(key, 0, key, b"", {}) for key in _FUNDED}
    for group in _senders().values():
        for each in group:
            alloc[each.recipient] = GenesisEntry(home_key(each.recipient), 0, 10**27, b"", {})
    small = genesis_of(SHARD_COUNT, 20, 0)
    return replace(small, gas_limit=30_000_000, transaction_gas_limit=2**24, alloc=sum_up(alloc))


def _target(target, index):
    if target is Target.SAME:
        return DAPP
    if target is Target.MAZES:
        return _address(0xE2, index // SHARD_COUNT % SHARD_COUNT)
    number = index if target is Target.OWN else index // SHARD_COUNT % SHARD_COUNT * SHARD_COUNT
    return _address(0xE1, index // SHARD_COUNT % SHARD_COUNT, number)


def crowd(size, target):
    """Walks with high tips, each of another sender. All shards send them, and only a turn can finish one."""
    calls = []
    for index in range(size):
        sender = _senders()[index % SHARD_COUNT][1 + index // SHARD_COUNT]
        to = _target(target, index)
        call = sender.sign(0, to, 0, b"", WALK_GAS, FEE_CAP, tip=50 * GWEI)
        calls.append(Candidate(call, to[-1], True))
    return calls


def ordinary():
    """Calls of the counter from the dapp's shard and from another one, and a payout to 300 accounts.

    None has a lower gas limit than the crowd, which would give it an advantage.
    """
    senders = _senders()
    calls = [senders[each][0].sign(0, DAPP, 0, b"\1", WALK_GAS, FEE_CAP) for each in (0, 1)]
    calls.append(senders[2][0].sign(0, DAPP, 300, b"", 12_000_000, FEE_CAP))
    return [Candidate(each, DAPP[-1], True) for each in calls]
