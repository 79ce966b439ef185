"""A factory that creates whatever it is given, and calls of it for a chain with `children_at_home`."""

from itertools import count

from quarkparsec.chain.creation import PLACEMENT, create2_address
from quarkparsec.runners.lua import deployable
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.types import home_key
from tests.runners.assembler import assemble
from tests.simulation.contracts import labelled, words
from tests.simulation.lockstep.scenes import ENTRANCE, GOLD, user
from tests.simulation.tokens import order as token_order

NURSERY = b"\x9c" * 16 + (1).to_bytes(4, "big")
NURSERY_CODE = labelled(
    """
    96 CALLDATASIZE SUB 96 32 CALLDATACOPY
    32 CALLDATALOAD
    :next
    1 SWAP1 SUB
    DUP1 0 CALLDATALOAD ADD 96 CALLDATASIZE SUB 32 SELFBALANCE CREATE2
    32 0 0 0 0 DUP6 GAS CALL POP
    32 0 LOG1
    DUP1 @next JUMPI
    64 CALLDATALOAD @fail JUMPI STOP
    :fail 0 0 REVERT
    """
)
"""(first salt, count, fail) ‖ init code: creates children with the call's money, and calls each, as a factory
initialises a pair. Logs each child's address and its answer."""

CLONER = b"\xc1" * 16 + (1).to_bytes(4, "big")
"""Creates a contract without code by its nonce, whatever it is asked, and answers 0."""

FACTORIES = {
    NURSERY: GenesisEntry(1, 1, 0, NURSERY_CODE, {}),
    CLONER: GenesisEntry(1, 1, 0, assemble("0 0 0 CREATE 32 0 RETURN"), {}),
}

_COUNTER = assemble("1 SLOAD 1 ADD DUP1 1 SSTORE 0 SLOAD ADD 0 MSTORE 32 0 LOG0 32 0 RETURN")
COUNTER = (
    labelled(f"SELFBALANCE 0 SSTORE {len(_COUNTER)} DUP1 @code 0 CODECOPY 0 RETURN .code")
    + _COUNTER
)
"""Init code of a contract that answers with the number of its calls, plus the money that it began with."""
WITHOUT_CODE = assemble("7 0 SSTORE")
FLEETING = assemble("7 0 SSTORE ORIGIN SELFDESTRUCT")
FAILING = assemble("7 0 SSTORE 0 0 REVERT")
IN_LUA = deployable(b'contract { "constructor() payable" } function constructor() end')


def order(salt, init=COUNTER, *, children=1, fails=False):
    return words(salt, children, int(fails)) + init


def child_of(salt, init=COUNTER):
    return create2_address(NURSERY, salt, init)


def salt_for(shard_id, first, init=COUNTER):
    """A salt whose child has its home in one of four shards."""
    return next(each for each in count(first) if home_key(child_of(each, init)) % 4 == shard_id)


FAR, NEAR, FUNDED, ROUTED, PLACED, NAMED, SPREAD, UNDONE = (
    salt_for(1 if index == 1 else 2, 100 * index) for index in range(8)
)
SIBLINGS = next(
    salt
    for salt in count(1_000)
    if len({1, *(home_key(child_of(salt + each)) % 4 for each in range(2))}) == 3
)
"""The first of two salts whose children have their homes in two other shards than the factory."""


def child_calls(call):
    """One transaction for each way in which a child can come about, or not. `call` signs them."""
    yield "a child", call(user(1), NURSERY, order(FAR), 3)
    yield "a call of a child", call(user(0), child_of(FAR), words(0))
    yield "a child that exists", call(user(1), NURSERY, order(FAR))
    yield "a child in its factory's shard", call(user(1), NURSERY, order(NEAR))
    yield "money for a future child", call(user(0), child_of(FUNDED), value=5)
    yield "a funded child", call(user(0), NURSERY, order(FUNDED), 3)
    yield "siblings", call(user(1), NURSERY, order(SIBLINGS, children=2))
    yield "a child through a router", call(user(3), ENTRANCE, words(NURSERY) + order(ROUTED))
    yield "a factory that reverts", call(user(1), NURSERY, order(UNDONE, fails=True))
    for name, init in (
        ("a child without code", WITHOUT_CODE),
        ("a child that destroys itself", FLEETING),
        ("a child that fails", FAILING),
        ("a child in Lua", IN_LUA),
    ):
        yield name, call(user(1), NURSERY, order(salt_for(2, 0, init), init), 3)
    in_lua = token_order("count(address,uint256)", CLONER, 0)
    yield "a factory that Lua calls", call(user(2), GOLD, in_lua)
    yield "a spread child", call(user(1), NURSERY, order(SPREAD), listed=(SPREAD_ADDRESS,))
    request = {"listed": (PLACEMENT,), "slots": (words(7),)}
    yield "a child with a requested key", call(user(1), NURSERY, order(PLACED), **request)
    named = user(1, 1)
    yield (
        "a child under a named key",
        call(named, NURSERY, order(NAMED), key=home_key(named.recipient)),
    )
