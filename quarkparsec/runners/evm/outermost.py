"""The outermost frame, which transactions (`runner`) and unsigned calls (`call`) have in common."""

from msgspec import Struct

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.transaction import AccessList, warm_keys
from quarkparsec.runners.evm import faults
from quarkparsec.runners.evm.contract_rule import visible_code
from quarkparsec.runners.evm.faults import VMError
from quarkparsec.runners.evm.frame import Frame, Message
from quarkparsec.runners.evm.world import World
from quarkparsec.runners.permits import grants_admin_role, make_admin, may_delegate, refill_reserve
from quarkparsec.runners.transfer import is_spread_switch
from quarkparsec.state.account import delegate_of
from quarkparsec.state.spreading import SPREAD_ADDRESS, SWITCH_ON
from quarkparsec.types import Recipient


class Outermost(Struct, frozen=True):
    """The result of the outermost frame."""

    gas_left: int
    output: bytes
    contract: Recipient | None
    fault: VMError | None


def make_warm(world: World, to: Recipient | None, access_list: AccessList) -> None:
    """Warm the accounts and slots that start warm (EIP-2929, EIP-2930, EIP-3651), and record whether `access_list`
    requests spread contracts.
    """
    journal, block = world.journal, world.block
    journal.begin_warm(PRECOMPILES[block.fork])
    journal.begin_warm((world.origin, block.coinbase, to or world.origin))
    for recipient, slots in access_list:
        journal.begin_warm(warm_keys(recipient, slots))
        world.has_access_list = True
        world.spreads |= recipient == SPREAD_ADDRESS


def run_outermost(
    world: World, to: Recipient | None, value: int, data: bytes, gas: int
) -> Outermost:
    """Run a transaction's outermost frame: a call of `to`, or a creation if `to` is None. `gas` is what is left after
    the intrinsic gas."""
    if to is None:
        return _create(world, value, data, gas)
    if is_spread_switch(to, data, world.block):
        world.journal.spread_creations(world.origin, is_on=data == SWITCH_ON)
    if grants_admin_role(world.block, world.origin, to, data):
        make_admin(world.journal, to, world.origin)
        refill_reserve(world.journal, world.block, to, data)
    rules = world.rules
    precompile = rules.precompiles.get(to)
    code = b"" if precompile else visible_code(world, to)
    delegate = delegate_of(code) if rules.delegates else None
    if delegate is not None and not may_delegate(world.journal, world.block, to):
        code = b""
    elif delegate is not None:
        world.journal.make_warm(delegate)
        code = visible_code(world, delegate)
    frame = Frame(world, Message(world.origin, to, value, data, 0, False), code, gas)
    fault = world.run_call(frame, precompile, pays=True)
    return Outermost(frame.gas, frame.output, None, fault)


def give_up(world: World, to: Recipient | None) -> Outermost:
    """Return the result of a transaction in an old block that fails without running, because it needed too many runs
    or too long: no effects, and no gas left."""
    return Outermost(0, b"", None if to else _contract(world), VMError(faults.GIVEN_UP))


def _create(world: World, value: int, initcode: bytes, gas: int) -> Outermost:
    contract = _contract(world)
    world.journal.make_warm(contract)
    frame = Frame(world, Message(world.origin, contract, value, b"", 0, False), initcode, gas)
    fault = world.rules.run_creation(frame)
    return Outermost(frame.gas, frame.output, contract, fault)


def _contract(world: World) -> Recipient:
    """Return the address of the new contract. The sender's nonce already includes this transaction."""
    return create_address(world.origin, world.journal.entry(world.origin).nonce - 1)
