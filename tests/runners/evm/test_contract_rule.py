"""By default, contracts can call code under any shard key. Under QuarkChain's rule (`same_key`), a call of code with
another key behaves like a call of 600080fd, whatever the code is."""

from itertools import count

import pytest

from quarkparsec.chain.creation import create2_address, create_address
from quarkparsec.runners.block_context import STUB
from quarkparsec.runners.outcome import Done
from quarkparsec.state.account import DELEGATION_PREFIX
from quarkparsec.types import Recipient, ShardKey, home_key, shard_of
from tests.runners.assembler import assemble, deploying, push, returning
from tests.runners.scene import ETHER, KEY, OTHER_KEY, SENDER, Scene, recipient

CALLER = recipient(1)
TARGET = recipient(2)
DELEGATE = recipient(3)
FACTORY = recipient(4)

RESPONSE = assemble("42 0 MSTORE 32 0 RETURN")
TARGET_CODES = {
    "answers": RESPONSE,
    "reverts": STUB,
    "fails": assemble("INVALID"),
    "stores": assemble("1 0 SSTORE STOP"),
    "stops": assemble("STOP"),
    "loops": assemble("JUMPDEST 0 JUMP"),
}
CALLS = {
    "CALL": "0x20 0 4 0 0 {target} {gas} CALL",
    "CALL with value": "0x20 0 4 0 1 {target} {gas} CALL",
    "CALLCODE": "0x20 0 4 0 0 {target} {gas} CALLCODE",
    "CALLCODE with value": "0x20 0 4 0 1 {target} {gas} CALLCODE",
    "DELEGATECALL": "0x20 0 4 0 {target} {gas} DELEGATECALL",
    "STATICCALL": "0x20 0 4 0 {target} {gas} STATICCALL",
}
LOOKS = {
    "EXTCODESIZE": "{target} EXTCODESIZE",
    "EXTCODEHASH": "{target} EXTCODEHASH",
    "EXTCODECOPY": "32 0 0 {target} EXTCODECOPY 0 MLOAD",
}


def word(who: Recipient) -> str:
    return hex(int.from_bytes(who, "big"))


def caller_code(program: str, gas: int = 50_000) -> bytes:
    """Run the operation twice, cold and then warm. Returns both results, the remaining gas and the return data's
    size."""
    call = program.format(target=word(TARGET), gas=gas)
    return assemble(f"{call} {call} GAS RETURNDATASIZE {returning(4)}")


def same_key(*everywhere: Recipient) -> Scene:
    """A shard with QuarkChain's rule."""
    return Scene(shard_count=2, any_key=False, everywhere=frozenset(everywhere))


def run(program: bytes, target: bytes, target_key: ShardKey, scene: Scene | None = None) -> Done:
    scene = same_key() if scene is None else scene
    scene.contract(CALLER, program, balance=100)
    scene.contract(TARGET, target, shard_key=target_key)
    return scene.execute(CALLER)


@pytest.mark.parametrize("code", TARGET_CODES.values(), ids=TARGET_CODES)
@pytest.mark.parametrize("program", (CALLS | LOOKS).values(), ids=CALLS | LOOKS)
def test_by_default_the_keys_of_contracts_make_no_difference(program: str, code: bytes) -> None:
    any_key = run(caller_code(program), code, OTHER_KEY, Scene(shard_count=2))
    assert any_key == run(caller_code(program), code, KEY, Scene(shard_count=2))


@pytest.mark.parametrize("gas", [0, 2, 8, 50_000, 10_000_000])
@pytest.mark.parametrize("code", TARGET_CODES.values(), ids=TARGET_CODES)
@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_a_call_to_a_foreign_contract_behaves_like_a_call_to_the_stub(
    call: str, code: bytes, gas: int
) -> None:
    program = caller_code(call, gas)
    assert run(program, code, OTHER_KEY) == run(program, STUB, KEY)


@pytest.mark.parametrize("code", TARGET_CODES.values(), ids=TARGET_CODES)
@pytest.mark.parametrize("look", LOOKS.values(), ids=LOOKS)
def test_a_foreign_contracts_visible_code_is_the_stub(look: str, code: bytes) -> None:
    program = caller_code(look)
    assert run(program, code, OTHER_KEY) == run(program, STUB, KEY)


@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_a_call_to_a_contract_of_the_same_key_runs_it(call: str) -> None:
    assert run(caller_code(call), RESPONSE, KEY) != run(caller_code(call), STUB, KEY)


@pytest.mark.parametrize("program", (CALLS | LOOKS).values(), ids=CALLS | LOOKS)
def test_a_contract_without_state_can_be_listed_to_run_under_every_key(program: str) -> None:
    seen = run(caller_code(program), RESPONSE, OTHER_KEY, same_key(TARGET))
    assert seen == run(caller_code(program), RESPONSE, KEY)


def test_a_call_to_a_foreign_contract_moves_no_value() -> None:
    scene = same_key()
    run(caller_code(CALLS["CALL with value"]), RESPONSE, OTHER_KEY, scene)
    assert (scene.entry(CALLER).balance, scene.entry(TARGET).balance) == (100, 0)


def test_a_transaction_to_a_foreign_contract_reverts() -> None:
    scene = same_key()
    scene.contract(TARGET, RESPONSE, shard_key=OTHER_KEY)
    done = scene.execute(TARGET, key=KEY, value=5)
    assert (done.status, done.error, done.output) == (0, "execution reverted", b"")
    assert scene.execute(TARGET, key=OTHER_KEY).status == 1


def test_a_user_with_another_key_can_always_be_paid() -> None:
    scene = same_key()
    scene.contract(CALLER, caller_code(CALLS["CALL with value"]), balance=100)
    scene.state.put(TARGET, 1, shard_key=OTHER_KEY)
    scene.execute(CALLER)
    assert (scene.entry(CALLER).balance, scene.entry(TARGET).balance) == (98, 3)


@pytest.mark.parametrize("account_key", [KEY, OTHER_KEY])
@pytest.mark.parametrize("delegate_key", [KEY, OTHER_KEY])
@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_the_rule_applies_to_the_delegate_and_not_to_the_authority(
    call: str, account_key: ShardKey, delegate_key: ShardKey
) -> None:
    def run_delegated(delegate_code: bytes, account: ShardKey, delegate: ShardKey) -> Done:
        scene = same_key()
        scene.contract(DELEGATE, delegate_code, shard_key=delegate)
        return run(caller_code(call), DELEGATION_PREFIX + DELEGATE, account, scene)

    done = run_delegated(RESPONSE, account_key, delegate_key)
    if delegate_key != KEY:
        assert done == run_delegated(STUB, KEY, KEY)
    else:
        assert done.output[-1] == 1


def test_the_balance_of_a_foreign_contract_is_true() -> None:
    scene = same_key()
    scene.contract(CALLER, assemble(f"{word(TARGET)} BALANCE {returning(1)}"))
    scene.contract(TARGET, RESPONSE, shard_key=OTHER_KEY, balance=7)
    assert scene.execute(CALLER).output[-1] == 7


def test_a_selfdestruct_to_a_foreign_contract_pays_it() -> None:
    scene = same_key()
    run(assemble(f"{word(TARGET)} SELFDESTRUCT"), RESPONSE, OTHER_KEY, scene)
    assert (scene.entry(CALLER).balance, scene.entry(TARGET).balance) == (0, 100)


def is_at_home(contract: Recipient) -> bool:
    """Whether a contract's home is the scene's shard. Only then can it be created without other shards."""
    return shard_of(home_key(contract), 2) == 0


def salt_at_home(initcode: bytes) -> int:
    return next(salt for salt in count(9) if is_at_home(create2_address(FACTORY, salt, initcode)))


def creating() -> Scene:
    """A scene in which the sender's next contract has its home in this shard."""
    scene = Scene(shard_count=2)
    nonce = next(nonce for nonce in count() if is_at_home(create_address(SENDER, nonce)))
    scene.state.put(SENDER, ETHER, nonce=nonce)
    return scene


@pytest.mark.parametrize("opcode", ["CREATE", "CREATE2"])
@pytest.mark.parametrize("key", [KEY, OTHER_KEY])
def test_a_contract_gets_the_key_of_its_creator(opcode: str, key: ShardKey) -> None:
    scene = Scene(shard_count=2)
    initcode = deploying(RESPONSE)
    salt = str(salt_at_home(initcode)) if opcode == "CREATE2" else ""
    store = push(int.from_bytes(initcode, "big")) + assemble("0 MSTORE")
    create = assemble(f"{salt} {len(initcode)} {32 - len(initcode)} 0 {opcode} {returning(1)}")
    scene.contract(FACTORY, store + create, shard_key=key)
    created = Recipient(scene.execute(FACTORY, key=key).output[12:])
    assert scene.entry(created).shard_key == key
    assert scene.journal.code(created) == RESPONSE


def test_a_creation_transactions_contract_gets_the_frames_key() -> None:
    scene = creating()
    done = scene.execute(None, key=OTHER_KEY, data=deploying(RESPONSE))
    assert done.contract is not None
    assert scene.entry(done.contract).shard_key == OTHER_KEY


def test_an_earlier_payment_cannot_fix_a_contracts_key() -> None:
    victim = creating().execute(None, data=deploying(RESPONSE)).contract
    assert victim is not None
    scene = creating()
    scene.state.put(victim, 1, shard_key=OTHER_KEY)
    assert scene.execute(None, data=deploying(RESPONSE)).contract == victim
    assert scene.entry(victim).shard_key == KEY


def test_an_earlier_payment_cannot_fix_a_users_key() -> None:
    user = recipient(7, home=4)
    scene = Scene(shard_count=2)
    scene.execute(user, key=OTHER_KEY, value=1)
    assert scene.entry(user).shard_key == 4


def test_a_failed_creation_does_not_change_the_entrys_key() -> None:
    victim = creating().execute(None, data=deploying(RESPONSE)).contract
    assert victim is not None
    scene = creating()
    scene.state.put(victim, 1, shard_key=OTHER_KEY)
    assert scene.execute(None, data=assemble("INVALID")).status == 0
    assert scene.entry(victim).shard_key == OTHER_KEY


def test_contracts_created_by_a_contract_that_runs_everywhere_get_the_callers_key() -> None:
    scene = same_key(FACTORY)
    scene.contract(FACTORY, assemble(f"0 0 0 CREATE {returning(1)}"), shard_key=KEY)
    created = Recipient(scene.execute(FACTORY, key=OTHER_KEY).output[12:])
    assert scene.entry(created).shard_key == OTHER_KEY
