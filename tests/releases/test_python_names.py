"""Programs that were written for an earlier release find its Python names, attributes, arguments and tuples."""

# ruff: noqa: ARG005 (a planted function is only a signature)

from collections import namedtuple
from importlib import import_module

import pytest
from references.python_names import promised_names

from cluster import testing
from quarkparsec.chain import fees, legs
from quarkparsec.chain.genesis.values import Fields
from quarkparsec.chain.rules import ChainRules
from quarkparsec.codec import rlp
from tests.chain.blocks import header
from tests.releases.make_interface import PYTHON_NAMES, PYTHON_USES, read_list, releases_with
from tests.releases.python_listing import describe, uses_of
from tests.releases.python_uses import breaks

LISTED = releases_with(PYTHON_NAMES)
"""The releases from 0.3.0 on. 0.4.0 was the first to promise names, and programs for 0.3.0 use the same ones."""

GROWN = {
    "quarkparsec.chain.legs.Call": ("0.4.0", "size"),
    "quarkparsec.chain.rules.ChainRules": ("0.4.0", "revision"),
}
"""The tuples that a release has made longer, and their new fields. Undoing that would break later programs.

Add none: `quarkparsec.primitives.named_only` gives a tuple a field without a position.
"""

MODULES = {
    "chain.access_list": "AccessList decode_access_list warm_keys",
    "chain.authorization": "Authorization decode_authorizations",
    "chain.bloom": "EMPTY_BLOOM bloom may_contain union",
    "chain.key_choice": "network_key random_key",
    "chain.log_filter": "LogFilter",
    "chain.signing": "legacy_signing_hash legacy_v split_legacy_v typed_signing_hash",
    "trie.cache": "NodeCache",
    "trie.nibbles": "nibbles pack shared_length unpack",
    "trie.node_source": "NodeSource",
    "trie.ordered": "ordered_root",
    "trie.rebuilding": "rebuild",
}


@pytest.fixture(scope="module", autouse=True)
def stored_ports():
    """Reserve no ports. These tests open no stored chain, so they needn't wait for those that do."""


def listed(release):
    """The names of a release, each with its fields if it is a named tuple."""
    lines = sorted(read_list(release, PYTHON_NAMES))
    return {name: fields for name, *fields in map(str.split, lines)}


def changed_tuples(release, grown=GROWN):
    """The named tuples of a release that have other fields today, apart from the known growth since."""
    later, changed = LISTED[LISTED.index(release) + 1 :], []
    for name, fields in listed(release).items():
        grown_in, *added = grown.get(name, (None,))
        expected = [name, *fields, *(added if grown_in in later else ())]
        if fields and describe(name).split() != expected:
            changed.append(name)
    return changed


@pytest.mark.parametrize("release", LISTED)
def test_every_name_of_a_release_is_still_promised(release):
    """tests/scripts/test_references.py imports each promised name."""
    assert sorted(listed(release).keys() - set(promised_names())) == []


@pytest.mark.parametrize("release", LISTED)
def test_every_tuple_of_a_release_has_the_same_fields_in_the_same_order(release):
    assert changed_tuples(release) == []


def test_the_growth_in_release_0_4_0_is_noticed():
    assert changed_tuples("0.3.0", grown={}) == list(GROWN)


@pytest.mark.parametrize("release", ["0.3.0", LISTED[-1]])
@pytest.mark.parametrize(
    "fields",
    [
        "position ticket borrowed size more",
        "position ticket borrowed",
        "ticket position borrowed size",
    ],
    ids=["grown", "shrunk", "reordered"],
)
def test_a_planted_change_of_a_tuple_is_noticed(monkeypatch, release, fields):
    monkeypatch.setattr(legs, "Call", namedtuple("Call", fields))
    assert changed_tuples(release) == ["quarkparsec.chain.legs.Call"]


def broken_uses(names):
    """List the attributes and calls of some promised names that any release had, and that fail today."""
    today = {path: signature for name in names for path, signature in uses_of(name).items()}
    lines = [
        line
        for line in read_list(LISTED[-1], PYTHON_USES)
        if (path := line.partition("(")[0]) in names or path.rpartition(".")[0] in names
    ]
    assert lines
    return sorted(set(breaks(lines, today)))


def test_the_attributes_methods_and_arguments_of_all_releases_still_work():
    assert broken_uses(set(promised_names())) == []


def test_no_further_name_of_the_core_is_promised():
    added = set(promised_names()) - listed("0.10.0").keys()
    assert [name for name in added if name.startswith("quarkparsec.")] == []


@pytest.mark.parametrize(
    ("attribute", "planted", "words"),
    [
        ("members", None, "members is gone"),
        ("inner", None, "inner is gone"),
        ("members", lambda self: None, "members must be called now"),
        ("inner", property(), "inner can't be called"),
        ("inner", lambda self, field: None, "the call (name=) fails"),
        ("inner", lambda self, name, /: None, "the call (name=) fails"),
        ("inner", lambda self, *, name: None, "the call (name) fails"),
        ("inner", lambda self, name, depth: None, "the call (name) fails"),
        ("inner", lambda self, depth=0, name="": None, "name has moved"),
        ("get", lambda self, name, read, default: None, "the call (name, read) fails"),
        ("get", lambda self, name, read: None, "the call (name, read, default) fails"),
        ("key", lambda self, read, name: None, "the call (name, read=) fails"),
        ("__init__", lambda self, value, place="": None, "the call (value, path=) fails"),
    ],
)
def test_a_planted_change_of_a_class_is_noticed(monkeypatch, attribute, planted, words):
    monkeypatch.delattr(Fields, attribute)
    if planted:
        monkeypatch.setattr(Fields, attribute, planted, raising=False)
    (found,) = broken_uses({"quarkparsec.chain.genesis.values.Fields"})
    assert found.endswith(words)


@pytest.mark.parametrize(
    ("planted", "lost"),
    [
        (lambda encoded_items: b"", "encoded_members"),
        (lambda encoded_members: b"", "encoded_items"),
    ],
)
def test_the_loss_of_either_name_of_an_argument_is_noticed(monkeypatch, planted, lost):
    name = "quarkparsec.codec.rlp.encode_sequence"
    monkeypatch.setattr(rlp, "encode_sequence", planted)
    assert f"{name}: the call ({lost}=) fails" in broken_uses({name})


def test_the_loss_of_a_field_without_a_position_is_noticed(monkeypatch):
    monkeypatch.setattr(ChainRules, "named_only", ChainRules.named_only[1:])
    assert "base_fee_doubling_s=" in broken_uses({"quarkparsec.chain.rules.ChainRules"})[0]


def test_an_attribute_that_only_instances_have_is_listed():
    assert not hasattr(testing.Chain, "url")
    assert "cluster.testing.Chain.url" in uses_of("cluster.testing.Chain")


def test_a_new_optional_argument_breaks_nothing(monkeypatch):
    monkeypatch.setattr(Fields, "inner", lambda self, name, depth=0, *, strict=False: None)
    assert broken_uses({"quarkparsec.chain.genesis.values.Fields"}) == []


def test_both_spellings_of_what_release_0_10_0_renamed_work():
    fields, items = Fields({"a": 1}), [b"\1", b"\2"]
    assert fields.members == fields.entries == {"a": 1}
    fields.members = {"a": 2}
    assert fields.get("a", int) == 2
    for name in ("encoded_items", "encoded_members"):
        assert rlp.encode_sequence(**{name: items}) == b"\xc2\1\2"
        assert rlp.encode_sequence(**{name: []}) == b"\xc0"
    for wrong in ({}, {"encoded_items": items, "encoded_members": items}):
        with pytest.raises(TypeError, match="either encoded_items or encoded_members"):
            rlp.encode_sequence(**wrong)


@pytest.mark.parametrize("name", MODULES)
def test_a_module_that_was_merged_into_another_can_still_be_imported(name):
    module = import_module(f"quarkparsec.{name}")
    assert set(MODULES[name].split()) <= set(dir(module))


def test_the_base_fee_follows_from_a_header_alone():
    full = header(base_fee=800, gas_limit=1_000, gas_used=1_000)
    assert fees.base_fee_after(full) == 900
