"""A development chain places contracts as a cluster does, and its user can change code that other shards refer to."""

import pytest

from quarkparsec.chain.creation import PLACEMENT, create2_address
from tests.development.audited import audited_chain
from tests.runners.assembler import assemble
from tests.shard.four_shards import contract_at
from tests.simulation.contracts import CHILD, FACTORY, ROUTER, words

ENTRANCE, TARGET = contract_at(0), contract_at(1)


def text(value):
    return "0x" + value.hex()


@pytest.fixture
def chain():
    with audited_chain(4) as chain:
        chain.request("anvil_setCode", text(ENTRANCE), text(ROUTER))
        yield chain
        assert not chain.findings()


def answer_to(chain, *arguments, **fields):
    """What the router logs of a call of the target."""
    call = {"from": chain.accounts[0].address, "to": text(ENTRANCE), "gas": hex(500_000), **fields}
    sent = chain.request("eth_sendTransaction", call | {"data": text(words(TARGET, *arguments))})
    return int(chain.request("eth_getTransactionReceipt", sent)["logs"][-1]["data"], 16)


def test_a_shard_with_a_reference_runs_the_code_that_was_set_last(chain):
    for number in (1, 2, 0, 3):
        code = assemble(f"{number} 0 MSTORE 32 0 RETURN") if number else b""
        chain.request("anvil_setCode", text(TARGET), text(code))
        assert [answer_to(chain), answer_to(chain)] == [number] * 2


def test_a_factory_gives_its_child_the_requested_key(chain):
    chain.request("anvil_setCode", text(TARGET), text(FACTORY))
    answer_to(chain, 5, accessList=[{"address": text(PLACEMENT), "storageKeys": [text(words(7))]}])
    child = text(create2_address(TARGET, 5, CHILD))
    assert chain.request("qp_getAddress", child)["address"] == child + "00000007"
