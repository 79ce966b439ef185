"""Which machine runs a contract, and who may create contracts for it."""

import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.runners.host import Host
from quarkparsec.runners.machines import MACHINES, PREFIX_BYTES, machine_of
from quarkparsec.state.account import RESERVED_BYTE, is_portable
from tests.runners.assembler import assemble, deploying
from tests.runners.python_machine import initcode, program
from tests.runners.scene import Scene, recipient

CONTRACT = recipient(1)
OTHER_PREFIX = b"\xefOld"


def _answer(host: Host) -> None:
    host.output = b"answer"


RESPONSE = program(_answer)


def test_the_first_bytes_of_the_code_choose_the_machine() -> None:
    stage = Scene()
    stage.contract(CONTRACT, RESPONSE)
    assert stage.execute(CONTRACT).output == b"answer"
    assert machine_of(assemble("STOP")) is None


def test_every_prefix_is_reserved_by_ethereum_and_not_used_by_it() -> None:
    for prefix in MACHINES:
        assert len(prefix) == PREFIX_BYTES
        assert prefix[0] == RESERVED_BYTE
        assert prefix[1] not in (0x00, 0x01)
        assert is_portable(prefix)


def test_a_machine_creates_its_own_contracts() -> None:
    stage = Scene()
    created = stage.execute(None, data=initcode(RESPONSE))
    assert (created.status, created.output) == (1, RESPONSE)
    assert created.contract is not None
    assert stage.execute(created.contract).output == b"answer"


def test_a_contract_of_the_evm_can_create_contracts_of_other_machines() -> None:
    code = initcode(RESPONSE)
    put = f"{hex(int.from_bytes(code, 'big'))} 0 MSTORE"
    stage = Scene()
    stage.contract(CONTRACT, assemble(f"{put} {len(code)} {32 - len(code)} 0 CREATE STOP"))
    stage.execute(CONTRACT)
    assert stage.execute(create_address(CONTRACT, 1)).output == b"answer"


def _deploy_the_answer(host: Host) -> None:
    host.output = RESPONSE


@pytest.mark.parametrize("code", [deploying(RESPONSE), OTHER_PREFIX], ids=["evm", "machine"])
def test_nobody_else_creates_contracts_for_a_machine(
    code: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(MACHINES, OTHER_PREFIX, _deploy_the_answer)
    refused = Scene().execute(None, data=code)
    assert (refused.status, refused.error) == (0, "invalid code: must not begin with 0xef")
