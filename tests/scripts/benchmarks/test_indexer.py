"""The benchmarks of what a gateway and the master carry, without their processes."""

from collections import Counter
from types import SimpleNamespace

from benchmarks import indexer

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.types import home_key
from tests.scripts.benchmarks.small_run import results_of


def test_each_shard_gets_as_many_transfers_that_need_no_other():
    text, (_, *by_nonce) = indexer._prepare(2, 16)
    key_of = parse_genesis(text).key_of_contract
    transfers = [decode_transaction(signed.raw) for some in by_nonce for signed in some]
    shards = Counter((home_key(sent.sender) % 2, key_of(sent.to) % 2) for sent in transfers)
    assert shards == {(0, 0): 8, (1, 1): 8}


def test_a_process_carries_what_would_fill_its_core(tmp_path, monkeypatch):
    busy = {"gateway": [0.1, 0.1], "slave": [0.5, 0.5], "master": [0.01]}
    found = SimpleNamespace(per_s=1_000, busy=busy, blocks=[500] * 8)
    monkeypatch.setattr(indexer, "run_all", lambda *_, **__: [found])
    (table,) = results_of("master-cost --slaves 2", tmp_path)["tables"]
    assert [row[-1] for row in table["rows"]] == ["5,000", "1,000", "100,000"]
