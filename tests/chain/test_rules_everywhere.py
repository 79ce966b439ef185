"""Each rule that can change is known wherever operators set it or see it. A failure names the place that lacks it."""

from contextlib import suppress

import msgspec
import pytest

from cluster import ROOT
from cluster.commands.operating import change_rules, overview
from cluster.configuration.genesis_file import load_genesis
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.genesis.fields import FIELDS
from quarkparsec.chain.members.quorum import ChainMember
from quarkparsec.chain.rules import ChainRules, Permissions, RuleChange
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.rule_change import parse_rule_change
from quarkparsec.jsonrpc.schemas import queries
from quarkparsec.jsonrpc.views.rules import values_view

SOMEBODY = b"\x11" * 20
VALUES = {
    "fork": "osaka",
    "gas_limit": 40_000_000,
    "transaction_gas_limit": 9_000_000,
    "coinbase": SOMEBODY,
    "code_size_limit": 30_000,
    "senders": frozenset({SOMEBODY}),
    "deployers": frozenset({SOMEBODY}),
    "producer": SOMEBODY,
    "owner": SOMEBODY,
    "spread_contracts": True,
    "base_fee_doubling_s": 60,
    "min_base_fee": 7,
    "fixed_base_fee": 8,
    "denied_senders": frozenset({SOMEBODY}),
    "sender_roles": True,
    "deployer_roles": True,
    "role_admins": frozenset({SOMEBODY}),
    "members": (ChainMember(SOMEBODY, "somebody"),),
    "threshold": 1,
    "reserve_refills": 2,
    "direct_mints": True,
    "children_at_home": True,
    "live_spreading": True,
    "collect_base_fee": True,
    "next_revision": 4,
}
"""A value for each rule, other than its default."""

LISTS = {
    "quarkparsec/jsonrpc/schemas/queries.py": queries._CHANGED,
    "cluster/commands/operating/change_rules.py": change_rules._NAMES,
    "cluster/commands/operating/overview.py": overview._RULES,
}
PAGES = ("docs/reference/admin.md", "docs/reference/json-rpc.md")
NUMBERS = [
    name
    for name in ChainRules.named_only
    if isinstance(VALUES.get(name), int) and name not in ("direct_mints", "reserve_refills")
]
"""The later rules that a genesis file has as a number or a flag. Every new chain has direct mints, and no refill."""


def test_each_rule_has_a_value_here():
    assert VALUES.keys() == RuleChange(1)._asdict().keys() - {
        "block",
        "expires",
        "signatures",
        "approval",
    }


@pytest.mark.parametrize("rule", VALUES)
def test_json_rpc_and_the_commands_know_a_rule(rule):
    change = RuleChange(0, **{rule: VALUES[rule]})
    view = values_view(change)
    assert len(view) == 1, "quarkparsec/jsonrpc/views/rules.py lacks it"
    (name,) = view
    lacking = [path for path, names in LISTS.items() if name not in names]
    lacking += [page for page in PAGES if f"`{name}`" not in (ROOT / page).read_text()]
    assert lacking == [], f"these lack {name}"
    parsed = None
    with suppress(InvalidInput):
        parsed = parse_rule_change(view).change
    assert parsed == change, "quarkparsec/jsonrpc/arguments/rule_change.py lacks it"


@pytest.mark.parametrize("rule", NUMBERS)
def test_a_genesis_file_can_set_a_later_rule_and_its_hash_shows_that(rule):
    assert rule in FIELDS, "quarkparsec/chain/genesis/fields.py lacks it"
    is_permission = rule in Permissions.named_only
    assert is_permission or rule in Genesis.__struct_fields__, (
        "quarkparsec/chain/genesis/definition.py lacks it"
    )
    # An export begins another chain, which has its own members.
    for path in (
        "quarkparsec/chain/genesis/file.py",
        "quarkparsec/maintenance/audit/exporting.py",
    )[: 1 + (rule != "threshold")]:
        assert f'"{rule}"' in (ROOT / path).read_text(), f"{path} lacks it"
    devnet = load_genesis(ROOT / "genesis" / "devnet.json")
    plain = msgspec.structs.replace(devnet, producer=None, spread_contracts=False)
    fields = {rule: VALUES[rule]}
    genesis = msgspec.structs.replace(
        plain, **{"permissions": Permissions(**fields)} if is_permission else fields
    )
    assert getattr(genesis.rules, rule) == VALUES[rule], "`Genesis.rules` lacks it"
    # Chains had their hashes before there was a doubling time.
    assert (genesis.digest == plain.digest) == (rule == "base_fee_doubling_s")
