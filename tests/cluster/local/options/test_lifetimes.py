"""What each flag of the launcher writes into cluster.json, and what the next start keeps of that.

test_kept_ports.py has the ports.
"""

import pytest
from click.testing import CliRunner

from cluster.commands.entry import main
from tests.cluster.access.keys import write_certificate
from tests.cluster.devnet import GENESIS
from tests.cluster.free_port import free_port
from tests.cluster.local.options.starts import edit, start, written

pytestmark = pytest.mark.slow

PRODUCER, HASH = f"0x{GENESIS.producer.hex()}", "0x" + "ab" * 32
REMEMBERED = {
    "--host 127.0.0.2": {"host": "127.0.0.2"},
    "--http.corsdomain https://a": {"origins": ["https://a"]},
    "--http.corsdomain ''": {"origins": []},
    "--ws.origins https://a": {"origins": None, "ws_origins": ["https://a"]},
    "--http.vhosts node": {"hosts": ["localhost", "node"]},
    "--http.api eth --ws.api eth,net": {"apis": ["eth"], "ws_apis": ["eth", "net"]},
    "--no-page --no-metrics --client-budget 0": {"page": False, "metrics": False, "budget": 0},
    "--trusted-proxies ''": {"trusted_proxies": []},
    "--rpc.allow-unprotected-txs=false": {"allow_unprotected_txs": False},
    "--gateways 2": {"processes": 2},
    "--keep-blocks 100000": {"keep_blocks": "100000"},
    "--max-shards 0": {"autopilot": True, "max_shards": 0},
    "--rpc.gascap 0 --cache.size 1GB": {"limits": {"rpc.gascap": 0, "cache.size": "1GB"}},
    "--gateways 1 --keep-blocks all --rpc.evmtimeout 2s --rpc-http-tls-enabled=false": {},
    "--log-level debug --log-format json --console-level off --start-timeout-s 5 -q": {},
    "--cores 64 --sync snap": {},
}


def flat(config):
    """The top level and the first gateway, without the ports."""
    fields = config | config["gateways"][0]
    return {name: fields[name] for name in fields.keys() - {"gateways", "port", "admin"}}


@pytest.mark.parametrize(("flags", "fields"), REMEMBERED.items(), ids=list(REMEMBERED))
def test_a_flag_changes_only_its_fields_and_the_next_start_keeps_them(tmp_path, flags, fields):
    before = flat(start(tmp_path))
    assert flat(start(tmp_path, flags)) == flat(start(tmp_path)) == before | fields


def test_a_follower_remembers_whom_it_follows_and_trusts(tmp_path):
    before, url = flat(start(tmp_path)), f"http://127.0.0.1:{free_port()}"
    start(tmp_path, f"--follow {url} --trust {PRODUCER} --anchor {HASH}")
    assert flat(start(tmp_path)) == before | {"follow": [url], "trust": PRODUCER, "anchor": HASH}


def test_a_variable_is_remembered_like_its_flag(tmp_path):
    start(tmp_path, env={"QUARKPARSEC_HOST": "127.0.0.2"})
    assert flat(start(tmp_path))["host"] == "127.0.0.2"


def test_the_pace_covers_that_of_the_file_for_one_start(tmp_path):
    start(tmp_path)
    edit(tmp_path, min_epoch_ms=70)
    assert start(tmp_path, "--min-epoch-ms 0")["min_epoch_ms"] == 0
    assert start(tmp_path)["min_epoch_ms"] == 70


def test_the_first_start_fixes_the_shape(tmp_path):
    first = flat(start(tmp_path, "--shards 8 --slaves 4 --replicas 3"))
    assert (len(first["slaves"]), first["replicas"]) == (4, 3)
    assert flat(start(tmp_path)) == first


def test_the_gateways_of_later_replicas_get_the_remembered_rules(tmp_path):
    start(tmp_path, "--http.api eth --no-page --gateways 2")
    gateways = start(tmp_path, "--replicas 3")["gateways"]
    assert [(it["apis"], it["page"]) for it in gateways] == 3 * [(["eth"], False)]
    assert [it.get("processes") for it in gateways] == [2, None, None]


def test_further_clusters_get_the_rules_and_the_users_but_not_the_shape(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_certificate(tmp_path)
    flags = """--clusters 2 --replicas 3 --gateways 2 --no-page --keep-blocks 1d --rpc.gascap 0 --max-shards 8
        --rpc-http-authentication-enabled --rpc-http-tls-cert-file cert.pem --rpc-http-tls-key-file key.pem"""
    first = start(tmp_path / "data", flags)
    assert [(it["page"], it.get("processes")) for it in first["gateways"]] == [
        (False, 2),
        *[(False, None)] * 2,
    ]
    other = flat(written(tmp_path / "data/follower-1"))
    for name in ("page", "keep_blocks", "limits", "max_shards", "tls"):
        assert other[name] == flat(first)[name]
    assert other["tls"]["cert"] == str(tmp_path / "cert.pem")
    assert other["authentication"]["key"] == "../token.key"
    assert (other["replicas"], len(other["follow"]), other.get("processes")) == (1, 1, None)


@pytest.mark.parametrize(
    ("flags", "fields"),
    [
        (f"--max-shards 0 --keep-blocks all --trust {PRODUCER}", {}),
        ("--max-shards 8 --keep-blocks 1d", {"max_shards": 8, "keep_blocks": "1d"}),
        ("--rpc.gascap 0", {"limits": {"rpc.gascap": 0}}),
        (f"--follow localhost --anchor {HASH}", {"follow": ["http://localhost"], "anchor": HASH}),
    ],
)
def test_new_cluster_writes_the_same_fields(tmp_path, flags, fields):
    for name, more in (("plain", ""), ("other", flags)):
        line = f"new-cluster 127.0.0.2 --replicas 1 --genesis devnet --data-dir {tmp_path / name} {more}"
        assert CliRunner().invoke(main, line.split()).exit_code == 0
    assert written(tmp_path / "other") == written(tmp_path / "plain") | fields
    assert written(tmp_path / "plain")["autopilot"]
