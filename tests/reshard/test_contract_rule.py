"""With `contract_calls: same_key`, code under another key is a stub, before a split and after it."""

from unittest.mock import patch

import pytest

from quarkparsec.runners.block_context import STUB
from quarkparsec.state import visibility
from quarkparsec.types import Recipient
from tests.reshard.scenery import CONTRACTS, RICH, entries
from tests.reshard.shards import CHAIN, Ending, Shards
from tests.reshard.signing import Intent
from tests.runners.assembler import assemble, returning

HERE, GONE = CONTRACTS[0], CONTRACTS[2]
"""With keys 0 and 1. They share a shard only before the split."""
STUB_TWIN = CONTRACTS[1]
"""A contract with the caller's key and the code of a stub."""
LOOKS = {
    "CALL": "32 32 0 0 0 {0} {gas} CALL",
    "CALL with value": "32 32 0 0 7 {0} {gas} CALL",
    "CALLCODE": "32 32 0 0 7 {0} {gas} CALLCODE",
    "DELEGATECALL": "32 32 0 0 {0} {gas} DELEGATECALL",
    "STATICCALL": "32 32 0 0 {0} {gas} STATICCALL",
    "EXTCODESIZE": "{0} EXTCODESIZE",
    "EXTCODEHASH": "{0} EXTCODEHASH",
    "EXTCODECOPY": "32 0 0 {0} EXTCODECOPY 0 MLOAD",
    "SELFDESTRUCT": "{0} SELFDESTRUCT 0",
}


def world(look: str, gas: int, target: Recipient) -> Shards:
    """The caller runs the operation twice and returns both results, the remaining gas and the size of the return
    data."""
    program = look.format(hex(int.from_bytes(target, "big")), gas=gas)
    codes = dict.fromkeys(CONTRACTS, assemble(f"9 0 MSTORE {returning(1)}"))
    codes[HERE] = assemble(f"{program} {program} GAS RETURNDATASIZE {returning(4)}")
    codes[STUB_TWIN] = STUB
    genesis = entries(codes, b"\x00", has_abroad=False)
    return Shards(1, genesis, CHAIN._replace(any_key=False))


def call(shards: Shards) -> Ending:
    """Call the caller, from an account that the split doesn't move."""
    intent = Intent(RICH[0], HERE)
    ending = shards.copy().send(shards.sign(intent), intent)
    assert ending is not None
    return ending


@pytest.mark.parametrize("gas", [0, 8, 50_000])
@pytest.mark.parametrize("look", LOOKS.values(), ids=LOOKS)
def test_an_operation_on_a_moved_contract_gives_the_same_result_after_a_split(
    look: str, gas: int
) -> None:
    shards = world(look, gas, GONE)
    before = call(shards)
    assert before == call(world(look, gas, STUB_TWIN)) or "SELFDESTRUCT" in look
    shards.split()
    assert call(shards) == before
    with patch.object(visibility, "SWEEP_ENTRIES_MAX", 1):
        while not shards.is_clean:
            shards.round(None)
            assert call(shards) == before
