"""Programs that were written for release 505ee707 find its modules."""

from importlib import import_module

import pytest

from quarkparsec.chain import fees
from tests.chain.blocks import header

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


@pytest.mark.parametrize("name", MODULES)
def test_a_module_that_was_merged_into_another_can_still_be_imported(name):
    module = import_module(f"quarkparsec.{name}")
    assert set(MODULES[name].split()) <= set(dir(module))


def test_the_base_fee_follows_from_a_header_alone():
    full = header(base_fee=800, gas_limit=1_000, gas_used=1_000)
    assert fees.base_fee_after(full) == 900
