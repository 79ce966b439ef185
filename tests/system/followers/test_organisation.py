"""A chain as an organisation runs it: with a keystore, narrow tokens, a refill, and a member's stolen key."""

import pytest
import requests
from eth_account import Account

from quarkparsec.chain.members.attestations import Attestation, Statement
from quarkparsec.chain.permissions.roles import MINTER, RESERVE
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.crypto.signatures import sign_text
from tests.cluster.command_line.keystores import KEY, OF_CAST, WORDS
from tests.patience import PATIENCE_S, wait_for
from tests.releases.stored import MINT_FOR_PERMIT2
from tests.system.followers.clusters import (
    catch_up,
    cluster_in,
    devnet_with,
    network_of,
    pay_at,
    run_script,
    succeeds,
)
from tests.system.followers.members import (
    KEYS,
    approve,
    give_key,
    listed,
    signature_of,
    until_finalized,
)
from tests.system.processes.operator import Operator
from tests.system.processes.wallet import rich

pytestmark = pytest.mark.processes


def status_of(url, token, method):
    body = {"jsonrpc": "2.0", "id": 1, "method": method}
    headers = {"Authorization": f"Bearer {token}"}
    return requests.post(url, json=body, headers=headers, timeout=PATIENCE_S).status_code


def refill(producer, member, folder):
    proposal, signature = folder / "refill.txt", folder / "a.sig"
    succeeds(
        producer,
        "change_rules",
        "--role-admins",
        rich().address,
        "--reserve-refills",
        f"{2**64:,}",
        "--output",
        str(proposal),
    )
    shown = succeeds(member, "change_rules", "--proposal", str(proposal))
    assert f"refills of the reserve 0 → {2**64:,} Nothing was changed" in shown
    signature.write_text(f"{signature_of(proposal.read_text(), KEYS['a'])}\n")
    succeeds(producer, "change_rules", "--proposal", str(proposal), "--signature", f"@{signature}")
    succeeds(
        producer, "send", "--devnet-account", "0", "--to", data(MINTER), "--data", MINT_FOR_PERMIT2
    )
    until_finalized(producer, member)
    assert int(member.rpc("eth_getBalance", data(MINTER), "finalized"), 16) == RESERVE - 5
    assert "less what was created" in succeeds(producer, "audit", "--all")


def replace_key(producer, member):
    give_key(member, "b")
    approve(producer, "a", "--remove-member", "a", "--add-member", f"a={KEYS['b'].address}")
    pay_at(producer)
    until_finalized(producer, member)


def lie(cluster, genesis):
    def alerts():
        metrics = requests.get(f"{cluster.url}/metrics", timeout=PATIENCE_S).text
        return 'quarkparsec_member_lied{member="a"} 1' in metrics

    since = int(cluster.rpc("qp_getCertificate")["membersSince"], 16)
    statement = Statement(since, until_finalized(cluster), b"\7" * 32)
    text = statement.text(parse_data(network_of(cluster)["genesisHash"]))
    shown = Attestation(statement, sign_text(text, bytes(KEYS["b"].key)))
    cluster.rpc("qp_exchangeAttestations", "0x0", [data(shown.encode())])
    wait_for(alerts, "the lie raises no alert")
    (path,) = (cluster.data_dir / "evidence").iterdir()
    assert path.name in Operator(cluster).run_script("status")[1]
    assert run_script("verify", path, *genesis)[0] == 0
    path.unlink()
    wait_for(lambda: not alerts(), "the alert outlasts its file")


def test_members_with_a_followers_token_join_verify_refill_and_notice_a_lie(tmp_path):
    genesis = devnet_with(tmp_path, members=listed("a"), producer=Account.from_key(KEY).address)
    (tmp_path / "chain.producer.key").write_text(OF_CAST)
    (tmp_path / "password").write_text(WORDS, "utf-8")
    flags = (
        "--password-file",
        str(tmp_path / "password"),
        "--rpc-http-api-methods-no-auth",
        "qp_getCluster,metrics_read",
    )
    with cluster_in(tmp_path, "producer", *genesis, *flags) as producer:
        url, everything = producer.url, succeeds(producer, "new-token", "ann")
        assert status_of(url, everything, "eth_chainId") == 200
        assert (
            status_of(f"http://127.0.0.1:{producer.admin_port}", everything, "admin_status") == 401
        )
        assert requests.get(f"{url}/metrics", timeout=PATIENCE_S).ok
        producer.url += "/token/" + succeeds(
            producer, "new-token", "bob", "--permissions", "eth:*,qp:*"
        )
        give_key(producer, "a")
        for _ in range(2):
            pay_at(producer)
            until_finalized(producer)
        (paid,) = producer.rpc("eth_getBlockByNumber", "0x1", False)["transactions"]
        code, said = run_script("verify", *genesis, "--url", producer.url, "--receipt", paid)
        assert code == 0, said
        with cluster_in(
            tmp_path, "member", *genesis, "--follow", producer.url, "--sync", "snap"
        ) as member:
            pay_at(producer)
            catch_up(member, producer)
            refill(producer, member, tmp_path)
            succeeds(producer, "backup", str(tmp_path / "backup"))
            restored = cluster_in(tmp_path, "restored")
            succeeds(restored, "restore", str(tmp_path / "backup"))
            assert "authentication" not in (restored.data_dir / "cluster.json").read_text()
            assert not list(restored.data_dir.glob("*.key"))
            replace_key(producer, member)
            lie(producer, genesis)
            (producer.data_dir / "token.key").unlink()
            wait_for(
                lambda: status_of(url, everything, "eth_chainId") == 401, "the token still works"
            )
            wait_for(lambda: network_of(member)["trouble"], "the follower still gets in")
