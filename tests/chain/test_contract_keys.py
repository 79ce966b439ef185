"""Which transactions create children, and which deploy contracts under a key of their own."""

import pytest
from msgspec.structs import replace

from cluster.configuration.genesis_file import DEVNET, load_genesis
from quarkparsec.chain.contract_keys import ContractKeys
from quarkparsec.chain.creation import PLACEMENT
from tests.reshard.signing import Intent

FACTORY = b"\xfa" * 20
CREATE_X = bytes.fromhex("ba5ed099633d3b313e4d5f7bdc1305d3c28ba5ed")
MULTICALL = bytes.fromhex("ca11bde05977b3631167028862be2a173976ca11")
CASES = {
    "a factory": ({}, True),
    "a list that names a contract": ({"access_list": ((MULTICALL, ()),)}, True),
    "a well-known contract without storage": ({"to": MULTICALL}, True),
    "a creation": ({"to": None}, False),
    "the deployer": ({"to": bytes.fromhex("4e59b44847b379578588920ca78fbf26c0b4956c")}, False),
    "Safe's deployer": ({"to": bytes.fromhex("914d7fec6aac8cd542e72bca78b30650d45643d7")}, False),
    "CreateX": ({"to": CREATE_X}, False),
    "a requested key": ({"access_list": ((PLACEMENT, ()),)}, False),
    "a named key": ({"from_key": 3, "to_key": 3}, False),
}


def call_with(**fields):
    return replace(Intent(b"\x11" * 20, FACTORY).sign(0), **fields)


@pytest.mark.parametrize("name", CASES)
def test_a_call_creates_children_unless_it_deploys_or_chooses_a_key(name):
    fields, are_children = CASES[name]
    keys = ContractKeys.of(load_genesis(DEVNET))
    assert keys.creates_children(call_with(**fields)) == are_children


def test_a_deployer_that_is_not_well_known_is_a_factory_like_any_other():
    assert ContractKeys().creates_children(call_with(to=CREATE_X))
