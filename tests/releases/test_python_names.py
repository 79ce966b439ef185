"""Programs that were written for an earlier release find its Python names, and can unpack its tuples."""

from collections import namedtuple
from importlib import import_module

import pytest
from references.python_names import promised_names

from quarkparsec.chain import fees, legs
from tests.chain.blocks import header
from tests.releases.make_interface import LISTS, RELEASES
from tests.releases.python_listing import describe

LISTED = list(RELEASES)[2:]
"""The releases from 0.3.0 on. 0.4.0 was the first to promise names, and programs for 0.3.0 use the same ones."""

GROWN = {
    "quarkparsec.chain.legs.Call": ("0.4.0", "size"),
    "quarkparsec.chain.rules.ChainRules": ("0.4.0", "revision"),
}
"""The tuples that a release has made longer, and their new fields. Undoing that would break later programs.

Add none: `quarkparsec.structures.named_only` gives a tuple a field without a position.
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
    lines = (LISTS / f"{RELEASES[release]}-python.txt").read_text().splitlines()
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


@pytest.mark.parametrize("name", MODULES)
def test_a_module_that_was_merged_into_another_can_still_be_imported(name):
    module = import_module(f"quarkparsec.{name}")
    assert set(MODULES[name].split()) <= set(dir(module))


def test_the_base_fee_follows_from_a_header_alone():
    full = header(base_fee=800, gas_limit=1_000, gas_used=1_000)
    assert fees.base_fee_after(full) == 900
