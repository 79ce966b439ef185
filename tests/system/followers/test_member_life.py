"""A needed member joins after a long stall, renews its token, is paused, and comes back from a file backup."""

import json
import shutil

import pytest
import requests

from cluster.configuration.genesis_file import DEVNET
from quarkparsec.chain.members.attestations import Attestation, Statement
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.crypto.keccak import keccak
from tests.patience import PATIENCE_S, wait_for
from tests.system.followers.clusters import (
    BOB,
    catch_up,
    cluster_in,
    devnet_with,
    fails,
    head_of,
    network_of,
    pay_at,
    run_script,
    succeeds,
)
from tests.system.followers.members import (
    KEYS,
    finalized_of,
    give_key,
    listed,
    signature_of,
    until_finalized,
)
from tests.system.processes.operator import Operator

pytestmark = pytest.mark.processes

CONTRACTS = [data(keccak(bytes([each]))[:20]) for each in range(16)]


def hash_at(cluster, number):
    return cluster.rpc("eth_getBlockByNumber", hex(number), False)["hash"]


def certify(cluster, number):
    statement = Statement(0, number, parse_data(hash_at(cluster, number)))
    text = statement.text(parse_data(network_of(cluster)["genesisHash"]))
    attestation = Attestation(statement, parse_data(signature_of(text, KEYS["a"])))
    cluster.rpc("qp_exchangeAttestations", 0, [data(attestation.encode())])
    wait_for(lambda: finalized_of(cluster) == number, "the certificate doesn't count")


def split(cluster, count):
    number = int(Operator(cluster).request("admin_reshard", count)["epoch"], 16)
    pay_at(cluster, 8)
    return number


def stall(producer, genesis):
    """Finalize a block whose shards aren't swept yet, and go on far beyond the history."""
    pay_at(producer, 4)
    pivot = split(producer, 2)
    assert producer.rpc("eth_getBalance", BOB, "finalized") == "0x0"
    certify(producer, pivot)
    split(producer, 4)
    assert producer.rpc("eth_getBalance", BOB, "finalized") == "0x4"
    code, said = run_script(
        "verify", *genesis, "--url", producer.url, "--account", CONTRACTS[0], "--slot", 1
    )
    assert code == 0, said
    return pivot


def check_pause(producer, member):
    last = until_finalized(producer, member)
    block, said = f"block {last}, {hash_at(producer, last)}", succeeds(member, "pause")
    assert f"Paused at {block} {KEYS['a'].address.lower()} has last signed {block}" in said
    assert "only a follower" in fails(producer, "pause")
    pay_at(producer)
    member.stop()
    shutil.copytree(member.data_dir, member.data_dir.with_name("backup"))
    member.start()
    wait_for(lambda: int(network_of(member)["lag"], 16), "it doesn't ask its source")
    assert (head_of(member), network_of(member)["paused"]) == (last, True)
    metrics = requests.get(f"{member.url}/metrics", timeout=PATIENCE_S).text
    assert "quarkparsec_follower_paused 1" in metrics
    assert "quarkparsec_unfinalized_bytes " in metrics
    succeeds(member, "pause", "--resume")
    until_finalized(producer)


def check_copy(producer, member):
    member.stop()
    shutil.rmtree(member.data_dir)
    member.data_dir.with_name("backup").rename(member.data_dir)
    member.start()
    Operator(member).request("admin_pause", False)
    pay_at(producer)
    assert catch_up(member, producer) > finalized_of(producer)
    wait_for(lambda: "is a copy" in str(network_of(member)), "the copy isn't noticed")
    give_key(member, "a")
    until_finalized(producer)


def test_a_member_joins_late_renews_its_token_pauses_and_is_copied(tmp_path):
    alloc = json.loads(DEVNET.read_bytes())["alloc"]
    alloc |= {each: {"code": "0x60015400", "storage": {"0x1": "0x7"}} for each in CONTRACTS}
    chain = {"members": listed("a"), "threshold": 1, "archive": False, "history_ms": 1}
    genesis = devnet_with(tmp_path, shard_count=1, alloc=alloc, **chain)
    methods = (
        "--rpc-http-authentication-enabled",
        "--rpc-http-api-methods-no-auth",
        "qp_getCluster,eth_chainId,eth_blockNumber",
    )
    with cluster_in(tmp_path, "producer", *genesis, *methods) as producer:
        first, second = (succeeds(producer, "new-token", each).split()[0] for each in "xy")
        (file := tmp_path / "token").write_text(first)
        flags = "--follow", f"{producer.url}#token-file={file}", "--sync", "snap"
        producer.url += f"/token/{second}/"
        pivot = stall(producer, genesis)
        with cluster_in(tmp_path, "member", *genesis, *flags) as member:
            give_key(member, "a")
            until_finalized(producer, member)
            assert {
                int(member.rpc("eth_getStorageAt", it, "0x1", "latest"), 16) for it in CONTRACTS
            } == {7}
            succeeds(producer, "withdraw-token", first)
            wait_for(lambda: "refuses" in str(network_of(member)["trouble"]), "the token counts")
            file.write_text(second)
            wait_for(lambda: not network_of(member)["trouble"], "the new token isn't used")
            pay_at(member, 3)
            with pytest.raises(RuntimeError, match="4444"):
                producer.rpc("eth_getBalance", BOB, hex(pivot))
            check_pause(producer, member)
            check_copy(producer, member)
    assert "no errors found" in succeeds(member, "audit", "--all")
