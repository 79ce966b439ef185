"""Members and roles with real tools: anvil as a remote signer and as another chain, nginx, solc, viem and a Safe."""

import json
import shutil
import subprocess
from contextlib import ExitStack, contextmanager

import pytest
from benchmarks.ordinary.safes import code_of
from eth_account import Account

from cluster import ROOT
from quarkparsec.chain.permissions.role_code import LIST_CODE, MINTER_CODE
from tests.cluster.free_port import free_port
from tests.patience import wait_for
from tests.system.clients.differential.nodes import anvil_node
from tests.system.clients.solidity import compiled
from tests.system.clients.toolbox import CHROMIUM, KEYS, chromium_needed, node_needed
from tests.system.followers.clusters import (
    catch_up,
    cluster_in,
    devnet_with,
    fails,
    follower_of,
    head_of,
    network_of,
    pay_at,
    run_script,
    succeeds,
)
from tests.system.followers.members import finalized_of, give_key, listed, until_finalized
from tests.system.processes.running_nginx import AROUND, running_nginx

pytestmark = [pytest.mark.processes, node_needed]

ANVILS = [Account.from_key(each) for each in KEYS]
"""anvil has these keys."""
SIGNER_SITE = """server {{
    listen 127.0.0.1:{port} ssl; ssl_certificate signer.pem; ssl_certificate_key signer.key;
    ssl_client_certificate client.pem; ssl_verify_client on;
    location / {{ proxy_pass {url}; }}
}}"""


def test_the_code_of_the_roles_is_that_of_their_source(toolbox):
    contracts = compiled(toolbox, ROOT / "quarkparsec/chain/permissions/Roles.sol")
    deployed = {
        name: bytes.fromhex(each["deployedBytecode"]["object"]) for name, each in contracts.items()
    }
    assert deployed == {"Roles": LIST_CODE, "Minter": MINTER_CODE}


def test_a_contract_on_anvil_accepts_a_certificate_and_no_other(toolbox, tmp_path):
    members = listed("abc")
    with cluster_in(tmp_path, "chain", *devnet_with(tmp_path, members=members)) as chain:
        give_key(chain, "a")
        give_key(chain, "c")
        pay_at(chain, 11)
        until_finalized(chain)
        certificate, genesis_hash = (
            chain.rpc("qp_getCertificate"),
            network_of(chain)["genesisHash"],
        )
    code = compiled(toolbox, ROOT / "docs/examples/Certificates.sol")["Certificates"]["bytecode"][
        "object"
    ]
    with anvil_node(toolbox) as url:

        def cast(verb, *arguments):
            key = ("--private-key", KEYS[0].hex(), "--json") if verb == "send" else ()
            return toolbox.command(
                toolbox.foundry_program("cast"), verb, *key, *arguments, ETH_RPC_URL=url
            ).strip()

        def accept(number, signatures):
            cast(
                "send",
                contract,
                "accept(uint256,bytes32,bytes[])",
                number,
                certificate["hash"],
                f"[{','.join(signatures)}]",
            )

        addresses = f"[{','.join(each['address'] for each in members)}]"
        arguments = (
            "constructor(bytes32,uint256,address[],uint256)",
            genesis_hash,
            "0",
            addresses,
            "2",
        )
        contract = json.loads(cast("send", "--create", code, *arguments))["contractAddress"]
        number, (first, second) = certificate["number"], certificate["signatures"]
        for wrong in (("1", [first, second]), (number, [first]), (number, [first, first])):
            with pytest.raises(AssertionError, match="signature"):
                accept(*wrong)
        accept(number, [first, second])
        assert cast("call", contract, "blockHash(uint256)(bytes32)", number) == certificate["hash"]


@contextmanager
def remote_signer(toolbox, folder, port):
    """anvil behind nginx, which wants a client certificate."""
    program = shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin")
    if program is None:
        pytest.skip("nginx isn't installed")
    made = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2"
    made += " -keyout {0}.key -out {0}.pem -subj /CN={0} -addext subjectAltName=IP:127.0.0.1"
    for name in () if (folder / "signer.pem").exists() else ("signer", "client"):
        subprocess.run(made.format(name).split(), cwd=folder, check=True, capture_output=True)
    with anvil_node(toolbox) as url:
        (folder / "nginx.conf").write_text(
            AROUND.format(site=SIGNER_SITE.format(port=port, url=url))
        )
        with running_nginx(program, folder, port):
            yield


def test_keys_in_a_remote_signer_sign_and_blocks_go_on_while_it_is_away(toolbox, tmp_path):
    port, (producers, members) = free_port(), (each.address for each in ANVILS[7:9])
    genesis = devnet_with(
        tmp_path, producer=producers, members=[{"address": members, "label": "a"}]
    )

    def options(address, *names):
        files = {
            "root-ca": "signer.pem",
            "client-cert": "client.pem",
            "client-private-key": "client.key",
        }
        values = {"url": f"https://127.0.0.1:{port}", "address": address}
        values |= {name: str(tmp_path / files[name]) for name in names or files}
        return [f"--external-signer.{name}={value}" for name, value in values.items()]

    with cluster_in(tmp_path, "producer", *genesis) as producer, ExitStack() as later:
        with remote_signer(toolbox, tmp_path, port):
            for wrong in (
                options(producers, "root-ca"),
                options(producers, "client-cert", "client-private-key"),
                options(Account.create().address),
            ):
                assert "gives no signature" in fails(producer, "add-key", "producer", *wrong)
            succeeds(producer, "add-key", "producer", *options(producers))
            member = later.enter_context(follower_of(producer, tmp_path))
            succeeds(member, "add-key", "member", *options(members))
            pay_at(producer)
            head = until_finalized(producer, member)
        pay_at(producer, 3)
        wait_for(
            lambda: "gives no signature" in str(network_of(producer)["trouble"]),
            "the producer says nothing",
        )
        assert head_of(member) == finalized_of(producer) == head < head_of(producer)
        with remote_signer(toolbox, tmp_path, port):
            catch_up(member, producer)
            until_finalized(producer, member)


def test_a_safe_admits_a_customer_and_issues_money_to_it(toolbox, tmp_path):
    path, admin = tmp_path / "chain.json", ANVILS[0].address
    roles = "--sender-admin", admin, "--minter-admin", admin, "--deployer-admin", admin
    code, said = run_script(
        "new_genesis",
        "--chain-id",
        4242,
        "--shards",
        4,
        "--fund",
        f"{admin}=10",
        *roles,
        "--output",
        path,
    )
    assert code == 0, said
    codes = {
        "SAFE": code_of("Safe.sol/Safe").hex(),
        "FACTORY": code_of("proxies/SafeProxyFactory.sol/SafeProxyFactory").hex(),
    }
    with cluster_in(tmp_path, "chain", "--genesis", str(path)) as chain:
        toolbox.run(chain, "roles", KEYS[0], **codes)
        succeeds(chain, "audit")


@chromium_needed
def test_the_live_page_shows_the_members_and_what_circulates(toolbox, tmp_path):
    path, admin = tmp_path / "chain.json", ANVILS[0].address
    members = [
        word
        for it in listed("abc")
        for word in ("--member", f"bank-{it['label']}={it['address']}")
    ]
    code, said = run_script(
        "new_genesis",
        "--shards=4",
        "--chain-id",
        4242,
        "--fund",
        f"{admin}=1",
        "--minter-admin",
        admin,
        *members,
        "--output",
        path,
    )
    assert code == 0, said
    with cluster_in(tmp_path, "chain", "--genesis", str(path)) as chain:
        give_key(chain, "a")
        give_key(chain, "b")
        key_file = str(chain.data_dir / "member.key")
        toolbox.run(chain, "live_page_members", KEYS[0], CHROMIUM=str(CHROMIUM), KEY_FILE=key_file)
