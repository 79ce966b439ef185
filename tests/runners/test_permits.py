"""A mint only adds to a balance, in both interpreters, unless the chain has kept the minter's ordinary call."""

import pytest

from quarkparsec.chain.permissions import Permissions
from quarkparsec.chain.permissions.role_code import MINTER_CODE
from quarkparsec.chain.permissions.roles import MINTER
from quarkparsec.runners.dispatch import execute
from quarkparsec.state.account import DELEGATION_PREFIX
from tests.runners.assembler import assemble
from tests.runners.evm.engines import native, plain
from tests.runners.scene import ETHER, KEY, SENDER, Scene, done, recipient

PAYEE, OTHER = recipient(1), recipient(2)
MINT = 0x4F5AAABA
COUNTS, REFUSES = assemble("0 SLOAD 1 ADD 0 SSTORE"), assemble("0 0 REVERT")
BLAKE2F = (9).to_bytes(20)
"""A precompiled contract that fails without an input."""


@pytest.fixture(autouse=True, params=[plain, native])
def _engine(request):
    with request.param():
        yield


def scene(code=MINTER_CODE):
    """A shard on which the sender and OTHER may mint, but not deploy."""
    made = Scene(permissions=Permissions(deployers=frozenset({recipient(9)})))
    roles = {int.from_bytes(each): 1 for each in (SENDER, OTHER)}
    made.contract(MINTER, code, balance=ETHER, storage=roles)
    return made


def succeeds(stage, to, data, is_direct=True):
    block = stage.block._replace(direct_mints=is_direct)
    return bool(done(execute(stage.working, stage.transaction(to, data=data), KEY, block)).status)


def calling(account, size=0):
    return f"0 0 {size} 28 0 {int.from_bytes(account)} GAS CALL POP"


@pytest.mark.parametrize("is_direct", [True, False])
@pytest.mark.parametrize(
    ("payee", "code"),
    [(PAYEE, REFUSES), (PAYEE, DELEGATION_PREFIX + OTHER), (BLAKE2F, b"")],
    ids=["a contract", "a delegation", "a precompiled contract"],
)
def test_nobody_can_refuse_a_direct_mint(payee, code, is_direct):
    stage = scene()
    stage.contract(OTHER, REFUSES)
    stage.contract(payee, code)
    data = MINT.to_bytes(4) + payee.rjust(32, b"\0") + (5).to_bytes(32)
    assert succeeds(stage, MINTER, data, is_direct) == is_direct
    assert stage.entry(payee).balance == ETHER - stage.entry(MINTER).balance == 5 * is_direct


@pytest.mark.parametrize("is_direct", [True, False])
@pytest.mark.parametrize("wei", [0, 5])
def test_a_direct_mint_runs_no_code_although_the_calls_around_it_do(wei, is_direct):
    stage = scene()
    stage.contract(PAYEE, COUNTS)
    data = f"{MINT} 0 MSTORE {int.from_bytes(PAYEE)} 32 MSTORE {wei} 64 MSTORE"
    calls = f"{calling(PAYEE)} {calling(MINTER, 68)} {calling(PAYEE)}"
    assert succeeds(stage, stage.contract(OTHER, assemble(f"{data} {calls}")), b"", is_direct)
    assert (stage.entry(PAYEE).balance, stage.slot(PAYEE, 0)) == (wei, 2 if is_direct else 3)


def test_another_contract_at_the_minters_address_makes_ordinary_calls():
    stage = scene(assemble(calling(PAYEE)))
    stage.contract(PAYEE, COUNTS)
    assert succeeds(stage, MINTER, b"")
    assert stage.slot(PAYEE, 0) == 1
