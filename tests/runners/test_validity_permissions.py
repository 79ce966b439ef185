"""Allow-lists and the code size limit, as a block checks them. Replays and audits take the same way."""

import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.rules import ChainRules, Permissions, RuleChange, decode_rules
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput
from quarkparsec.runners.outcome import Failed
from quarkparsec.state.account import DELEGATION_PREFIX
from tests.runners.assembler import assemble
from tests.runners.scene import COINBASE, SENDER, Scene, recipient

FACTORY, RELAY, OTHER = recipient(1), recipient(2), recipient(3)
CREATES = {
    "CREATE": assemble("0 0 0 CREATE 0 SSTORE"),
    "CREATE2": assemble("0 0 0 0 CREATE2 0 SSTORE"),
}


def allowing(**lists):
    return Scene(
        permissions=Permissions(**{name: frozenset(each) for name, each in lists.items()})
    )


def test_only_listed_senders_get_into_a_block():
    outcome = allowing(senders=[OTHER]).outcome(OTHER)
    assert isinstance(outcome, Failed)
    assert f"sender not authorized: 0x{SENDER.hex()}" in outcome.reason
    assert allowing(senders=[SENDER]).execute(OTHER).status == 1


def test_only_listed_deployers_send_creations():
    assert "deployer not authorized" in allowing(deployers=[OTHER]).outcome(None).reason
    assert allowing(deployers=[OTHER]).execute(OTHER).status == 1
    assert allowing(deployers=[SENDER]).execute(None).status == 1


@pytest.mark.parametrize("opcode", CREATES)
@pytest.mark.parametrize("way", ["CALL", "DELEGATECALL", "EIP-7702"])
@pytest.mark.parametrize(
    "listed", [SENDER, FACTORY, RELAY, OTHER], ids=["sender", "factory", "relay", "other"]
)
def test_a_factory_creates_if_the_sender_or_the_creating_account_is_listed(opcode, way, listed):
    scene = allowing(deployers=[listed])
    scene.contract(FACTORY, CREATES[opcode])
    call = assemble(
        f"0 0 0 0 {'0' if way == 'CALL' else ''} {int.from_bytes(FACTORY)} 500000 {way.replace('EIP-7702', '')}"
    )
    scene.contract(RELAY, DELEGATION_PREFIX + FACTORY if way == "EIP-7702" else call)
    scene.execute(RELAY)
    creator = FACTORY if way == "CALL" else RELAY
    assert bool(scene.slot(creator, 0)) == (listed in (SENDER, creator))


def test_what_a_listed_factory_creates_is_not_listed():
    scene, inner = allowing(deployers=[FACTORY]), CREATES["CREATE"]
    scene.contract(
        FACTORY, assemble("CALLDATASIZE 0 0 CALLDATACOPY CALLDATASIZE 0 0 CREATE 0 SSTORE")
    )
    scene.execute(FACTORY, data=inner, gas_limit=5_000_000)
    assert scene.slot(FACTORY, 0) == 0


@pytest.mark.parametrize(("size", "is_deployed"), [(60_000, True), (60_001, False)])
def test_code_may_be_as_large_as_the_rules_say(size, is_deployed):
    scene = Scene(permissions=Permissions(60_000))
    init_code = assemble(f"{size} 0 RETURN").ljust(120_000, b"\0")
    assert scene.execute(None, data=init_code, gas_limit=15_000_000).status == is_deployed
    assert scene.execute(create_address(SENDER, 0)).status == 1
    assert (
        "max initcode size" in scene.outcome(None, data=init_code + b"\0", gas_limit=10**7).reason
    )


@pytest.mark.parametrize(
    "values",
    [
        {"code_size_limit": 50_000},
        {"senders": frozenset({OTHER, SENDER})},
        {"deployers": frozenset()},
    ],
)
def test_permissions_survive_their_encoding(values):
    change = RuleChange(9, **values)
    rules = ChainRules(1, "osaka", 10**6, 10**6, COINBASE, deployers=frozenset({OTHER})).changed(
        change
    )
    assert RuleChange.from_item(rlp.decode(change.encode())) == change
    assert decode_rules(rules.encode()) == rules


def test_an_allow_list_has_one_encoding():
    item = rlp.decode(RuleChange(9, senders=frozenset({OTHER, SENDER})).encode())
    item[6].reverse()
    with pytest.raises(InvalidInput, match="ascending"):
        RuleChange.from_item(item)


def test_a_denied_sender_gets_into_no_block_even_if_it_is_allowed():
    outcome = allowing(senders=[SENDER, OTHER], denied_senders=[SENDER]).outcome(OTHER)
    assert "among the senders that this chain denies" in outcome.reason
    assert allowing(denied_senders=[OTHER]).execute(OTHER).status == 1


@pytest.mark.parametrize("revision", [4, 5])
def test_an_admin_of_roles_sends_beside_a_list_of_senders_from_revision_5_on(revision):
    lists = {"senders": frozenset({OTHER}), "role_admins": frozenset({SENDER})}
    rules = ChainRules(1, "osaka", 10**6, 10**6, COINBASE, revision=revision, **lists)
    outcome = Scene(permissions=rules.permissions).outcome(OTHER)
    assert isinstance(outcome, Failed) == (revision == 4)
    assert decode_rules(rules.encode()).senders == {OTHER}
