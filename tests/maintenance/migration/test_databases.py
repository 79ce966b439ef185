"""The data of format 2 is recognised by the hash that its release gave the genesis file."""

import json

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.genesis.format_2 import old_gas_limit
from quarkparsec.maintenance.migration.databases import old_genesis_hash
from tests.releases.stored import unpack

HASHES = {
    8_000_000: "6a7cfd217d1cf561",
    100_000_000: "ece7cbfeba130124",
    500_000_000: "c3a0bb41c3682166",
}
"""By gas limit, the start of the hash that release 0.1.0 computes for the stored genesis file."""


def test_the_old_genesis_hash_has_the_files_gas_limit_even_if_that_is_lowered_today(tmp_path):
    fields = json.loads((unpack("505ee70", tmp_path) / "genesis.json").read_text())
    for gas_limit, expected in HASHES.items():
        text = json.dumps(fields | {"gas_limit": hex(gas_limit)}).encode()
        assert old_genesis_hash(parse_genesis(text), old_gas_limit(text)).hex()[:16] == expected
